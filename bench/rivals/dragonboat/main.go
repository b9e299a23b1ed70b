// SPDX-License-Identifier: Apache-2.0

// A replicated counter on dragonboat, under the load of ../load. The log is in Pebble, the default, which syncs before
// a member acknowledges. Commands use the no-op session, so one that is retried may be applied twice.
package main

import (
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lni/dragonboat/v3"
	"github.com/lni/dragonboat/v3/client"
	"github.com/lni/dragonboat/v3/config"
	"github.com/lni/dragonboat/v3/logger"
	"github.com/lni/dragonboat/v3/raftio"
	sm "github.com/lni/dragonboat/v3/statemachine"

	"rivals/load"
)

type counter struct{ count uint64 }

func newCounter(uint64, uint64) sm.IStateMachine { return &counter{} }

func (c *counter) Update([]byte) (sm.Result, error) {
	c.count++
	return sm.Result{Value: c.count}, nil
}

func (c *counter) Lookup(any) (any, error) { return c.count, nil }
func (c *counter) Close() error            { return nil }

func (c *counter) SaveSnapshot(w io.Writer, _ sm.ISnapshotFileCollection, _ <-chan struct{}) error {
	_, err := fmt.Fprintln(w, c.count)
	return err
}

func (c *counter) RecoverFromSnapshot(r io.Reader, _ []sm.SnapshotFile, _ <-chan struct{}) error {
	_, err := fmt.Fscanln(r, &c.count)
	return err
}

type group struct {
	members      [load.Members]dragonboat.INodeUser // these save the search for the group in each proposal
	session      *client.Session
	leader, term atomic.Uint64 // the leader as an index of members
}

type cluster []group

// With PLACE=follower in the environment, the member after the leader gets the commands.
var afterLeader = map[string]uint64{"follower": 1}[os.Getenv("PLACE")]

// LeaderUpdated is called by all hosts. Only the report of the winner counts.
func (c cluster) LeaderUpdated(info raftio.LeaderInfo) {
	if g := &c[info.ClusterID-1]; info.LeaderID == info.NodeID && info.Term > g.term.Load() {
		g.term.Store(info.Term)
		g.leader.Store(info.LeaderID - 1)
	}
}

// Propose is asynchronous. With 16,384 commands in flight, this is at least twice as fast as SyncPropose, which needs a
// goroutine for each.
func (c cluster) Propose(group int, command []byte) *dragonboat.RequestState {
	g := &c[group]
	proposer := g.members[(g.leader.Load()+afterLeader)%load.Members]
	request, _ := proposer.Propose(g.session, command, 10*time.Second) // nil after an error
	return request
}

func (cluster) Await(request *dragonboat.RequestState) bool {
	if request == nil {
		return false
	}
	result := <-request.AppliedC()
	request.Release()
	return result.Completed()
}

func (c cluster) Terms() (sum uint64) {
	for i := range c {
		sum += c[i].term.Load()
	}
	return sum
}

// enter makes the directory of the data the current one. By default, a group refuses proposals when 2,048 are waiting.
// dragonboat reads that limit from a file in the current directory before main runs, so the program restarts itself.
func enter(work load.Work) {
	const marker = "DRAGONBOAT_IS_CONFIGURED"
	if os.Getenv(marker) != "" {
		return
	}
	program := load.Must(os.Executable())
	load.Check(os.Chdir(load.Must(os.MkdirTemp(work.Directory, "dragonboat"))))
	settings := fmt.Appendf(nil, `{"IncomingProposalQueueLength": %d}`, max(2048, work.InFlight/work.Groups+1))
	load.Check(os.WriteFile("dragonboat-soft-settings.json", settings, 0o644))
	load.Check(syscall.Exec(program, []string{program, ".", os.Args[2], os.Args[3], os.Args[4], os.Args[5]},
		append(os.Environ(), marker+"=1")))
}

func main() {
	work := load.Parse()
	enter(work)
	for _, name := range []string{"config", "dragonboat", "logdb", "pebblekv", "raft", "rsm", "transport"} {
		logger.GetLogger(name).SetLevel(logger.ERROR)
	}
	peers := map[uint64]string{}
	for i, address := range load.FreeAddresses() {
		peers[uint64(i+1)] = address
	}
	expert := config.GetDefaultExpertConfig()
	// With one shard, all groups share each sync. On two cores, 48 groups are about 1.5 times as fast as with the
	// default of 16. A machine with many cores may want more.
	expert.LogDB.Shards, expert.Engine.ExecShards = 1, 1
	groups := make(cluster, work.Groups)
	var hosts []*dragonboat.NodeHost
	for id := uint64(1); id <= load.Members; id++ {
		hosts = append(hosts, load.Must(dragonboat.NewNodeHost(config.NodeHostConfig{
			NodeHostDir: fmt.Sprint("member", id), RaftAddress: peers[id], RTTMillisecond: 100,
			RaftEventListener: groups, Expert: expert,
		})))
	}
	for member, host := range hosts {
		for i := range groups {
			number := uint64(i + 1)
			load.Check(host.StartCluster(peers, false, newCounter, config.Config{
				NodeID: uint64(member + 1), ClusterID: number, ElectionRTT: 10, HeartbeatRTT: 1, CheckQuorum: true,
				SnapshotEntries: 1_000_000, CompactionOverhead: 100_000,
			}))
			groups[i].members[member] = load.Must(host.GetNodeUser(number))
			groups[i].session = host.GetNoOPSession(number)
		}
	}
	load.Run(work, groups)
}
