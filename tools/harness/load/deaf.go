// SPDX-License-Identifier: Apache-2.0
//
// Clients that watch the keys of fill.go, and read none of the events. The library of etcd would read them all into its
// own memory, so the watches are set without it.

package main

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const watchers = 20

func deaf(endpoints []string) steps {
	return steps{"watch": func(int) any {
		inParallel(watchers, func(int) {
			stream, err := pb.NewWatchClient(connect(endpoints).ActiveConnection()).Watch(context.Background())
			if err != nil {
				fail(err)
			}
			create := &pb.WatchCreateRequest{Key: []byte("fill/"), RangeEnd: []byte("fill0")}
			if err := stream.Send(&pb.WatchRequest{
				RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}); err != nil {
				fail(err)
			}
			if _, err := stream.Recv(); err != nil { // the watch was created
				fail(err)
			}
		})
		return watchers
	}}
}
