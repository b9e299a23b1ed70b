// SPDX-License-Identifier: Apache-2.0

// etcd's Raft library without disk and network, like drivers/core_load.cc: three RawNodes on one goroutine, which get
// their proposals in batches. With "encoded", messages and writes are marshalled as a real program must, but get no
// checksums. With "objects", nothing is encoded. Prints one line of JSON.
//
//	etcd_raft encoded|objects IN_FLIGHT BYTES SECONDS
package main

import (
	"fmt"
	"io"
	"log"
	"os"
	"runtime/debug"
	"strconv"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"rivals/load"
)

const entriesKept = 10_000

type member struct {
	node               *raft.RawNode
	storage            *raft.MemoryStorage
	applied, compacted uint64
}

type group struct {
	members []*member
	encodes bool
	buffer  []byte
}

type encodable interface {
	Size() int
	MarshalToSizedBuffer([]byte) (int, error)
}

func (g *group) encode(value encodable) []byte {
	bytes := g.buffer[:value.Size()]
	load.Must(value.MarshalToSizedBuffer(bytes))
	return bytes
}

func (g *group) perform(m *member) {
	ready := m.node.Ready()
	if g.encodes {
		for i := range ready.Entries {
			g.encode(&ready.Entries[i])
		}
		g.encode(&ready.HardState)
	}
	load.Check(m.storage.Append(ready.Entries))
	for _, message := range ready.Messages {
		if g.encodes {
			bytes := g.encode(&message)
			message = raftpb.Message{}
			load.Check(message.Unmarshal(bytes))
		}
		load.Check(g.members[message.To-1].node.Step(message))
	}
	for i := range ready.CommittedEntries {
		m.applied = ready.CommittedEntries[i].Index
	}
	m.node.Advance(ready)
	if m.applied-m.compacted >= entriesKept {
		m.compacted = m.applied
		load.Check(m.storage.Compact(m.applied))
	}
}

func (g *group) settle() {
	for busy := true; busy; {
		busy = false
		for _, m := range g.members {
			if m.node.HasReady() {
				busy = true
				g.perform(m)
			}
		}
	}
}

func start(encodes bool) *group {
	g := &group{encodes: encodes, buffer: make([]byte, 16<<20)}
	for id := range uint64(load.Members) {
		storage := raft.NewMemoryStorage()
		first := raftpb.SnapshotMetadata{Index: 1, Term: 1, ConfState: raftpb.ConfState{Voters: []uint64{1, 2, 3}}}
		load.Check(storage.ApplySnapshot(raftpb.Snapshot{Metadata: first}))
		node := load.Must(raft.NewRawNode(&raft.Config{
			ID: id + 1, ElectionTick: 10, HeartbeatTick: 1, Storage: storage, MaxSizePerMsg: 512 << 10,
			MaxInflightMsgs: 128, Logger: &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
		}))
		g.members = append(g.members, &member{node: node, storage: storage})
	}
	load.Check(g.members[0].node.Campaign())
	g.settle()
	return g
}

func main() {
	if len(os.Args) != 5 {
		load.Check(fmt.Errorf("usage: %s encoded|objects IN_FLIGHT BYTES SECONDS", os.Args[0]))
	}
	debug.SetGCPercent(400)
	inFlight, command := load.Must(strconv.Atoi(os.Args[2])), make([]byte, load.Must(strconv.Atoi(os.Args[3])))
	length := load.Must(time.ParseDuration(os.Args[4] + "s"))
	g := start(os.Args[1] == "encoded")
	leader := g.members[0]
	begun, processor, before := time.Now(), load.ProcessorTime(), leader.applied
	for time.Since(begun) < length {
		entries := make([]raftpb.Entry, inFlight)
		for i := range entries {
			entries[i].Data = command
		}
		load.Check(leader.node.Step(raftpb.Message{Type: raftpb.MsgProp, From: 1, Entries: entries}))
		g.settle()
	}
	done := float64(leader.applied - before)
	fmt.Printf(`{"operations":%.0f,"errors":0,"per_second":%.1f,"cpu_us":%.3f}`+"\n", done,
		done/time.Since(begun).Seconds(), (load.ProcessorTime()-processor).Seconds()*1e6/done)
}
