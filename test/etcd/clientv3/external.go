// SPDX-License-Identifier: Apache-2.0
//
// Becomes a part of the package that starts etcd for the tests of its client. suites.py inserts a call of useExternal
// there, so that the clients reach the servers of ETCD_ENDPOINTS instead, which all tests share. The
// tests that match ETCD_NEW_FOR need new servers: suites.py starts them for each connection to ETCD_RESTARTER.

package integration

import (
	"context"
	"io"
	"net"
	"os"
	"regexp"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	externalPatience = 30 * time.Second
	unusedKey        = "external" // by all tests
)

func useExternal(test string, cluster *Cluster) *Cluster {
	endpoints := strings.Split(os.Getenv("ETCD_ENDPOINTS"), ",")
	if regexp.MustCompile(os.Getenv("ETCD_NEW_FOR")).MatchString(test) {
		restartExternal()
	} else {
		emptyExternal(endpoints)
	}
	cluster.Cfg.ClientTLS = nil
	for number, member := range cluster.Members {
		address := endpoints[number%len(endpoints)]
		member.Client.Close()
		member.ClientTLSInfo = nil
		if through, isBridged := member.GRPCBridge.(*bridge); isBridged {
			through.dialer = dialer{network: "tcp", addr: address}
		} else {
			member.GRPCURL = "http://" + address
		}
		client, err := NewClientV3(member)
		if err != nil {
			panic(err)
		}
		member.Client = client
	}
	return cluster
}

// restartExternal returns when new servers run, which are at revision 1.
func restartExternal() {
	connection, err := net.Dial("tcp", os.Getenv("ETCD_RESTARTER"))
	if err != nil {
		panic(err)
	}
	defer connection.Close()
	if answer, _ := io.ReadAll(connection); string(answer) != "done" {
		panic("the external servers did not start again")
	}
}

// emptyExternal is for tests that expect no keys and leases.
func emptyExternal(endpoints []string) {
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints})
	if err != nil {
		panic(err)
	}
	defer client.Close()
	scope, cancel := context.WithTimeout(context.Background(), externalPatience)
	defer cancel()
	leases, err := client.Leases(scope)
	if err != nil {
		panic(err)
	}
	for _, lease := range leases.Leases {
		client.Revoke(scope, lease.ID) // It may have ended.
	}
	// If a watch loses its connection, the client may ask for the newest change again, although that was before the
	// watch. So it must be of a key that nobody watches.
	_, err = client.Delete(scope, "\x00", clientv3.WithFromKey())
	if err == nil {
		_, err = client.Put(scope, unusedKey, "")
	}
	if err == nil {
		_, err = client.Delete(scope, unusedKey)
	}
	if err != nil {
		panic(err)
	}
}
