// SPDX-License-Identifier: Apache-2.0
//
// Three nodes, each in a network namespace of its own. The namespace of this program routes between them, so it can
// drop their packets, while its clients still reach every node.

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

const (
	router   = "192.0.2.254"
	patience = 2 * time.Minute // for what must happen, also on a busy machine
)

type node struct {
	name, ip  string
	namespace string           // the flag of nsenter
	client    *clientv3.Client // records nothing, so it must not write keys
	process   *exec.Cmd
	ended     chan struct{}
	state     string // new or existing, for --initial-cluster-state
}

func (n *node) endpoint() string { return n.ip + ":2379" }
func (n *node) peerURL() string  { return "http://" + n.ip + ":2380" }

func (n *node) isRunning() bool {
	select {
	case <-n.ended:
		return false
	default:
		return n.process != nil
	}
}

func (n *node) kill() {
	if n.isRunning() {
		n.process.Process.Kill()
		<-n.ended
	}
}

type cluster struct {
	plan             plan
	dir, etcd, zraft string
	nodes            []*node
	formerData       []string // the directories of members that were replaced
}

func (c *cluster) data(n *node) string    { return filepath.Join(c.dir, n.name) }
func (c *cluster) logFile(n *node) string { return c.data(n) + ".log" }

func (c *cluster) endpoints() (all []string) {
	for _, n := range c.nodes {
		all = append(all, n.endpoint())
	}
	return all
}

func output(words ...string) ([]byte, error) {
	var problem bytes.Buffer
	command := exec.Command(words[0], words[1:]...)
	command.Stderr = &problem
	out, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %s", strings.Join(words, " "), err, problem.Bytes())
	}
	return out, nil
}

// Runs commands whose words contain no spaces.
func runAll(commands ...string) error {
	for _, command := range commands {
		if _, err := output(strings.Fields(command)...); err != nil {
			return err
		}
	}
	return nil
}

func newNode(number int) (*node, error) {
	// This process keeps the namespace while the node is down. It ends with the namespace of this program.
	holder := exec.Command("tail", "-f", "/dev/null")
	holder.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if err := holder.Start(); err != nil {
		return nil, err
	}
	n := &node{name: fmt.Sprint("n", number), ip: fmt.Sprint("192.0.2.", number), state: "new",
		namespace: fmt.Sprintf("--net=/proc/%d/ns/net", holder.Process.Pid)}
	inside := "nsenter " + n.namespace + " ip "
	err := runAll(
		fmt.Sprintf("ip link add name %s type veth peer name eth0 netns %d", n.name, holder.Process.Pid),
		fmt.Sprintf("ip address add %s peer %s dev %s", router, n.ip, n.name),
		fmt.Sprintf("ip link set dev %s up", n.name),
		inside+fmt.Sprintf("address add %s peer %s dev eth0", n.ip, router),
		inside+"link set dev eth0 up",
		inside+"link set dev lo up",
		inside+"route add default via "+router)
	if err != nil {
		return nil, err
	}
	quickly := backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1, MaxDelay: 50 * time.Millisecond}
	n.client, err = clientv3.New(clientv3.Config{Endpoints: []string{n.endpoint()}, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{
			grpc.WithConnectParams(grpc.ConnectParams{Backoff: quickly, MinConnectTimeout: 5 * time.Second})}})
	return n, err
}

func (c *cluster) form() error {
	if err := os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0); err != nil {
		return err
	}
	for number := 1; number <= 3; number++ {
		n, err := newNode(number)
		if err != nil {
			return err
		}
		c.nodes = append(c.nodes, n)
	}
	if err := c.start(c.nodes...); err != nil {
		return err
	}
	return c.awaitHealth()
}

func (c *cluster) command(n *node) ([]string, error) {
	var members []string
	for _, member := range c.nodes {
		members = append(members, member.name+"="+member.peerURL())
	}
	words := []string{c.etcd, "--name", n.name, "--data-dir", c.data(n),
		"--listen-client-urls", "http://" + n.endpoint(), "--advertise-client-urls", "http://" + n.endpoint(),
		"--listen-peer-urls", n.peerURL(), "--initial-advertise-peer-urls", n.peerURL(),
		"--initial-cluster", strings.Join(members, ","), "--initial-cluster-state", n.state,
		"--election-timeout", fmt.Sprint(c.plan.electionTimeout.Milliseconds()),
		"--heartbeat-interval", fmt.Sprint(c.plan.electionTimeout.Milliseconds() / 10),
		"--snapshot-count", fmt.Sprint(c.plan.snapshotCount), "--watch-progress-notify-interval", "100ms"}
	if c.zraft == "" {
		// etcd would delete old files of its WAL, and let a change of members wait for 5 seconds.
		return append(words, "--max-wals", "0", "--strict-reconfig-check=false"), nil
	}
	if !c.plan.hasShortLogs || n == c.nodes[0] {
		return words, nil
	}
	// No flag of etcd shortens the log, so zraftd gets the settings that result from the flags, and one more.
	settings, err := output(append(words, "--print-config")...)
	if err != nil {
		return nil, err
	}
	file := c.data(n) + ".toml"
	words = []string{filepath.Join(c.zraft, "zraftd"), "--config", file, "--log_bytes_retained", "4K"}
	return words, os.WriteFile(file, settings, 0o644)
}

func (c *cluster) start(nodes ...*node) error {
	for _, n := range nodes {
		words, err := c.command(n)
		if err != nil {
			return err
		}
		out, err := os.OpenFile(c.logFile(n), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
		if err != nil {
			return err
		}
		process, ended := exec.Command("nsenter", append([]string{n.namespace}, words...)...), make(chan struct{})
		process.Stdout, process.Stderr = out, out
		if err := errors.Join(process.Start(), out.Close()); err != nil {
			return err
		}
		n.process, n.ended = process, ended
		go func() {
			process.Wait()
			close(ended)
		}()
	}
	return nil
}

func (c *cluster) kill() {
	for _, n := range c.nodes {
		n.kill()
	}
}

// Repeats an attempt until it succeeds. Requires: `running` are the nodes that must not end meanwhile.
func await(what string, running []*node, attempt func(context.Context) error) error {
	for deadline := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		for _, n := range running {
			if !n.isRunning() {
				return fmt.Errorf("%s has ended by itself: %v", n.name, n.process.ProcessState)
			}
		}
		ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
		err := attempt(ctx)
		cancel()
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("waited for %v until %s: %w", patience, what, err)
		}
	}
}

func (c *cluster) awaitHealth() error {
	return await("every node answers a linearizable read", c.nodes, func(ctx context.Context) error {
		for _, n := range c.nodes {
			if _, err := n.client.Get(ctx, "health"); err != nil {
				return fmt.Errorf("%s: %w", n.name, err)
			}
		}
		return nil
	})
}

// Returns the leader. If that is none of the candidates, it first hands over to one of them.
func (c *cluster) leaderAmong(candidates []*node) (leader *node, err error) {
	err = await("there is a leader", c.nodes, func(ctx context.Context) error {
		var successor uint64
		for _, n := range candidates {
			status, err := n.client.Status(ctx, n.endpoint())
			if err != nil {
				return err
			}
			if successor = status.Header.MemberId; successor == status.Leader {
				leader = n
				return nil
			}
		}
		if len(candidates) < len(c.nodes) {
			if _, err := c.nodes[0].client.MoveLeader(ctx, successor); err != nil {
				return err
			}
		}
		return errors.New("no candidate leads")
	})
	return leader, err
}
