// SPDX-License-Identifier: Apache-2.0
//
// Clients with a connection each, which send the next request as soon as they have an answer.

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	rushers    = 64
	rushedKeys = 10_000
	rushedSize = 256 // bytes of a value
)

// The number of each step is its length in milliseconds.
func rush(endpoints []string) steps {
	clients := make([]*clientv3.Client, rushers)
	for number := range clients {
		clients[number] = connect([]string{endpoints[number%len(endpoints)]})
	}
	value := strings.Repeat("v", rushedSize)
	return steps{
		"put": func(length int) any {
			return repeat(clients, length, func(key string) clientv3.Op { return clientv3.OpPut(key, value) })
		},
		"get": func(length int) any {
			return repeat(clients, length, func(key string) clientv3.Op { return clientv3.OpGet(key) })
		},
	}
}

// repeat returns its figures under the names of `zraft bench --output json`.
func repeat(clients []*clientv3.Client, milliseconds int, request func(key string) clientv3.Op) map[string]float64 {
	begun := time.Now()
	end := begun.Add(time.Duration(milliseconds) * time.Millisecond)
	scope, cancel := context.WithDeadline(context.Background(), end.Add(patience))
	defer cancel()
	times := make([][]float64, len(clients))
	inParallel(len(clients), func(number int) {
		for sent := begun; !sent.After(end); sent = time.Now() {
			if _, err := clients[number].Do(scope, request(fmt.Sprint("rush/", rand.IntN(rushedKeys)))); err != nil {
				fail(err)
			}
			times[number] = append(times[number], time.Since(sent).Seconds()*1000)
		}
	})
	seconds := time.Since(begun).Seconds()
	all := slices.Concat(times...)
	slices.Sort(all)
	return map[string]float64{
		"operations": float64(len(all)),
		"per_second": float64(len(all)) / seconds,
		"p50_ms":     all[len(all)/2],
		"p99_ms":     all[len(all)*99/100],
	}
}
