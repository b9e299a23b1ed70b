// SPDX-License-Identifier: Apache-2.0
//
// Clients that count their writes. Half of them put a key of their own, whose version the server counts. The others
// increment numbers that they share, by transactions. A write that was applied twice, or not at all, shows in the sum.

package main

import (
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	counters    = 64
	sharedCount = 8 // numbers of the transactions
)

type counter struct {
	client  *clientv3.Client
	key     string
	isOwn   bool
	known   string       // the number, as this client knows it
	written atomic.Int64 // writes that were answered
	begun   atomic.Int64 // when the last of them began, in nanoseconds
	errors  atomic.Int64
	longest atomic.Int64 // nanoseconds for a write, with the attempts that failed
}

func count(endpoints []string) steps {
	all := make([]*counter, counters)
	isOver := atomic.Bool{}
	ended := make(chan struct{})
	for number := range all {
		one := &counter{client: connect(endpoints), key: fmt.Sprintf("own/%d", number), isOwn: number%2 == 0}
		if !one.isOwn {
			one.key = fmt.Sprintf("shared/%d", number/2%sharedCount)
		}
		all[number] = one
	}
	go func() {
		inParallel(counters, func(number int) {
			for !isOver.Load() {
				all[number].write()
			}
		})
		close(ended)
	}()
	return steps{
		// Each client has begun and finished another write.
		"continue": func(int) any {
			now := time.Now().UnixNano()
			for _, one := range all {
				waitUntil("each client has written", func() bool { return one.begun.Load() > now })
			}
			return nil
		},
		"sum": func(int) any {
			isOver.Store(true)
			<-ended
			return sum(all)
		},
	}
}

func (c *counter) write() {
	begun := time.Now()
	for !c.try() {
	}
	c.written.Add(1)
	c.longest.Store(max(c.longest.Load(), int64(time.Since(begun))))
	c.begun.Store(begun.UnixNano())
}

func (c *counter) try() bool {
	scope, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if c.isOwn {
		_, err := c.client.Put(scope, c.key, "x")
		return c.accept(err)
	}
	number, _ := strconv.Atoi(c.known) // 0 at first
	next := strconv.Itoa(number + 1)
	isKnown := clientv3.Compare(clientv3.Value(c.key), "=", c.known)
	if c.known == "" {
		isKnown = clientv3.Compare(clientv3.Version(c.key), "=", 0)
	}
	found, err := c.client.Txn(scope).If(isKnown).Then(clientv3.OpPut(c.key, next)).Else(clientv3.OpGet(c.key)).Commit()
	if !c.accept(err) {
		return false
	}
	if !found.Succeeded { // another client was faster
		next = string(found.Responses[0].GetResponseRange().Kvs[0].Value)
	}
	c.known = next
	return found.Succeeded
}

func (c *counter) accept(err error) bool {
	if err != nil {
		c.errors.Add(1)
		time.Sleep(retryPause)
	}
	return err == nil
}

func sum(all []*counter) any {
	result := struct {
		Written, Errors, Doubled, Lost int64
		Longest                        float64 // seconds
	}{}
	written := map[string]int64{}
	for _, one := range all {
		written[one.key] += one.written.Load()
		result.Written += one.written.Load()
		result.Errors += one.errors.Load()
		result.Longest = max(result.Longest, time.Duration(one.longest.Load()).Seconds())
	}
	for _, one := range all {
		expected, isNew := written[one.key]
		if !isNew {
			continue
		}
		delete(written, one.key)
		scope, cancel := context.WithTimeout(context.Background(), patience)
		found, err := one.client.Get(scope, one.key)
		cancel()
		if err != nil {
			fail(err)
		}
		applied := found.Kvs[0].Version
		result.Doubled += max(applied-expected, 0)
		result.Lost += max(expected-applied, 0)
	}
	return result
}
