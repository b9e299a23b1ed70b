// SPDX-License-Identifier: Apache-2.0
//
// A client that writes keys, and reads them in one answer or page by page.

package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	listedSize = 256 // bytes of a value
	batch      = 100 // puts in one transaction
	writers    = 8
	lists      = 3
)

func list(endpoints []string) steps {
	client := connect(endpoints)
	listed := 0
	return steps{
		// So many keys, in transactions. Requires: a multiple of `batch`, up to a million.
		"write": func(count int) any {
			listed = count
			value := strings.Repeat("v", listedSize)
			inParallel(writers, func(writer int) {
				for first := writer * batch; first < listed; first += writers * batch {
					puts := []clientv3.Op{}
					for number := first; number < first+batch; number++ {
						puts = append(puts, clientv3.OpPut(fmt.Sprintf("list/%06d", number), value))
					}
					scope, cancel := context.WithTimeout(context.Background(), patience)
					_, err := client.Txn(scope).Then(puts...).Commit()
					cancel()
					if err != nil {
						fail(err)
					}
				}
			})
			return nil
		},
		// In pages of so many keys; 0: in one answer. Returns how many milliseconds each list took.
		"read": func(limit int) any {
			begun := time.Now()
			for range lists {
				if found := readList(client, int64(limit)); found != listed {
					fail(fmt.Errorf("the list has %d keys", found))
				}
			}
			return time.Since(begun).Seconds() * 1000 / lists
		},
	}
}

func readList(client *clientv3.Client, limit int64) (found int) {
	revision := int64(0) // the pages are of one revision
	for key := "list/"; ; {
		scope, cancel := context.WithTimeout(context.Background(), patience)
		page, err := client.Get(scope, key, clientv3.WithRange("list0"), clientv3.WithLimit(limit),
			clientv3.WithRev(revision))
		cancel()
		if err != nil {
			fail(err)
		}
		found += len(page.Kvs)
		if !page.More {
			return found
		}
		revision, key = page.Header.Revision, string(page.Kvs[len(page.Kvs)-1].Key)+"\x00"
	}
}
