// SPDX-License-Identifier: Apache-2.0
//
// The clients of shaped.go that read, watch, or only stay connected.

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

const (
	listedBytesMax   = 24 << 20 // so that the clients need no more memory than the servers
	watchesPerStream = 1000
	slowPause        = 500 * time.Millisecond
)

func (c *shapedClients) reader(kind string, number int, goesOn func() bool) {
	dice := rand.New(rand.NewPCG(c.Seed, uint64(number)))
	for goesOn() {
		began := time.Now()
		err := c.read(kind, number, dice)
		// A list may outlast the revision at which it began.
		if err != nil && !strings.Contains(err.Error(), "has been compacted") {
			c.note(kind, err)
		}
		for end := time.Now().Add(max(2*time.Since(began), retryPause)); goesOn() && time.Now().Before(end); {
			time.Sleep(pollPause)
		}
	}
}

func (c *shapedClients) read(kind string, number int, dice *rand.Rand) error {
	scope, end := request()
	defer end()
	wanted := &pb.RangeRequest{Key: []byte(shapedPrefix), RangeEnd: []byte(shapedEnd),
		Limit: int64(listedBytesMax/(c.KeyBytes+c.ValueBytes+200) + 1)}
	maintenance := pb.NewMaintenanceClient(c.connections[number%len(c.connections)])
	switch kind {
	case "get":
		wanted = &pb.RangeRequest{Key: c.key(dice.Int64N(c.written.Load()*int64(c.Batch) + 1))}
	case "sorted":
		wanted.SortOrder = pb.RangeRequest_DESCEND
		wanted.SortTarget = pb.RangeRequest_SortTarget(dice.IntN(5))
		wanted.Limit = 1 + wanted.Limit/int64(1+dice.IntN(50))
	case "hash":
		_, err := maintenance.HashKV(scope, &pb.HashKVRequest{})
		return err
	case "snapshot":
		stream, err := maintenance.Snapshot(scope, &pb.SnapshotRequest{})
		for err == nil {
			_, err = stream.Recv()
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		return err
	}
	_, err := c.kv(number).Range(scope, wanted)
	return err
}

// watch sets watches in one stream, and then reads their events until the crowd leaves.
func (c *shapedClients) watch(scope context.Context, connection *grpc.ClientConn, wanted []*pb.WatchCreateRequest,
	pause time.Duration) {
	stream, err := pb.NewWatchClient(connection).Watch(scope)
	if !c.note("watch", err) {
		return
	}
	go func() {
		for _, one := range wanted {
			if stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: one}}) != nil {
				return // Recv() tells why
			}
		}
	}()
	for created := 0; created < len(wanted); {
		answer, err := stream.Recv()
		if err == nil && answer.Created && answer.Canceled {
			err = errors.New(answer.CancelReason)
		}
		if !c.note("watch", err) {
			return
		}
		if answer.Created {
			created++
		}
	}
	if pause == 0 && string(wanted[0].Key) == shapedPrefix {
		c.reached.Store(stream, int64(0))
	}
	go func() {
		defer c.reached.Delete(stream)
		for ; ; time.Sleep(pause) {
			answer, err := stream.Recv()
			if events := answer.GetEvents(); len(events) > 0 && pause == 0 {
				c.reached.Store(stream, events[len(events)-1].Kv.ModRevision)
			}
			if answer.GetCanceled() && c.CompactsEvery != 0 {
				return
			}
			if answer.GetCanceled() {
				err = fmt.Errorf("a watch has ended: compacted at %d %s", answer.CompactRevision, answer.CancelReason)
			}
			if err != nil {
				// Both systems may give up a client that does not keep up.
				if scope.Err() == nil && pause == 0 {
					c.note("events", err)
				}
				return
			}
		}
	}()
}

func (c *shapedClients) awaitWatchers(revision int64) {
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(pollPause) {
		isBehind := false
		for _, reached := range c.reached.Range {
			isBehind = isBehind || reached.(int64) < revision
		}
		if !isBehind {
			return
		}
	}
	c.note("events", fmt.Errorf("a watcher has not got the revision %d in time", revision))
}

// gather connects all clients. Requires: earlier ones have left.
func (c *shapedClients) gather() {
	scope, leave := context.WithCancel(context.Background())
	c.leave = leave
	opened := 0
	open := func(count int) []*grpc.ClientConn {
		all := make([]*grpc.ClientConn, count)
		for at := range all {
			all[at] = dial(c.endpoints[opened%len(c.endpoints)])
			opened++
			context.AfterFunc(scope, func() { _ = all[at].Close() })
		}
		return all
	}
	c.connections = open(c.Connections)
	for at := range min(c.Connections, len(c.endpoints)) {
		waitUntil("a node serves", func() bool {
			scope, end := context.WithTimeout(scope, time.Second)
			defer end()
			_, err := c.kv(at).Range(scope, &pb.RangeRequest{Key: []byte("-")})
			return err == nil
		})
	}
	idle := open(c.IdleConnections)
	const together = 32
	inParallel(together, func(first int) {
		for at := first; at < len(idle); at += together {
			scope, end := request()
			_, err := pb.NewKVClient(idle[at]).Range(scope, &pb.RangeRequest{Key: []byte("-"), Serializable: true})
			end()
			c.note("connection", err)
		}
	})
	for first := 0; first < c.IdleWatches; first += watchesPerStream {
		wanted := make([]*pb.WatchCreateRequest, min(watchesPerStream, c.IdleWatches-first))
		for at := range wanted {
			wanted[at] = &pb.WatchCreateRequest{Key: fmt.Appendf(nil, "idle/%d", first+at)}
		}
		c.watch(scope, c.connections[first/watchesPerStream%len(c.connections)], wanted, 0)
	}
	for at, connection := range open(c.Watchers + c.SlowWatchers) {
		pause := time.Duration(0)
		if at >= c.Watchers {
			pause = slowPause
		}
		c.watch(scope, connection, []*pb.WatchCreateRequest{{Key: []byte(shapedPrefix), RangeEnd: []byte(shapedEnd),
			PrevKv: c.WantsPrevious}}, pause)
	}
}
