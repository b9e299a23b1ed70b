// SPDX-License-Identifier: Apache-2.0
//
// The rounds: one session, several sessions at the same time, and leases that end by themselves. Each begins with empty
// servers, so that a seed repeats it. Each ends with the same revision at both, unless the tested server has gaps.

package main

import (
	"fmt"
	"math/rand"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

const (
	requestsOfRound = 400
	streamsMax      = 3
	expirySeconds   = 2 // of the shortest lease
)

type servers struct {
	etcd, tested []member
	hasGaps      bool // whether the tested server leaves revisions out
}

func (b *servers) newSession(seed int64, prefix string, start revisions) *session {
	return &session{random: rand.New(rand.NewSource(seed)), prefix: prefix, isAlone: prefix == "",
		isExact: prefix == "" && !b.hasGaps, etcd: b.etcd, tested: b.tested, revisions: start, leases: map[int64]int64{}}
}

// must sends a request to etcd (number 0) or to the tested server (number 1). A lease may have ended meanwhile.
func (b *servers) must(number int, method string, request proto.Message) result {
	found := ask([]member{b.etcd[0], b.tested[0]}[number], method, request, binary)
	if found.err != nil && status.Code(found.err) != codes.NotFound {
		panic(difference{fmt.Sprintf("%s fails between two rounds: %s: %s", endNames[number], method, found)})
	}
	return found
}

func (b *servers) revisionOf(number int) int64 {
	return b.must(number, "KV.Range", &pb.RangeRequest{Key: []byte(marker)}).revision()
}

func (b *servers) expectSameRevision() {
	if etcd, tested := b.revisionOf(0), b.revisionOf(1); etcd != tested && !b.hasGaps {
		panic(difference{fmt.Sprintf("etcd is at revision %d, and the tested server at %d", etcd, tested)})
	}
}

// level writes to the server with the lower revision, after a round in which leases may have ended at different steps.
func (b *servers) level() {
	b.clear()
	for number := range 2 {
		for !b.hasGaps && b.revisionOf(number) < b.revisionOf(1-number) {
			b.must(number, "KV.Put", &pb.PutRequest{Key: []byte(marker)})
		}
	}
}

// clear deletes everything and compacts the history. It returns the revisions from which a round starts.
func (b *servers) clear() revisions {
	newest := [2]int64{}
	for number := range newest {
		do := func(method string, request proto.Message) result { return b.must(number, method, request) }
		leases := do("Lease.LeaseLeases", &pb.LeaseLeasesRequest{}).answer.(*pb.LeaseLeasesResponse).Leases
		for _, lease := range leases {
			do("Lease.LeaseRevoke", &pb.LeaseRevokeRequest{ID: lease.ID})
		}
		do("KV.DeleteRange", &pb.DeleteRangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
		newest[number] = do("KV.Put", &pb.PutRequest{Key: []byte(marker)}).revision()
		do("KV.Compact", &pb.CompactionRequest{Revision: newest[number], Physical: true})
	}
	start := pair{newest[0], newest[1]}
	return revisions{known: []pair{start}, compacted: start}
}

func (b *servers) round(seed int64, connections int) {
	start := b.clear()
	b.expectSameRevision()
	switch random := rand.New(rand.NewSource(seed)); {
	case random.Intn(20) == 0:
		if !b.newSession(seed, "", start).expire() {
			b.level()
		}
	case random.Intn(5) == 0:
		b.together(seed, connections, start)
	default:
		b.newSession(seed, "", start).run()
	}
	b.expectSameRevision()
}

func (b *servers) together(seed int64, count int, start revisions) {
	found := make([]error, count)
	running := sync.WaitGroup{}
	for number := range count {
		own := start
		own.known = slices.Clone(start.known)
		session := b.newSession(seed*1000+int64(number), fmt.Sprintf("%c/", 'A'+number%26), own)
		running.Go(func() { found[number] = attempt(session.run) })
	}
	running.Wait()
	for _, one := range found {
		if one != nil {
			panic(one)
		}
	}
}

func (s *session) run() {
	for range 1 + s.random.Intn(streamsMax) {
		s.streams = append(s.streams, s.openStream())
	}
	defer func() {
		for _, stream := range s.streams {
			stream.close()
		}
	}()
	for range requestsOfRound {
		stream := pick(s, s.streams...)
		switch choice := s.random.Intn(200); {
		case choice < 8:
			s.watch(stream)
		case choice < 10 && len(stream.watches) > 0:
			s.cancelWatch(stream, s.random.Intn(len(stream.watches)))
		case choice < 12 && s.isAlone:
			s.compact()
		case choice < 13:
			s.settle()
		default:
			s.call(s.request())
		}
	}
	s.settle()
	s.readHistory()
}

func (s *session) watch(stream *watchStream) {
	request := s.watchRequest(stream)
	isValid := len(request.RangeEnd) == 0 || string(request.RangeEnd) == "\x00" ||
		string(request.Key) < string(request.RangeEnd)
	if request.StartRevision > 0 && request.StartRevision < s.revisions.compacted.etcd {
		if isValid && (request.WatchId == 0 || request.WatchId >= stream.nextID-1) {
			s.createCompacted(request)
		}
		return
	}
	s.createWatch(stream, request)
}

// compact first lets all watches catch up, because it would end those that have not.
func (s *session) compact() {
	s.settle()
	request := &pb.CompactionRequest{Revision: s.revision(), Physical: true}
	etcd, _ := s.call("KV.Compact", request)
	if etcd.err == nil {
		s.revisions.compacted = pair{request.Revision, s.revisions.exact(request.Revision)}
		// A member that has this change has compacted too.
		s.call("KV.Put", &pb.PutRequest{Key: []byte(marker)})
	}
}

// readHistory reads the keys of this session at each revision that it knows.
func (s *session) readHistory() {
	for _, one := range s.revisions.known {
		s.call("KV.Range", &pb.RangeRequest{Key: []byte(s.prefix + "\x00"), RangeEnd: endOf([]byte(s.prefix)),
			Revision: one.etcd})
	}
}

// expire grants leases, waits until some of them have ended, and compares what is left. Leases may end in any order.
// Where they end before all keys are written, there is nothing to compare, and expire returns false.
func (s *session) expire() bool {
	stream := s.openStream()
	defer stream.close()
	s.streams = append(s.streams, stream)
	s.createWatch(stream, &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	started := time.Now()
	ending := 0
	err := attempt(func() { ending = s.writeWithLeases() })
	if time.Since(started) >= expirySeconds*time.Second {
		return false
	}
	if err != nil {
		panic(err)
	}
	one := stream.watches[0]
	ends := [2]string{}
	for number, end := range stream.ends {
		if err := end.until(func() bool { return len(end.events[one.ids[number]]) >= ending }, patience); err != nil {
			s.fail("%s does not delete the %d keys of ended leases: %v", endNames[number], ending, err)
		}
		ends[number] = deletedTogether(end.takeEvents(one.ids[number]))
	}
	if ends[0] != ends[1] {
		s.fail("the keys of ended leases, one line for each revision\netcd:\n%s\ntested:\n%s", ends[0], ends[1])
	}
	if ending > 0 && time.Since(started) < expirySeconds*time.Second {
		s.fail("the leases ended after %v", time.Since(started))
	}
	s.settle()
	s.call("KV.Range", &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	return true
}

// writeWithLeases returns the number of keys whose leases end soon.
func (s *session) writeWithLeases() (ending int) {
	for id := range int64(4) {
		s.call("Lease.LeaseGrant", &pb.LeaseGrantRequest{ID: id + 1, TTL: expirySeconds + id%2})
	}
	s.call("Lease.LeaseGrant", &pb.LeaseGrantRequest{ID: 5, TTL: leaseSeconds})
	for range 30 {
		s.call("KV.Put", &pb.PutRequest{Key: []byte(s.prefix + pick(s, keyEnds...)), Lease: int64(s.random.Intn(6))})
	}
	s.settle()
	for id := range int64(4) {
		etcd, _ := s.call("Lease.LeaseTimeToLive", &pb.LeaseTimeToLiveRequest{ID: id + 1, Keys: true})
		ending += len(etcd.answer.(*pb.LeaseTimeToLiveResponse).Keys)
	}
	return ending
}

// deletedTogether returns the deleted keys, one line for each revision, in the order of the keys.
func deletedTogether(events []*mvccpb.Event) string {
	lines := []string{}
	newest := int64(0)
	for _, event := range events {
		if event.Kv.ModRevision != newest {
			lines = append(lines, "")
			newest = event.Kv.ModRevision
		}
		lines[len(lines)-1] += fmt.Sprintf("%v %q ", event.Type, event.Kv.Key)
	}
	slices.Sort(lines)
	return fmt.Sprintf("%q", lines)
}
