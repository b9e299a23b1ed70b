// SPDX-License-Identifier: Apache-2.0
//
// Clients that resume many watches at once, as after the loss of their node. Each watch has a key of its own, and has
// missed one change of that key. The streams are those of gRPC, because etcd's library creates one watch at a time.

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	resumingStreams = 20
	putsInTxn       = 100
)

func resume(endpoints []string) steps {
	client := connect(endpoints[:1])
	return steps{
		// Returns the seconds until so many watches have their events.
		"resume": func(watches int) any {
			keys := make([]string, watches/resumingStreams/putsInTxn*resumingStreams*putsInTxn)
			for number := range keys {
				keys[number] = fmt.Sprintf("resumed/%016x", rand.Uint64())
			}
			before, err := client.Put(context.Background(), "before", "x")
			if err != nil {
				fail(err)
			}
			share := len(keys) / resumingStreams
			inParallel(resumingStreams, func(number int) { putAll(client, keys[number*share:][:share]) })
			begun := time.Now()
			inParallel(resumingStreams, func(number int) {
				watchAll(client, keys[number*share:][:share], before.Header.Revision+1)
			})
			return time.Since(begun).Seconds()
		},
	}
}

func putAll(client *clientv3.Client, keys []string) {
	for ; len(keys) > 0; keys = keys[putsInTxn:] {
		puts := []clientv3.Op{}
		for _, key := range keys[:putsInTxn] {
			puts = append(puts, clientv3.OpPut(key, "x"))
		}
		if _, err := client.Txn(context.Background()).Then(puts...).Commit(); err != nil {
			fail(err)
		}
	}
}

// The stream stays open, so that the end of its watches does not slow down the others.
func watchAll(client *clientv3.Client, keys []string, from int64) {
	stream, err := etcdserverpb.NewWatchClient(client.ActiveConnection()).Watch(context.Background())
	if err != nil {
		fail(err)
	}
	go func() {
		for _, key := range keys {
			wanted := &etcdserverpb.WatchCreateRequest{Key: []byte(key), StartRevision: from}
			request := &etcdserverpb.WatchRequest_CreateRequest{CreateRequest: wanted}
			if err := stream.Send(&etcdserverpb.WatchRequest{RequestUnion: request}); err != nil {
				fail(err)
			}
		}
	}()
	for missing := len(keys); missing > 0; {
		answer, err := stream.Recv()
		if err != nil {
			fail(err)
		}
		if answer.Canceled {
			fail(fmt.Errorf("a watch has ended: %s", answer.CancelReason))
		}
		missing -= len(answer.Events)
	}
}
