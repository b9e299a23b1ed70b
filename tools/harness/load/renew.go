// SPDX-License-Identifier: Apache-2.0
//
// Clients that keep many leases alive. Each renews its leases three times within their time, and asks again at once if
// an answer does not come.

package main

import (
	"context"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	renewers      = 20
	leasesOfEach  = 500
	grantedAtOnce = 10
	renewals      = 3 // within the time of a lease
)

type renewer struct {
	client  *clientv3.Client
	seconds int64 // the time of each lease
	alive   []int64
	granted atomic.Int64
	ended   atomic.Int64
	rounds  atomic.Int64
}

func renew(endpoints []string) steps {
	all := make([]*renewer, renewers)
	return steps{
		"grant": func(seconds int) any {
			for number := range all {
				all[number] = &renewer{client: connect(endpoints), seconds: int64(seconds)}
				go all[number].run()
			}
			for _, one := range all {
				waitUntil("all leases are granted", func() bool { return one.granted.Load() == leasesOfEach })
			}
			return renewers * leasesOfEach
		},
		// Each lease was renewed for longer than its time. Returns how many have ended since the beginning.
		"continue": func(int) any {
			begun, ended := make([]int64, renewers), int64(0)
			for number, one := range all {
				begun[number] = one.rounds.Load()
			}
			for number, one := range all {
				waitUntil("all leases are renewed", func() bool { return one.rounds.Load() > begun[number]+renewals })
				ended += one.ended.Load()
			}
			return ended
		},
	}
}

func (r *renewer) interval() time.Duration { return time.Duration(r.seconds) * time.Second / renewals }

func (r *renewer) run() {
	for {
		end := time.Now().Add(r.interval())
		r.renewAll()
		for r.granted.Load() < leasesOfEach && time.Now().Before(end) {
			granted := make([]int64, grantedAtOnce)
			inParallel(grantedAtOnce, func(number int) { granted[number] = r.grant() })
			r.alive = append(r.alive, granted...)
			r.granted.Add(grantedAtOnce)
		}
		r.rounds.Add(1)
		time.Sleep(time.Until(end))
	}
}

func (r *renewer) grant() int64 {
	scope, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	granted, err := r.client.Grant(scope, r.seconds)
	if err != nil {
		fail(err)
	}
	return int64(granted.ID)
}

func (r *renewer) renewAll() {
	alive := []int64{}
	for waiting := r.alive; len(waiting) > 0; {
		renewed, answered := r.renew(waiting)
		alive, waiting = append(alive, renewed...), waiting[answered:]
	}
	r.ended.Add(int64(len(r.alive) - len(alive)))
	r.alive = alive
}

// renew returns the leases that are alive, and how many were answered.
func (r *renewer) renew(leases []int64) (alive []int64, answered int) {
	scope, cancel := context.WithTimeout(context.Background(), r.interval())
	defer cancel()
	stream, err := pb.NewLeaseClient(r.client.ActiveConnection()).LeaseKeepAlive(scope)
	if err != nil {
		time.Sleep(retryPause)
		return nil, 0
	}
	for _, lease := range leases {
		if stream.Send(&pb.LeaseKeepAliveRequest{ID: lease}) != nil {
			break // Recv tells why
		}
	}
	for range leases {
		answer, err := stream.Recv()
		if err != nil {
			time.Sleep(retryPause)
			break
		}
		answered++
		if answer.TTL > 0 {
			alive = append(alive, answer.ID)
		}
	}
	return alive, answered
}
