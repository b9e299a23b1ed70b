// SPDX-License-Identifier: Apache-2.0
//
// One round of etcd's robustness tests: starts three nodes, sends etcd's traffic to them during some faults, and gives
// what the clients saw to etcd's validators. robustness.py runs it, in a network namespace that it may change.
//
//	robustness --seed N --dir DIR --etcd PROGRAM [--zraft DIR]
//
// The seed chooses the traffic, the settings and the faults. The requests and their timing differ from run to run.
// The round writes its result, the files of the nodes and, unless it has passed, the histories to DIR.

package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"path/filepath"
)

// The result of a round, for robustness.py.
type result struct {
	Plan string `json:"plan"`
	// passed; refuted: by a validator of etcd; undecided: a check could not be made; failed: in any other way.
	Verdict string         `json:"verdict"`
	Reason  string         `json:"reason"`
	Counts  map[string]int `json:"counts"`
}

var (
	errRefuted   = errors.New("refuted")
	errUndecided = errors.New("undecided")
)

func main() {
	seed := flag.Uint64("seed", 1, "chooses the traffic, the settings and the faults")
	dir := flag.String("dir", "", "empty directory for the files of the round")
	etcd := flag.String("etcd", "", "the program etcd, or zraftd under this name")
	zraft := flag.String("zraft", "", "directory of zraft and zraftd; empty for a real etcd")
	flag.Parse()
	if *dir == "" || *etcd == "" {
		flag.Usage()
		os.Exit(2)
	}
	log.SetFlags(log.Lmicroseconds | log.LUTC)
	plan := planOf(*seed, *zraft != "")
	cluster := &cluster{plan: plan, dir: *dir, etcd: *etcd, zraft: *zraft}
	result := result{Plan: plan.String(), Verdict: "passed", Counts: map[string]int{}}
	log.Print(plan)
	if err := runRound(cluster, result.Counts); err != nil {
		result.Verdict, result.Reason = "failed", err.Error()
		for _, verdict := range []error{errUndecided, errRefuted} {
			if errors.Is(err, verdict) {
				result.Verdict = verdict.Error()
			}
		}
	}
	text, err := json.Marshal(result)
	if err == nil {
		err = os.WriteFile(filepath.Join(*dir, "result.json"), text, 0o644)
	}
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\n", text)
}
