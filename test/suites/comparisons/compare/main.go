// SPDX-License-Identifier: Apache-2.0
//
// Compares a server with etcd: sends the same random requests to both, and compares every field of the answers.
//
//	compare [--seed N] [--seconds S | --rounds N] [--connections N] [--gaps] ENDPOINT...
//	compare --self      compares etcd with a second etcd, which must find no difference
//
// The endpoints, such as 127.0.0.1:2379, are members of one cluster, WHOSE DATA IS DELETED. Each round has a seed of its
// own: a difference prints the seed that repeats it as the first round.
//
// The cluster must be new, because revisions are compared as numbers. --gaps compares only their order, for a server
// whose revisions do not rise in steps of 1.

package main

import (
	"flag"
	"fmt"
	"os"
	"time"
)

func main() {
	seed := flag.Int64("seed", 1, "of the first round")
	seconds := flag.Float64("seconds", 60, "how long to compare")
	rounds := flag.Int64("rounds", 0, "how many rounds to compare, instead of a time")
	connections := flag.Int("connections", 4, "to each server")
	hasGaps := flag.Bool("gaps", false, "compare only the order of revisions")
	isSelf := flag.Bool("self", false, "compare etcd with a second etcd")
	flag.Parse()
	if *isSelf == (flag.NArg() > 0) || *connections < 1 {
		flag.Usage()
		os.Exit(2)
	}
	isEnough := func(done int64, since time.Time) bool {
		if *rounds > 0 {
			return done >= *rounds
		}
		return time.Since(since).Seconds() >= *seconds
	}
	if err := compare(*seed, isEnough, *connections, *hasGaps, flag.Args()); err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

func compare(seed int64, isEnough func(done int64, since time.Time) bool, connections int, hasGaps bool,
	endpoints []string) error {
	endpoint, stop, err := startEtcd()
	if err != nil {
		return err
	}
	defer stop()
	if len(endpoints) == 0 {
		second, stopSecond, err := startEtcd()
		if err != nil {
			return err
		}
		defer stopSecond()
		endpoints = []string{second}
	}
	both := servers{hasGaps: hasGaps}
	if both.etcd, err = connect([]string{endpoint}, connections); err != nil {
		return err
	}
	if both.tested, err = connect(endpoints, connections); err != nil {
		return err
	}
	if err := attempt(both.expectSameRevision); err != nil {
		return fmt.Errorf("%w\nthe tested cluster must be new and count revisions as etcd does; otherwise use --gaps", err)
	}
	started := time.Now()
	rounds := int64(0)
	for ; !isEnough(rounds, started); rounds++ {
		if err := attempt(func() { both.round(seed+rounds, connections) }); err != nil {
			return fmt.Errorf("a difference, repeated by --seed %d\n%w", seed+rounds, err)
		}
	}
	fmt.Printf("no difference in %d rounds, %.0f s\n", rounds, time.Since(started).Seconds())
	return nil
}
