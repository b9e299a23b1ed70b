// SPDX-License-Identifier: Apache-2.0
//
// Revisions of a server that leaves some out. Two servers of etcd, which --self compares, have no such gaps.

package main

import (
	"math/rand"
	"testing"
)

func withGaps() revisions {
	return revisions{known: []pair{{1, 10}, {2, 20}, {3, 21}, {4, 40}}, compacted: pair{2, 20}}
}

func expectRange(t *testing.T, translate func(int64, *rand.Rand) int64, etcd, first, last int64) {
	t.Helper()
	random := rand.New(rand.NewSource(1))
	isSeen := map[int64]bool{}
	for range 1000 {
		isSeen[translate(etcd, random)] = true
	}
	if len(isSeen) != int(last-first+1) || !isSeen[first] || !isSeen[last] {
		t.Errorf("revision %d became %v, and not %d to %d", etcd, isSeen, first, last)
	}
}

func TestARevisionInAGapMeansTheSame(t *testing.T) {
	known := withGaps()
	expectRange(t, known.newest, 1, 10, 19)
	expectRange(t, known.newest, 2, 20, 20)
	expectRange(t, known.newest, 4, 40, 40)
	expectRange(t, known.newest, 6, 42+farFuture, 42+farFuture)
	expectRange(t, known.newest, -3, -3, -3)
	expectRange(t, known.oldest, 4, 22, 40)
	expectRange(t, known.oldest, 5, 41, 41)
}

func TestNothingBeforeACompactionMeansTheCompactedRevision(t *testing.T) {
	known := withGaps()
	expectRange(t, known.oldest, 2, 20, 20)
}

func TestLearnRefusesAnotherOrder(t *testing.T) {
	known := withGaps()
	known.learn(pair{5, 39})
	known.learn(pair{4, 41})
	if len(known.known) != 4 || known.translate(39) != -39 {
		t.Errorf("learnt %v", known.known)
	}
	known.learn(pair{5, 41})
	if known.translate(41) != 5 || known.exact(5) != 41 {
		t.Errorf("did not learn %v", known.known)
	}
}
