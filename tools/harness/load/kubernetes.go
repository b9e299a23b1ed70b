// SPDX-License-Identifier: Apache-2.0
//
// The load of a large Kubernetes cluster, for bench/kubernetes.py. Each member has an API server with one connection
// for each resource. Requests start at fixed times, whatever the earlier ones do, and their latency counts from that
// time. So both systems get the same load, and a stall shows in all requests that it delays. Above a limit of requests
// in flight, they wait in the client, as they do in the API server.

package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	objectResources   = 20
	objectsOfResource = 5_000
	objectSize        = 4 << 10
	watchesOfResource = 50
	inFlightMax       = 600    // requests of one kind; an API server allows 200 writes by default
	kubelets          = 10_000 // each has a small key
	smallSize         = 400
	renewalInterval   = 10 * time.Second // of one small key
	listInterval      = 5 * time.Second
	pageSize          = 500
	compactionPeriod  = time.Minute
	keyStride         = 1_237 // a prime, so that consecutive updates go to distant keys and reach all of them
)

// A change is a write that was acknowledged, or an event that a watch reported.
type change struct {
	revision int64
	key      string
}

// A resource is the keys below one prefix, with their watches.
type resource struct {
	prefix       string
	valueSize    int
	clients      []*clientv3.Client // one for each member
	modRevisions []atomic.Int64     // of each key
	watches      []*changeList
	written      changeList
	eventTimes   *latencies
}

type changeList struct {
	sync.Mutex
	changes []change
}

func (l *changeList) add(one change) {
	l.Lock()
	defer l.Unlock()
	l.changes = append(l.changes, one)
}

func (l *changeList) all() []change {
	l.Lock()
	defer l.Unlock()
	return l.changes
}

type latencies struct {
	sync.Mutex
	milliseconds []float64
}

func (l *latencies) addSince(begun time.Time) {
	took := float64(time.Since(begun)) / float64(time.Millisecond)
	l.Lock()
	defer l.Unlock()
	l.milliseconds = append(l.milliseconds, took)
}

func (l *latencies) summary() map[string]float64 {
	l.Lock()
	defer l.Unlock()
	slices.Sort(l.milliseconds)
	sorted, count := l.milliseconds, len(l.milliseconds)
	if count == 0 {
		return map[string]float64{"count": 0, "p50": 0, "p99": 0, "max": 0}
	}
	return map[string]float64{
		"count": float64(count), "p50": sorted[count/2], "p99": sorted[count*99/100], "max": sorted[count-1],
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		fail(err)
	}
	return value
}

func newResource(endpoints []string, name string, keys, valueSize, watches int, eventTimes *latencies) *resource {
	made := &resource{
		prefix: "/registry/" + name + "/", valueSize: valueSize, modRevisions: make([]atomic.Int64, keys),
		eventTimes: eventTimes,
	}
	for _, endpoint := range endpoints {
		made.clients = append(made.clients, connect([]string{endpoint}))
	}
	for range watches {
		made.watches = append(made.watches, &changeList{})
	}
	return made
}

func (r *resource) client(number int) *clientv3.Client { return r.clients[number%len(r.clients)] }

func (r *resource) key(number int) string {
	return fmt.Sprintf("%snamespace-%03d/object-%06d", r.prefix, number/batch, number)
}

// value begins with the time at which its write was due, from which a watch measures the delay of the event.
func (r *resource) value(due time.Time) string {
	value := make([]byte, r.valueSize)
	rand.Read(value)
	binary.LittleEndian.PutUint64(value, uint64(due.UnixNano()))
	return string(value)
}

func (r *resource) create() {
	for first := 0; first < len(r.modRevisions); first += batch {
		puts := []clientv3.Op{}
		for number := first; number < first+batch; number++ {
			puts = append(puts, clientv3.OpPut(r.key(number), r.value(time.Now())))
		}
		scope, cancel := context.WithTimeout(context.Background(), patience)
		revision := must(r.client(first).Txn(scope).Then(puts...).Commit()).Header.Revision
		cancel()
		for number := first; number < first+batch; number++ {
			r.modRevisions[number].Store(revision)
		}
	}
}

// watch returns when all watches of the resource are set.
func (r *resource) watch(after int64) {
	for number, seen := range r.watches {
		answers := r.client(number).Watch(clientv3.WithRequireLeader(context.Background()), r.prefix,
			clientv3.WithPrefix(), clientv3.WithPrevKV(), clientv3.WithRev(after+1))
		go func() {
			for answer := range answers {
				if err := answer.Err(); err != nil {
					fail(fmt.Errorf("a watch of %s has ended: %w", r.prefix, err))
				}
				for _, event := range answer.Events {
					if len(event.Kv.Value) != r.valueSize || len(event.PrevKv.GetValue()) != r.valueSize {
						fail(fmt.Errorf("the event of %s lacks its value, or the previous one", event.Kv.Key))
					}
					r.eventTimes.addSince(time.Unix(0, int64(binary.LittleEndian.Uint64(event.Kv.Value))))
					seen.add(change{event.Kv.ModRevision, string(event.Kv.Key)})
				}
			}
		}()
	}
}

// update writes a key if it has not changed since it was read, and otherwise reads it and tries again.
func (r *resource) update(turn int, due time.Time) {
	number := turn * keyStride % len(r.modRevisions)
	key, expected := r.key(number), r.modRevisions[number].Load()
	scope, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for {
		answer := must(r.client(turn).Txn(scope).If(clientv3.Compare(clientv3.ModRevision(key), "=", expected)).
			Then(clientv3.OpPut(key, r.value(due))).Else(clientv3.OpGet(key)).Commit())
		if answer.Succeeded {
			r.modRevisions[number].Store(answer.Header.Revision)
			r.written.add(change{answer.Header.Revision, key})
			return
		}
		expected = answer.Responses[0].GetResponseRange().Kvs[0].ModRevision
	}
}

// list reads all keys page by page, at the revision of the first page.
func (r *resource) list(turn int, pageTimes *latencies) {
	found, revision := 0, int64(0)
	for key, hasMore := r.prefix, true; hasMore; {
		scope, cancel := context.WithTimeout(context.Background(), patience)
		begun := time.Now()
		page := must(r.client(turn).Get(scope, key, clientv3.WithRange(clientv3.GetPrefixRangeEnd(r.prefix)),
			clientv3.WithLimit(pageSize), clientv3.WithRev(revision)))
		pageTimes.addSince(begun)
		cancel()
		found, revision = found+len(page.Kvs), cmp.Or(revision, page.Header.Revision)
		if hasMore = page.More; hasMore {
			key = string(page.Kvs[len(page.Kvs)-1].Key) + "\x00"
		}
	}
	if found != len(r.modRevisions) {
		fail(fmt.Errorf("the list of %s has %d keys, not %d", r.prefix, found, len(r.modRevisions)))
	}
}

// checkWatches fails unless each watch has reported exactly the acknowledged writes. Requires: no write is in flight.
func (r *resource) checkWatches() {
	written := r.written.all()
	slices.SortFunc(written, func(a, b change) int { return cmp.Compare(a.revision, b.revision) })
	deadline := time.Now().Add(patience)
	for _, seen := range r.watches {
		for len(seen.all()) < len(written) && time.Now().Before(deadline) {
			time.Sleep(pollPause)
		}
		if err := gapBetween(written, seen.all()); err != nil {
			fail(fmt.Errorf("a watch of %s has a gap: %w", r.prefix, err))
		}
	}
}

func gapBetween(written, seen []change) error {
	for number := range min(len(written), len(seen)) {
		if seen[number] != written[number] {
			return fmt.Errorf("it reported %v in the place of %v", seen[number], written[number])
		}
	}
	if len(seen) != len(written) {
		return fmt.Errorf("it reported %d changes, not %d", len(seen), len(written))
	}
	return nil
}

// A schedule starts requests at fixed times between its beginning and its end.
type schedule struct {
	begun    time.Time
	length   time.Duration
	requests sync.WaitGroup
}

func (s *schedule) repeat(first, interval time.Duration, times *latencies, request func(turn int, due time.Time)) {
	inFlight := make(chan struct{}, inFlightMax)
	s.requests.Go(func() {
		for turn, at := 0, first; at < s.length; turn, at = turn+1, at+interval {
			due := s.begun.Add(at)
			time.Sleep(time.Until(due))
			inFlight <- struct{}{}
			s.requests.Go(func() {
				request(turn, due)
				times.addSince(due)
				<-inFlight
			})
		}
	})
}

func kubernetes(endpoints []string) steps {
	times := map[string]*latencies{
		"update": {}, "renewal": {}, "update_event": {}, "renewal_event": {}, "page": {}, "list": {}, "compaction": {},
	}
	objects := []*resource{}
	for number := range objectResources {
		objects = append(objects, newResource(endpoints, fmt.Sprintf("resource-%02d", number), objectsOfResource,
			objectSize, watchesOfResource, times["update_event"]))
	}
	small := newResource(endpoints, "leases", kubelets, smallSize, len(endpoints), times["renewal_event"])
	all := append(slices.Clone(objects), small)
	newestRevision := func() int64 {
		scope, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		return must(small.client(0).Get(scope, "/")).Header.Revision
	}
	updateInterval := time.Second // between two updates of any object
	return steps{
		"updates": func(perSecond int) any {
			updateInterval = time.Second / time.Duration(perSecond)
			return nil
		},
		"create": func(int) any {
			inParallel(writers, func(writer int) {
				for number := writer; number < len(all); number += writers {
					all[number].create()
				}
			})
			return nil
		},
		"watch": func(int) any {
			after := newestRevision()
			inParallel(len(all), func(number int) { all[number].watch(after) })
			return nil
		},
		// Runs for so many seconds, once. Returns the number and the latencies of each kind of request and event.
		"run": func(seconds int) any {
			earlier := atomic.Int64{} // like the API server, a compaction keeps what was written since the one before
			earlier.Store(newestRevision())
			load := schedule{begun: time.Now(), length: time.Duration(seconds) * time.Second}
			load.repeat(0, updateInterval, times["update"], func(turn int, due time.Time) {
				objects[turn%len(objects)].update(turn/len(objects), due)
			})
			load.repeat(0, renewalInterval/kubelets, times["renewal"], small.update)
			load.repeat(listInterval/2, listInterval, times["list"], func(turn int, _ time.Time) {
				objects[turn%len(objects)].list(turn, times["page"])
			})
			load.repeat(compactionPeriod/2, compactionPeriod, times["compaction"], func(turn int, _ time.Time) {
				scope, cancel := context.WithTimeout(context.Background(), patience)
				defer cancel()
				must(small.client(turn).Compact(scope, earlier.Swap(newestRevision())))
			})
			load.requests.Wait()
			inParallel(len(all), func(number int) { all[number].checkWatches() })
			summaries := map[string]any{}
			for name, measured := range times {
				summaries[name] = measured.summary()
			}
			return summaries
		},
	}
}
