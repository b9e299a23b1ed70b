// SPDX-License-Identifier: Apache-2.0
//
// Becomes a part of the package that starts etcd for the tests of its client. run.py inserts a call of useExternal
// there, so that the clients reach the servers of ETCD_ENDPOINTS instead, which most tests share. Each test
// announces itself at ETCD_RESTARTER, where run.py starts new servers for those that need them.

package integration

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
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
	if areNew := announce(test, flagsOf(cluster)); !areNew {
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

// flagsOf returns the settings of the test's own servers that matter to users and alarms, as flags of etcd.
func flagsOf(cluster *Cluster) []string {
	member := cluster.Members[0]
	return []string{
		"--auth-token=" + member.AuthToken,
		fmt.Sprint("--bcrypt-cost=", member.BcryptCost),
		fmt.Sprint("--quota-backend-bytes=", member.QuotaBackendBytes),
		fmt.Sprint("--strict-reconfig-check=", member.StrictReconfigCheck),
	}
}

// announce returns when the servers for this test run. It returns true if they are new, and so at revision 1.
func announce(test string, flags []string) bool {
	connection, err := net.Dial("tcp", os.Getenv("ETCD_RESTARTER"))
	if err != nil {
		panic(err)
	}
	defer connection.Close()
	if err := json.NewEncoder(connection).Encode(append([]string{test}, flags...)); err != nil {
		panic(err)
	}
	answer, _ := io.ReadAll(connection)
	if len(answer) == 0 {
		panic("the external servers did not start again")
	}
	return string(answer) == "new"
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
