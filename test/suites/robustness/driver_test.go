// SPDX-License-Identifier: Apache-2.0
//
// The cases that a round meets too rarely: ended sessions, logs that differ, and checks without a result.

package main

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"slices"
	"testing"
	"time"

	"go.etcd.io/etcd/tests/v3/robustness/validate"
)

func sessionEntry(index uint64, now time.Duration, fields ...any) entry {
	var payload []byte
	for _, field := range fields {
		payload, _ = binary.Append(payload, binary.LittleEndian, field)
	}
	return entry{Index: index, Type: "session", Time: int64(now), Payload: hex.EncodeToString(payload)}
}

// Opens the session 1, with a timeout of a second.
var opening = sessionEntry(1, 0, byte(openEntry), [16]byte{}, uint32(1000))

// A write of the session 1, which compacts to the revision `sequence`.
func write(sequence, acknowledged int64) entry {
	return sessionEntry(0, 0, byte(writeEntry), int64(1), sequence, acknowledged, false,
		byte(revisionCommand), byte(compactCommand), sequence)
}

func expiry(now, seen time.Duration) entry {
	return sessionEntry(0, now, byte(expireEntry), int64(1), int64(seen))
}

func TestWritesThatTakeEffect(t *testing.T) {
	newTerm := entry{Type: "no-op", Time: int64(time.Second)}
	keepAlive := sessionEntry(0, time.Second, byte(keepAliveEntry), uint32(1), int64(1), int64(0))
	for name, test := range map[string]struct {
		log  []entry
		want []int64
	}{
		"repeated":            {[]entry{opening, write(2, 0), write(1, 0), write(2, 0)}, []int64{2, 1}},
		"given up":            {[]entry{opening, write(2, 1), write(1, 0)}, []int64{2}},
		"closed":              {[]entry{opening, sessionEntry(0, 0, byte(closeEntry), int64(1)), write(1, 0)}, nil},
		"expired":             {[]entry{opening, expiry(time.Second, 0), write(1, 0)}, nil},
		"extended by a term":  {[]entry{opening, newTerm, expiry(time.Second, 0), write(1, 0)}, []int64{1}},
		"seen in the interim": {[]entry{opening, keepAlive, expiry(time.Minute, 0), write(1, 0)}, []int64{1}},
	} {
		requests, _, err := requestsOf(test.log)
		var got []int64
		for _, request := range requests {
			got = append(got, request.Compact.Revision)
		}
		if err != nil || !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v and %v, want %v", name, got, err, test.want)
		}
	}
}

func TestAnEntryThatIsNotUnderstoodIsAnError(t *testing.T) {
	whole := write(1, 0).Payload
	for _, payload := range []string{whole[:len(whole)-2], whole + "00", "63", ""} {
		if _, _, err := requestsOf([]entry{opening, {Type: "session", Payload: payload}}); err == nil {
			t.Errorf("%q is accepted", payload)
		}
	}
}

func logOf(base, baseTerm uint64, terms ...uint64) memberLog {
	one := memberLog{Base: base, BaseTerm: baseTerm, Last: base}
	for _, term := range terms {
		one.Last, one.LastTerm = one.Last+1, term
		one.entries = append(one.entries, entry{Index: one.Last, Term: term})
	}
	return one
}

func TestLogsAreJoinedAtSharedPositions(t *testing.T) {
	deposed, older, newest := logOf(0, 0, 1, 3, 3, 3, 3), logOf(0, 0, 1, 2, 2), logOf(2, 2, 2, 4)
	got, err := joinLogs([]memberLog{deposed, older, newest})
	if want := logOf(0, 0, 1, 2, 2, 4).entries; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v and %v, want %v", got, err, want)
	}
	if _, err := joinLogs([]memberLog{deposed, newest}); !errors.Is(err, errUndecided) {
		t.Errorf("with a gap: %v", err)
	}
	deposed.entries[0].Payload = "00"
	if _, err := joinLogs([]memberLog{deposed, older, newest}); err == nil || errors.Is(err, errUndecided) {
		t.Errorf("with different entries: %v", err)
	}
}

func TestACheckWithoutAResultIsNoPass(t *testing.T) {
	good := validate.Result{Status: validate.Success}
	for status, want := range map[validate.ResultStatus]error{
		validate.Success: nil, validate.Failure: errRefuted,
		validate.Unknown: errUndecided, validate.Timeout: errUndecided, validate.DeadlineExceeded: errUndecided,
	} {
		all := validate.RobustnessResult{Assumptions: good, Linearization: validate.LinearizationResult{Result: good},
			Watch: validate.Result{Status: status}, Serializable: good}
		if got := verdictOf(all); !errors.Is(got, want) {
			t.Errorf("%q: got %v, want %v", status, got, want)
		}
	}
}
