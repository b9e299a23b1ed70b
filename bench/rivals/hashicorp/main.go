// SPDX-License-Identifier: Apache-2.0

// A replicated counter on hashicorp/raft, under the load of ../load. The log is in bbolt, which syncs twice for each
// batch: its pages, and then its root. The library has no sessions, so a command that is retried may be applied twice.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"rivals/load"
)

type counter struct{ count uint64 }

func (c *counter) Apply(*raft.Log) any {
	c.count++
	return nil
}

func (c *counter) ApplyBatch(entries []*raft.Log) []any {
	for _, entry := range entries {
		if entry.Type == raft.LogCommand {
			c.count++
		}
	}
	return make([]any, len(entries))
}

func (c *counter) Snapshot() (raft.FSMSnapshot, error) { return snapshot(c.count), nil }

func (c *counter) Restore(r io.ReadCloser) error {
	_, err := fmt.Fscanln(r, &c.count)
	return err
}

type snapshot uint64

func (snapshot) Release() {}

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := fmt.Fprintln(sink, s); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

type cluster []*raft.Raft

func (c cluster) leader() *raft.Raft {
	for _, member := range c {
		if member.State() == raft.Leader {
			return member
		}
	}
	return c[0] // which refuses
}

// One goroutine that holds all futures is about 1.5 times as fast as a goroutine for each, if many are in flight.
func (c cluster) Propose(_ int, command []byte) raft.ApplyFuture { return c.leader().Apply(command, 0) }
func (cluster) Await(future raft.ApplyFuture) bool               { return future.Error() == nil }
func (c cluster) Terms() uint64                                  { return c.leader().CurrentTerm() }

func start(directory string, self raft.Server, all raft.Configuration) *raft.Raft {
	settings := raft.DefaultConfig()
	settings.LocalID = self.ID
	settings.Logger = hclog.NewNullLogger()
	settings.NoLegacyTelemetry = true
	settings.BatchApplyCh = true     // otherwise one goroutine that proposes gets batches of one command
	settings.MaxAppendEntries = 1024 // the most that it allows; also limits the leader's writes

	snapshots := load.Must(raft.NewFileSnapshotStoreWithLogger(directory, 1, settings.Logger))
	store := load.Must(raftboltdb.New(raftboltdb.Options{
		Path: filepath.Join(directory, "raft.db"),
		// bbolt can rebuild its list of free pages at a start, so this costs no durability.
		BoltOptions: &bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType},
	}))
	log := load.Must(raft.NewLogCache(32768, store)) // so that replication does not read from bbolt
	transport := load.Must(raft.NewTCPTransportWithConfig(string(self.Address), nil, &raft.NetworkTransportConfig{
		Logger: settings.Logger, MaxPool: 3, Timeout: 10 * time.Second,
	}))
	load.Check(raft.BootstrapCluster(settings, log, store, snapshots, transport, all))
	return load.Must(raft.NewRaft(settings, &counter{}, log, store, snapshots, transport))
}

func main() {
	work := load.Parse()
	if work.Groups != 1 {
		load.Check(errors.New("GROUPS must be 1"))
	}
	debug.SetGCPercent(400) // its heap is small, so by default the collector runs often
	var all raft.Configuration
	for i, address := range load.FreeAddresses() {
		id := raft.ServerID(fmt.Sprint("member", i+1))
		all.Servers = append(all.Servers, raft.Server{ID: id, Address: raft.ServerAddress(address)})
	}
	directory := load.Must(os.MkdirTemp(work.Directory, "hashicorp"))
	var members cluster
	for _, server := range all.Servers {
		members = append(members, start(filepath.Join(directory, string(server.ID)), server, all))
	}
	load.Run(work, members)
}
