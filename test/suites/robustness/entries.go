// SPDX-License-Identifier: Apache-2.0
//
// Translates zraft's log entries to the requests of etcd's model. The formats are in zraft/session/entry.h and
// zraft/kv/revisions.h. A write is left out if it repeats an earlier one, or if its session has ended. This is decided
// here from the log alone, so a node that decides otherwise contradicts the model.

package main

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"time"

	"go.etcd.io/etcd/tests/v3/robustness/model"
)

// Reads the fields of a message (zraft/base/fields.h). After a problem, all fields are zero.
type reader struct {
	rest    []byte
	problem string
}

func (r *reader) check(holds bool, problem string) {
	if !holds && r.problem == "" {
		r.problem, r.rest = problem, nil
	}
}

func (r *reader) take(size int) []byte {
	if r.check(size <= len(r.rest), "a field is incomplete"); r.problem != "" {
		return make([]byte, 8)
	}
	taken := r.rest[:size]
	r.rest = r.rest[size:]
	return taken
}

func (r *reader) u8() byte      { return r.take(1)[0] }
func (r *reader) boolean() bool { return r.u8() != 0 }
func (r *reader) count() int    { return int(binary.LittleEndian.Uint32(r.take(4))) }
func (r *reader) i64() int64    { return int64(binary.LittleEndian.Uint64(r.take(8))) }
func (r *reader) text() string  { return string(r.take(r.count())) }

func listOf[T any](r *reader, element func(*reader) T) (all []T) {
	for left := r.count(); left > 0 && r.problem == ""; left-- {
		all = append(all, element(r))
	}
	return all
}

// --- sessions ---

const (
	openEntry = iota + 1
	keepAliveEntry
	closeEntry
	expireEntry
	writeEntry
	compareEntry
)

type session struct {
	nonce                   string
	timeout, seen, deadline int64
	isExtended              bool // by a new leader, since it was seen
	acknowledged            int64
	applied                 map[int64]bool
}

func (s *session) see(now, acknowledged int64) {
	s.seen, s.deadline, s.isExtended = now, max(s.deadline, now+s.timeout), false
	s.acknowledged = max(s.acknowledged, acknowledged)
}

type sessions struct {
	open     map[int64]*session
	repeated int    // writes
	version  uint16 // of the group
	offset   uint64 // of the ids; 0: none yet
	ended    int64  // the newest session with an alias that has ended
}

// The flag of a write that opens its session. Such a session has a negative alias (zraft/node/opening.h).
const opensSession = 4

func nonceOf(alias int64) string {
	return string(append(binary.LittleEndian.AppendUint64(nil, uint64(alias)), make([]byte, 8)...))
}

// Returns the id of the open session with this alias, and any other number as it is.
func (all *sessions) resolve(number int64) int64 {
	for id, s := range all.open {
		if number < 0 && s.nonce == nonceOf(number) {
			return id
		}
	}
	return number
}

func (all *sessions) begin(e entry, nonce string, timeout int64) {
	all.open[all.idOf(e, []byte(nonce))] = &session{
		nonce: nonce, timeout: timeout, seen: e.Time, deadline: e.Time + timeout, applied: map[int64]bool{}}
}

func (all *sessions) end(id int64) {
	if s := all.open[id]; s != nil && s.nonce[7] >= 0x80 && s.nonce[8:] == string(make([]byte, 8)) {
		all.ended = max(all.ended, id)
	}
	delete(all.open, id)
}

// The id of the session that this entry opens. Since version 12, the first one draws an offset for all of them
// (zraft/session/session_table.cc).
func (all *sessions) idOf(e entry, nonce []byte) int64 {
	if all.offset == 0 && all.version >= 12 {
		var hash uint64
		for _, word := range []uint64{
			binary.LittleEndian.Uint64(nonce), binary.LittleEndian.Uint64(nonce[8:]), uint64(e.Time)} {
			hash = (hash ^ word) * 0x9e3779b97f4a7c15
			hash ^= hash >> 32
		}
		all.offset = 1 + hash%(1<<40)
	}
	return int64(all.offset + e.Index)
}

func (all *sessions) beginTerm(now int64) {
	for _, s := range all.open {
		if !s.isExtended {
			s.deadline, s.isExtended = max(s.deadline, now+s.timeout), true
		}
	}
}

// Returns true if the rest of the entry is a command that takes effect.
func (all *sessions) apply(r *reader, e entry) bool {
	switch kind := r.u8(); kind {
	case openEntry:
		nonce, timeout := string(r.take(16)), int64(r.count())*int64(time.Millisecond)
		for _, s := range all.open {
			if s.nonce == nonce {
				s.see(e.Time, 0)
				return false
			}
		}
		if r.problem != "" {
			return false
		}
		all.begin(e, nonce, timeout)
	case keepAliveEntry:
		for _, alive := range listOf(r, func(r *reader) [2]int64 { return [2]int64{r.i64(), r.i64()} }) {
			if s := all.open[all.resolve(alive[0])]; s != nil {
				s.see(e.Time, alive[1])
			}
		}
	case closeEntry:
		all.end(all.resolve(r.i64()))
	case expireEntry:
		id, seen := r.i64(), r.i64()
		if s := all.open[id]; s != nil && s.seen <= seen && s.deadline <= e.Time {
			all.end(id)
		}
	case writeEntry:
		id, sequence, acknowledged, flags := r.i64(), r.i64(), r.i64(), r.u8()
		r.check(flags&^opensSession == 0, "the model has no ephemeral keys, and no ordered writes")
		if flags == opensSession {
			after, timeout := r.i64(), int64(binary.LittleEndian.Uint32(r.take(4)))*int64(time.Millisecond)
			if all.resolve(id) < 0 && after < int64(e.Index) && all.ended <= int64(all.offset)+after {
				all.begin(e, nonceOf(id), timeout)
			}
		}
		s := all.open[all.resolve(id)]
		if s == nil {
			return false
		}
		s.see(e.Time, acknowledged)
		if s.applied[sequence] {
			all.repeated++
		} else if sequence > s.acknowledged {
			s.applied[sequence] = true
			return true
		}
	case compareEntry:
	default:
		r.check(false, fmt.Sprint("unknown session entry ", kind))
	}
	return false
}

// Returns the requests that take effect, in order, and the number of entries that repeat one.
func requestsOf(entries []entry) (requests []model.EtcdRequest, repeated int, err error) {
	all := sessions{open: map[int64]*session{}}
	for _, e := range entries {
		payload, err := hex.DecodeString(e.Payload)
		if err != nil {
			return nil, 0, err
		}
		r := &reader{rest: payload}
		if e.Type == "no-op" {
			all.beginTerm(e.Time)
		}
		if e.Type == "version" {
			all.version = binary.LittleEndian.Uint16(r.take(2))
		}
		if e.Type == "command" || (e.Type == "session" && all.apply(r, e)) {
			if request := requestOf(r); request != nil {
				requests = append(requests, *request)
			}
		}
		if r.problem != "" {
			return nil, 0, fmt.Errorf("cannot translate the entry %d, %s: %s", e.Index, e.Payload, r.problem)
		}
	}
	return requests, all.repeated, nil
}

// --- commands ---

const revisionCommand, signedCommand = 6, 7

// A kind of kv::Caller.
const nodeCaller = 1

// The alternatives of kv::RevisionCommand.
const (
	operationsCommand = iota + 1
	grantLeaseCommand
	revokeLeaseCommand
	renewLeasesCommand
	endLeasesCommand
	compactCommand
	keepHistoryCommand
	configureCommand
)

// The alternatives of kv::Operation.
const (
	rangeOperation = iota + 1
	putOperation
	deleteOperation
)

// Returns nil for a command that changes nothing in the model. One that etcd's traffic cannot cause is a problem.
func requestOf(r *reader) (request *model.EtcdRequest) {
	tag := r.u8()
	if tag == signedCommand { // The leader signs the settings of the store.
		r.check(r.u8() == nodeCaller && r.text() == "" && !r.boolean(), "a command of a user")
		tag = r.u8()
	}
	r.check(tag == revisionCommand, "not a command with revisions")
	switch kind := r.u8(); kind {
	case operationsCommand:
		request = &model.EtcdRequest{Type: model.Txn, Txn: &model.TxnRequest{Conditions: listOf(r, conditionOf),
			OperationsOnSuccess: listOf(r, operationOf), OperationsOnFailure: listOf(r, operationOf)}}
	case grantLeaseCommand:
		request = &model.EtcdRequest{Type: model.LeaseGrant, LeaseGrant: &model.LeaseGrantRequest{LeaseID: r.i64()}}
		r.i64() // the time to live, which is much longer than a round
	case revokeLeaseCommand:
		request = &model.EtcdRequest{Type: model.LeaseRevoke, LeaseRevoke: &model.LeaseRevokeRequest{LeaseID: r.i64()}}
	case compactCommand:
		request = &model.EtcdRequest{Type: model.Compact, Compact: &model.CompactRequest{Revision: r.i64()}}
	case keepHistoryCommand, configureCommand:
		return nil
	default:
		r.check(false, fmt.Sprint("unexpected command ", kind))
	}
	r.check(len(r.rest) == 0, "bytes follow the command")
	return request
}

func conditionOf(r *reader) model.EtcdCondition {
	const ofWrites, ofChanged, isEqual = 0, 2, 0
	key, end, of, is, number, _ := r.text(), r.text(), r.u8(), r.u8(), r.i64(), r.text()
	r.check(end == "" && is == isEqual && (of == ofWrites || of == ofChanged), "the model lacks this comparison")
	if of == ofWrites {
		return model.EtcdCondition{Key: key, ExpectedVersion: number}
	}
	return model.EtcdCondition{Key: key, ExpectedRevision: number}
}

func operationOf(r *reader) (operation model.EtcdOperation) {
	switch kind := r.u8(); kind {
	case rangeOperation:
		// A range makes no revision, and the answers to it come from the clients.
		const optionBytes = 2*8 + 6 + 4*8 + 4
		operation = model.EtcdOperation{
			Type: model.RangeOperation, Range: model.RangeOptions{Start: r.text(), End: r.text()}}
		r.take(optionBytes)
	case putOperation:
		operation = model.EtcdOperation{Type: model.PutOperation,
			Put: model.PutOptions{Key: r.text(), Value: model.ToValueOrHash(r.text()), LeaseID: r.i64()}}
		keepsValue, keepsOwner, _ := r.boolean(), r.boolean(), r.boolean()
		r.check(!keepsValue && !keepsOwner, "the model lacks this put")
	case deleteOperation:
		operation = model.EtcdOperation{Type: model.DeleteOperation, Delete: model.DeleteOptions{Key: r.text()}}
		end, _ := r.text(), r.boolean()
		r.check(end == "", "the model deletes single keys only")
	default:
		r.check(false, fmt.Sprint("unexpected operation ", kind))
	}
	return operation
}
