// SPDX-License-Identifier: Apache-2.0
//
// The persisted requests of a round, from the logs of the stopped nodes as `zraft log dump` prints them.

package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"

	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.uber.org/zap"
)

type entry struct {
	Index, Term uint64
	Type        string
	Time        int64  `json:"time_ns"`
	Payload     string // hexadecimal
}

// The entries after a base, which a snapshot covers.
type memberLog struct {
	Base     uint64
	BaseTerm uint64 `json:"base_term"`
	Last     uint64
	LastTerm uint64 `json:"last_term"`
	entries  []entry
}

func persistedRequests(c *cluster, logger *zap.Logger, counts map[string]int) ([]model.EtcdRequest, error) {
	var dirs []string
	for _, n := range c.nodes {
		dirs = append(dirs, c.data(n))
	}
	dirs = append(dirs, c.formerData...)
	if c.zraft == "" {
		return report.PersistedRequests(logger, dirs)
	}
	var logs []memberLog
	for _, dir := range dirs {
		one, err := readLog(c.zraft, dir)
		if err != nil {
			return nil, err
		}
		logs = append(logs, one)
	}
	entries, err := joinLogs(logs)
	if err != nil {
		return nil, err
	}
	requests, repeated, err := requestsOf(entries)
	counts["persisted requests"], counts["writes that the log repeats"] = len(requests), repeated
	return requests, err
}

func readLog(programs, dir string) (found memberLog, err error) {
	out, err := output(filepath.Join(programs, "zraft"), "log", "dump", filepath.Join(dir, "member/zraft"),
		"--group", "kv", "--payloads", "--output", "json")
	if err != nil {
		return found, err
	}
	for text := range bytes.Lines(out) {
		var line struct {
			Kind string
			entry
			memberLog
		}
		if err := json.Unmarshal(text, &line); err != nil {
			return found, err
		}
		switch line.Kind {
		case "group":
			found = line.memberLog
		case "entry":
			found.entries = append(found.entries, line.entry)
		}
	}
	return found, nil
}

func (l memberLog) has(index, term uint64) bool {
	return l.Base < index && index <= l.Last && l.entries[index-l.Base-1].Term == term
}

// Returns the newest log, which has every committed entry (thesis 3.6.1). What it has dropped comes from other logs:
// two logs that share a position are equal up to it, which is checked.
func joinLogs(logs []memberLog) ([]entry, error) {
	whole := logs[0]
	for _, one := range logs {
		if slices.Compare([]uint64{one.LastTerm, one.Last}, []uint64{whole.LastTerm, whole.Last}) > 0 {
			whole = one
		}
	}
	for whole.Base != 0 {
		at := slices.IndexFunc(logs, func(one memberLog) bool { return one.has(whole.Base, whole.BaseTerm) })
		if at < 0 {
			return nil, fmt.Errorf("%w: every log has dropped the entry %d", errUndecided, whole.Base)
		}
		older := logs[at]
		whole.entries = slices.Concat(older.entries[:whole.Base-older.Base], whole.entries)
		whole.Base, whole.BaseTerm = older.Base, older.BaseTerm
	}
	for _, one := range logs {
		isShared := false
		for _, e := range slices.Backward(one.entries) {
			isShared = isShared || whole.has(e.Index, e.Term)
			if isShared && e != whole.entries[e.Index-1] {
				return nil, fmt.Errorf("two logs differ at the index %d", e.Index)
			}
		}
	}
	return whole.entries, nil
}
