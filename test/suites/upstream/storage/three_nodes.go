// SPDX-License-Identifier: Apache-2.0
//
// Becomes a part of the package that starts etcd for the storage tests of Kubernetes. kubernetes_storage.py puts a call
// of startThreeNodes in the place of the embedded server. The nodes are new processes of the program ETCD_PROGRAM.
// The tests have a network of their own, so all ports are free.

package testserver

import (
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/embed"
	"k8s.io/apimachinery/pkg/util/wait"
)

const (
	nodeCount = 3
	firstPort = 10000 // below the range for outgoing connections
	patience  = 60 * time.Second
	pause     = 20 * time.Millisecond
)

var usedPorts atomic.Int32

// newURL never repeats a port: Kubernetes keeps one compactor for each endpoint in a process.
func newURL() string {
	return fmt.Sprintf("http://127.0.0.1:%d", firstPort+usedPorts.Add(1))
}

// startThreeNodes returns the client URLs of a new cluster, once all its nodes are ready. They end with the test.
func startThreeNodes(t testing.TB, config *embed.Config) []string {
	var names, clients, peers, members [nodeCount]string
	for number := range nodeCount {
		names[number], clients[number], peers[number] = fmt.Sprintf("n%d", number+1), newURL(), newURL()
		members[number] = names[number] + "=" + peers[number]
	}
	for number, name := range names {
		// Of two flags with one name, the later one holds.
		startNode(t, filepath.Join(config.Dir, name+".log"), append(flagsOf(config),
			"--name="+name,
			"--data-dir="+filepath.Join(config.Dir, name),
			"--listen-client-urls="+clients[number],
			"--advertise-client-urls="+clients[number],
			"--listen-peer-urls="+peers[number],
			"--initial-advertise-peer-urls="+peers[number],
			"--initial-cluster="+strings.Join(members[:], ","),
		))
	}
	for _, url := range clients {
		if err := wait.PollImmediate(pause, patience, func() (bool, error) { return isReady(url), nil }); err != nil {
			t.Fatalf("the node at %s is not ready after %v", url, patience)
		}
	}
	return clients[:]
}

// flagsOf returns the flags of etcd for all settings in which the configuration differs from etcd's default.
func flagsOf(config *embed.Config) (differing []string) {
	// The flags of this set show the fields of `bound`.
	bound, flags := embed.NewConfig(), flag.NewFlagSet("etcd", flag.PanicOnError)
	bound.AddFlags(flags)
	*bound = *embed.NewConfig()
	defaults := map[string]string{}
	flags.VisitAll(func(one *flag.Flag) { defaults[one.Name] = one.Value.String() })
	*bound = *config
	flags.VisitAll(func(one *flag.Flag) {
		if value := one.Value.String(); value != defaults[one.Name] {
			differing = append(differing, "--"+one.Name+"="+value)
		}
	})
	return differing
}

// startNode adds the log of the node to that of a test that fails.
func startNode(t testing.TB, logPath string, flags []string) {
	log, err := os.Create(logPath)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	node := exec.Command(os.Getenv("ETCD_PROGRAM"), flags...)
	node.Env = []string{} // etcd takes variables that begin with ETCD_ for flags.
	node.Stdout, node.Stderr = log, log
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		node.Process.Kill()
		node.Wait()
		if t.Failed() {
			text, _ := os.ReadFile(logPath)
			t.Logf("%s\n%s", node, text)
		}
	})
}

func isReady(url string) bool {
	client := http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}
	answer, err := client.Get(url + "/readyz")
	if err != nil {
		return false
	}
	answer.Body.Close()
	return answer.StatusCode == http.StatusOK
}
