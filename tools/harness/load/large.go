// SPDX-License-Identifier: Apache-2.0
//
// Clients of a store that is larger than the memory. Each value begins with its key, and every read checks that. The
// steps "keys" and "size" come first. A write that fails is repeated, and each step returns the number of such errors.

package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	random "math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	largePrefix   = "key"
	largeEnd      = "kez"
	largePage     = 500 // keys, as in Kubernetes
	largeWriters  = 4
	largeReaders  = 16
	largePatience = 20 * time.Minute // for a request that reads or frees the whole store
	stride        = 1_000_003        // a prime, so its multiples reach each key once
)

type largeStore struct {
	client      *clientv3.Client
	keys        int
	noise       string // as long as a value
	overwritten int    // puts of the last step "overwrite"
	before      int64  // the revision before them
	errors      atomic.Int64
	stopWrites  func() float64
}

type figures map[string]float64

func large(endpoints []string) steps {
	store := &largeStore{client: connect(endpoints)}
	all := steps{}
	for name, step := range map[string]func(int) figures{
		"keys": store.setKeys, "size": store.setSize, "fill": store.fill, "overwrite": store.overwrite,
		"list": store.list, "watch": store.watch, "compact": store.compact, "get": store.get,
		"begin_writes": store.beginWrites, "end_writes": store.endWrites,
	} {
		all[name] = func(number int) any {
			found := step(number)
			found["errors"] = float64(store.errors.Swap(0))
			return found
		}
	}
	return all
}

func (s *largeStore) setKeys(count int) figures {
	s.keys = count
	return figures{}
}

func (s *largeStore) setSize(size int) figures {
	noise := make([]byte, max(size, len(largeKey(0))))
	rand.Read(noise)
	s.noise = string(noise)
	return figures{}
}

func largeKey(number int) string { return fmt.Sprintf("%s%08d", largePrefix, number) }

func (s *largeStore) put(number int) clientv3.Op {
	key := largeKey(number)
	return clientv3.OpPut(key, key+s.noise[len(key):])
}

func (s *largeStore) check(key, value []byte) {
	if !bytes.HasPrefix(value, key) || string(value[len(key):]) != s.noise[len(key):] {
		fail(fmt.Errorf("%s has a wrong value", key))
	}
}

func (s *largeStore) commit(puts ...clientv3.Op) {
	for end := time.Now().Add(4 * patience); ; time.Sleep(retryPause) {
		scope, cancel := context.WithTimeout(context.Background(), patience)
		_, err := s.client.Txn(scope).Then(puts...).Commit()
		cancel()
		if err == nil {
			return
		}
		if s.errors.Add(1); time.Now().After(end) {
			fail(err)
		}
	}
}

// write puts the keys 0, step, 2 * step and so on, in transactions.
func (s *largeStore) write(count, step int) figures {
	inParallel(largeWriters, func(writer int) {
		for first := writer * batch; first < count; first += largeWriters * batch {
			puts := []clientv3.Op{}
			for number := first; number < min(first+batch, count); number++ {
				puts = append(puts, s.put(number*step%s.keys))
			}
			s.commit(puts...)
		}
	})
	return figures{}
}

func (s *largeStore) read(key string, options ...clientv3.OpOption) *clientv3.GetResponse {
	scope, cancel := context.WithTimeout(context.Background(), largePatience)
	defer cancel()
	found, err := s.client.Get(scope, key, options...)
	if err != nil {
		fail(err)
	}
	for _, one := range found.Kvs {
		s.check(one.Key, one.Value)
	}
	return found
}

func (s *largeStore) revision() int64 { return s.read(largeKey(0)).Header.Revision }

func (s *largeStore) fill(int) figures { return s.write(s.keys, 1) }

// overwrite writes so many different keys, which are spread over the whole store.
func (s *largeStore) overwrite(count int) figures {
	s.before, s.overwritten = s.revision(), count
	return s.write(count, stride)
}

// list reads all keys at one revision. Each page ends after its last key: otherwise etcd counts all later keys for it.
func (s *largeStore) list(int) figures {
	revision, count := s.revision(), 0
	for first := 0; first < s.keys; first += largePage {
		count += len(s.read(largeKey(first), clientv3.WithRange(largeKey(first+largePage)), clientv3.WithRev(revision)).Kvs)
	}
	if count != s.keys {
		fail(fmt.Errorf("the list has %d of %d keys", count, s.keys))
	}
	return figures{}
}

// watch receives the events of the last step "overwrite". The number limits them to the newest transactions.
func (s *largeStore) watch(eventsMax int) figures {
	last := s.revision()
	first := max(s.before+1, last-int64(eventsMax/batch)+1)
	scope, cancel := context.WithTimeout(context.Background(), largePatience)
	defer cancel()
	count := 0
	for answer := range s.client.Watch(scope, largePrefix, clientv3.WithRange(largeEnd), clientv3.WithRev(first)) {
		if answer.Err() != nil {
			fail(answer.Err())
		}
		for _, event := range answer.Events {
			s.check(event.Kv.Key, event.Kv.Value)
		}
		if count += len(answer.Events); count > 0 && answer.Events[len(answer.Events)-1].Kv.ModRevision == last {
			break
		}
	}
	if scope.Err() != nil || (first == s.before+1 && count < s.overwritten) {
		fail(fmt.Errorf("the watch has ended after %d events", count))
	}
	return figures{"events": float64(count)}
}

func (s *largeStore) compact(int) figures {
	scope, cancel := context.WithTimeout(context.Background(), largePatience)
	defer cancel()
	if _, err := s.client.Compact(scope, s.revision(), clientv3.WithCompactPhysical()); err != nil {
		fail(err)
	}
	return figures{}
}

// get reads random keys for so many milliseconds.
func (s *largeStore) get(milliseconds int) figures {
	begun := time.Now()
	times := make([][]float64, largeReaders)
	inParallel(largeReaders, func(reader int) {
		for sent := begun; sent.Sub(begun).Milliseconds() <= int64(milliseconds); sent = time.Now() {
			if key := largeKey(random.IntN(s.keys)); len(s.read(key).Kvs) != 1 {
				fail(fmt.Errorf("%s is missing", key))
			}
			times[reader] = append(times[reader], time.Since(sent).Seconds()*1000)
		}
	})
	all := slices.Concat(times...)
	slices.Sort(all)
	return figures{"per_second": float64(len(all)) / time.Since(begun).Seconds(), "p99_ms": all[len(all)*99/100]}
}

// beginWrites overwrites random keys, at most so many in a second, until the step "end_writes".
func (s *largeStore) beginWrites(rate int) figures {
	isOver, longest, running := atomic.Bool{}, time.Duration(0), sync.WaitGroup{}
	running.Go(func() {
		for ticks := time.Tick(time.Second / time.Duration(rate)); !isOver.Load(); <-ticks {
			begun := time.Now()
			s.commit(s.put(random.IntN(s.keys)))
			longest = max(longest, time.Since(begun))
		}
	})
	s.stopWrites = func() float64 {
		isOver.Store(true)
		running.Wait()
		return longest.Seconds() * 1000
	}
	return figures{}
}

func (s *largeStore) endWrites(int) figures { return figures{"longest_write_ms": s.stopWrites()} }
