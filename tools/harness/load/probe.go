// SPDX-License-Identifier: Apache-2.0
//
// A client that puts and gets a small key, and measures how long that takes.

package main

import (
	"context"
	"slices"
	"sync"
	"time"
)

func probe(endpoints []string) steps {
	client := connect(endpoints)
	lock := sync.Mutex{}
	times := []float64{} // milliseconds
	go func() {
		for number := 0; ; number++ {
			scope, cancel := context.WithTimeout(context.Background(), patience)
			begun := time.Now()
			var err error
			if number%2 == 0 {
				_, err = client.Put(scope, "small", "x")
			} else {
				_, err = client.Get(scope, "small")
			}
			cancel()
			if err != nil {
				fail(err)
			}
			lock.Lock()
			times = append(times, float64(time.Since(begun))/float64(time.Millisecond))
			lock.Unlock()
		}
	}()
	return steps{
		// The requests since the last such step.
		"measured": func(int) any {
			lock.Lock()
			defer lock.Unlock()
			found := times
			times = nil
			slices.Sort(found)
			result := struct {
				Count            int
				Median, P99, Max float64
			}{Count: len(found)}
			if count := len(found); count > 0 {
				result.Median, result.P99, result.Max = found[count/2], found[count*99/100], found[count-1]
			}
			return result
		},
	}
}
