// SPDX-License-Identifier: Apache-2.0
//
// Starts etcd in this process, with its data in a temporary directory, and connects to servers.

package main

import (
	"fmt"
	"net"
	"net/url"
	"os"

	"go.etcd.io/etcd/server/v3/embed"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

const answerBytesMax = 1 << 30

func freeAddress() (url.URL, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return url.URL{}, err
	}
	defer listener.Close()
	return url.URL{Scheme: "http", Host: listener.Addr().String()}, nil
}

// startEtcd returns the endpoint, and a function that stops etcd and removes its data.
func startEtcd() (string, func(), error) {
	peer, err := freeAddress()
	if err != nil {
		return "", nil, err
	}
	client, err := freeAddress()
	if err != nil {
		return "", nil, err
	}
	directory, err := os.MkdirTemp("", "compare-etcd-")
	if err != nil {
		return "", nil, err
	}
	config := embed.NewConfig()
	config.Dir = directory
	config.ListenPeerUrls, config.AdvertisePeerUrls = []url.URL{peer}, []url.URL{peer}
	config.ListenClientUrls, config.AdvertiseClientUrls = []url.URL{client}, []url.URL{client}
	config.InitialCluster = config.InitialClusterFromName(config.Name)
	config.LogLevel = "panic"
	config.UnsafeNoFsync = true
	etcd, err := embed.StartEtcd(config)
	if err != nil {
		os.RemoveAll(directory)
		return "", nil, fmt.Errorf("etcd does not start: %w", err)
	}
	<-etcd.Server.ReadyNotify()
	return client.Host, func() {
		etcd.Close()
		os.RemoveAll(directory)
	}, nil
}

// member is a connection to a member of a cluster.
type member struct {
	address    string
	connection *grpc.ClientConn
}

// connect opens the given number of connections, spread over the endpoints.
func connect(endpoints []string, count int) ([]member, error) {
	members := []member{}
	for number := range count {
		address := endpoints[number%len(endpoints)]
		connection, err := grpc.NewClient("passthrough:///"+address,
			grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(answerBytesMax)))
		if err != nil {
			return nil, err
		}
		members = append(members, member{address, connection})
	}
	return members, nil
}
