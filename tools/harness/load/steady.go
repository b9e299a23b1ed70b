// SPDX-License-Identifier: Apache-2.0
//
// A client of all members that puts a small key again and again, also after an error.

package main

import (
	"context"
	"sync"
	"time"
)

// etcd holds a put that it has forwarded to a dead leader for seconds, although a new put would succeed.
const attemptTime = 250 * time.Millisecond

func steady(endpoints []string) steps {
	client := connect(endpoints)
	lock := sync.Mutex{}
	last, longest, count := time.Now(), time.Duration(0), 0
	go func() {
		for {
			scope, cancel := context.WithTimeout(context.Background(), attemptTime)
			_, err := client.Put(scope, "steady", "x")
			cancel()
			if err != nil {
				time.Sleep(time.Millisecond)
				continue
			}
			lock.Lock()
			longest, last, count = max(longest, time.Since(last)), time.Now(), count+1
			lock.Unlock()
		}
	}()
	counted := func() int {
		lock.Lock()
		defer lock.Unlock()
		return count
	}
	return steps{
		// Waits for so many further puts. Returns the longest time between two puts since the last such step, in ms.
		"longest": func(puts int) any {
			enough := counted() + puts
			waitUntil("puts", func() bool { return counted() >= enough })
			lock.Lock()
			defer lock.Unlock()
			found := longest
			longest = 0
			return found.Seconds() * 1000
		},
	}
}
