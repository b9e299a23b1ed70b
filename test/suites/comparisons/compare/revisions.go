// SPDX-License-Identifier: Apache-2.0
//
// Revisions of two servers that got the same changes. Their numbers differ if the tested server leaves some out, or if
// several sessions write at the same time. Then they are compared by their order: each change has one revision on each
// server, and these pairs have one order.

package main

import (
	"math/rand"
	"slices"
)

type pair struct{ etcd, tested int64 }

type revisions struct {
	known     []pair // ordered by both members
	compacted pair   // older revisions cannot be read
}

func (r *revisions) last() pair { return r.known[len(r.known)-1] }

// learn adds the revisions of a change. A pair that contradicts the known ones is left out: then translate finds no
// partner, which is a difference.
func (r *revisions) learn(change pair) {
	at, isKnown := r.find(change.etcd)
	before := at == 0 || r.known[at-1].tested < change.tested
	after := at == len(r.known) || change.tested < r.known[at].tested
	if !isKnown && before && after {
		r.known = slices.Insert(r.known, at, change)
	}
}

func (r *revisions) find(etcd int64) (int, bool) {
	return slices.BinarySearchFunc(r.known, etcd, func(one pair, wanted int64) int {
		return int(max(min(one.etcd-wanted, 1), -1))
	})
}

// exact returns the revision of the tested server for a revision of etcd that is known, newer than all known ones, or
// not positive.
func (r *revisions) exact(etcd int64) int64 {
	at, isKnown := r.find(etcd)
	switch {
	case etcd <= 0:
		return etcd
	case isKnown:
		return r.known[at].tested
	case at == len(r.known):
		return r.last().tested + etcd - r.last().etcd
	}
	return 0
}

// newest returns any revision of the tested server at which the same change is the newest one. A future revision comes
// after the next change too: a part of a txn can ask for it, and see what the txn has written.
func (r *revisions) newest(etcd int64, random *rand.Rand) int64 {
	at, isKnown := r.find(etcd)
	switch {
	case etcd > r.last().etcd:
		return r.exact(etcd) + farFuture
	case !isKnown || at+1 == len(r.known):
		return r.exact(etcd)
	}
	return r.known[at].tested + random.Int63n(r.known[at+1].tested-r.known[at].tested)
}

// oldest returns any revision of the tested server from which on the same change is the oldest one.
func (r *revisions) oldest(etcd int64, random *rand.Rand) int64 {
	at, isKnown := r.find(etcd)
	if !isKnown || at == 0 || r.known[at-1].tested < r.compacted.tested {
		return r.exact(etcd)
	}
	return r.known[at].tested - random.Int63n(r.known[at].tested-r.known[at-1].tested)
}

// translate returns etcd's revision for one of the tested server, and a negative one if there is no partner.
func (r *revisions) translate(tested int64) int64 {
	for _, one := range slices.Backward(r.known) {
		if one.tested == tested {
			return one.etcd
		}
	}
	return -tested
}

// floors returns, for a revision of each server, the newest known change up to it, in etcd's revisions.
func (r *revisions) floors(revision pair) (etcd, tested int64) {
	for _, one := range r.known {
		if one.etcd <= revision.etcd {
			etcd = one.etcd
		}
		if one.tested <= revision.tested {
			tested = one.etcd
		}
	}
	return etcd, tested
}
