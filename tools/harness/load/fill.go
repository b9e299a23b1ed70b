// SPDX-License-Identifier: Apache-2.0
//
// Clients that write large values to a few keys, until a number of bytes is written or a write is refused.

package main

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
)

const (
	filledKeys = 64
	filledSize = 100_000 // bytes of a value
	fillers    = 16
)

func fill(endpoints []string) steps {
	client := connect(endpoints)
	return steps{"write": func(megabytes int) any {
		value := strings.Repeat("v", filledSize)
		written, refusal := atomic.Int64{}, atomic.Value{}
		inParallel(fillers, func(filler int) {
			for number := filler; number < megabytes*1_000_000/filledSize && refusal.Load() == nil; number += fillers {
				scope, cancel := context.WithTimeout(context.Background(), patience)
				_, err := client.Put(scope, fmt.Sprintf("fill/%d", number%filledKeys), value)
				cancel()
				if err != nil {
					refusal.CompareAndSwap(nil, err.Error())
					return
				}
				written.Add(filledSize)
			}
		})
		why, _ := refusal.Load().(string)
		return struct {
			Written int64
			Refusal string
		}{written.Load(), why}
	}}
}
