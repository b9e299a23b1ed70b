// SPDX-License-Identifier: Apache-2.0

// Package load is the closed loop and the measurement that the drivers of other Raft libraries share. Each driver runs
// three members in one process, with TCP on loopback and durable logs, and prints one line of JSON.
//
//	PROGRAM DIRECTORY GROUPS IN_FLIGHT BYTES SECONDS
package load

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const Members = 3

// Work is the command line.
type Work struct {
	Directory string
	Groups    int
	InFlight  int // in all groups together
	Command   []byte
	Duration  time.Duration
}

// Library is a running cluster. Pending is its handle of a proposed command.
type Library[Pending any] interface {
	Propose(group int, command []byte) Pending // at the group's leader; groups count from 0
	Await(Pending) bool                        // whether the leader has applied the command
	Terms() uint64                             // the sum of the terms of all groups
}

func Check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func Must[T any](value T, err error) T {
	Check(err)
	return value
}

func Parse() Work {
	usage := fmt.Errorf("usage: %s DIRECTORY GROUPS IN_FLIGHT BYTES SECONDS", os.Args[0])
	if len(os.Args) != 6 {
		Check(usage)
	}
	number := func(i int) int { return Must(strconv.Atoi(os.Args[i])) }
	groups, inFlight, bytes, duration := number(2), number(3), number(4), Must(time.ParseDuration(os.Args[5]+"s"))
	if groups < 1 || inFlight < 1 || bytes < 0 || duration <= 0 {
		Check(usage)
	}
	Check(os.MkdirAll(os.Args[1], 0o755))
	return Work{os.Args[1], groups, inFlight, make([]byte, bytes), duration}
}

// FreeAddresses returns an address on loopback for each member.
func FreeAddresses() (addresses []string) {
	for range Members {
		listener := Must(net.Listen("tcp", "127.0.0.1:0"))
		defer listener.Close()
		addresses = append(addresses, listener.Addr().String())
	}
	return addresses
}

func ProcessorTime() time.Duration {
	var usage syscall.Rusage
	Check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

type tally struct {
	stride       int // one of this many commands is timed
	done, failed atomic.Int64
	mutex        sync.Mutex
	latencies    []time.Duration
}

// drive keeps `window` commands of one group in flight. It waits for the oldest, and replaces it.
func drive[P any](library Library[P], group, window int, command []byte, t *tally) {
	pending, started := make([]P, window), make([]time.Time, window)
	turn := 0
	propose := func(i int) {
		started[i] = time.Time{}
		if turn++; turn%t.stride == 0 {
			started[i] = time.Now()
		}
		pending[i] = library.Propose(group, command)
	}
	for i := range pending {
		propose(i)
	}
	for i := 0; ; i = (i + 1) % window {
		if library.Await(pending[i]) {
			t.done.Add(1)
			if !started[i].IsZero() {
				latency := time.Since(started[i])
				t.mutex.Lock()
				t.latencies = append(t.latencies, latency)
				t.mutex.Unlock()
			}
		} else {
			t.failed.Add(1)
			time.Sleep(time.Millisecond)
		}
		propose(i)
	}
}

// Run waits until each group works, warms up for a second, measures, and prints the result.
func Run[P any](work Work, library Library[P]) {
	deadline := time.Now().Add(time.Minute)
	for group := range work.Groups {
		for !library.Await(library.Propose(group, work.Command)) {
			if time.Now().After(deadline) {
				Check(fmt.Errorf("group %d has no leader", group))
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
	t := &tally{stride: 1}
	if work.InFlight > 64 {
		t.stride = 16
	}
	for group := range work.Groups {
		if window := (work.InFlight + work.Groups - 1 - group) / work.Groups; window > 0 {
			go drive(library, group, window, work.Command, t)
		}
	}
	time.Sleep(time.Second)

	t.mutex.Lock()
	t.latencies = nil
	t.mutex.Unlock()
	terms := library.Terms()
	start, processor, done, failed := time.Now(), ProcessorTime(), t.done.Load(), t.failed.Load()
	time.Sleep(work.Duration)
	elapsed := time.Since(start)
	processor, done, failed = ProcessorTime()-processor, t.done.Load()-done, t.failed.Load()-failed
	t.mutex.Lock() // for good: the process ends
	slices.Sort(t.latencies)
	percentile := func(p int) float64 {
		if len(t.latencies) == 0 {
			return 0
		}
		return t.latencies[len(t.latencies)*p/100].Seconds() * 1e3
	}
	fmt.Printf(`{"operations":%d,"errors":%d,"per_second":%.1f,"p50_ms":%.3f,"p99_ms":%.3f,`+
		`"cpu_us":%.3f,"elections":%d}`+"\n", done, failed, float64(done)/elapsed.Seconds(), percentile(50),
		percentile(99), processor.Seconds()*1e6/float64(max(done, 1)), library.Terms()-terms)
}
