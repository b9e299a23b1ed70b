// SPDX-License-Identifier: Apache-2.0
//
// A watch stream to each server, with the same watches. What the servers send is collected, and compared when both have
// sent everything: a request for progress is answered after all earlier events.

package main

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

const (
	firstWatchID     = 100                    // that a session chooses; the servers choose lower ones
	progressPatience = 100 * time.Millisecond // etcd answers only if all watches of the stream have caught up
)

type watch struct {
	request *pb.WatchCreateRequest
	ids     [2]int64 // of etcd, and of the tested server
}

type watchStream struct {
	ends    [2]*watchEnd // of etcd, and of the tested server
	watches []*watch
	nextID  int64
}

// watchEnd is the stream of one server.
type watchEnd struct {
	client grpc.BidiStreamingClient[pb.WatchRequest, pb.WatchResponse]
	close  func()
	// wakes whoever waits after each message
	arrived chan struct{}

	mutex    sync.Mutex
	controls []*pb.WatchResponse // creations and ends of watches
	events   map[int64][]*mvccpb.Event
	newest   map[int64]*pb.WatchResponse // the last one with events
	progress int64
	problem  error
}

func openWatchEnd(connection *grpc.ClientConn) (*watchEnd, error) {
	scope, cancel := context.WithCancel(context.Background())
	client, err := pb.NewWatchClient(connection).Watch(scope)
	if err != nil {
		cancel()
		return nil, err
	}
	end := &watchEnd{client: client, close: cancel, arrived: make(chan struct{}, 1),
		events: map[int64][]*mvccpb.Event{}, newest: map[int64]*pb.WatchResponse{}}
	go end.read()
	return end, nil
}

func (e *watchEnd) read() {
	for {
		answer, err := e.client.Recv()
		e.mutex.Lock()
		if err != nil {
			e.problem = err
		} else if err := e.add(answer); err != nil && e.problem == nil {
			e.problem = err
		}
		e.mutex.Unlock()
		select {
		case e.arrived <- struct{}{}:
		default:
		}
		if err != nil {
			return
		}
	}
}

// add checks what etcd promises for each message: revisions rise, and only a fragment ends within a revision.
func (e *watchEnd) add(answer *pb.WatchResponse) error {
	revision := answer.GetHeader().GetRevision()
	switch {
	case answer.Created || answer.Canceled:
		e.controls = append(e.controls, answer)
	case len(answer.Events) > 0:
		e.events[answer.WatchId] = append(e.events[answer.WatchId], answer.Events...)
		first, last := answer.Events[0].Kv.ModRevision, answer.Events[len(answer.Events)-1].Kv.ModRevision
		before := e.newest[answer.WatchId]
		e.newest[answer.WatchId] = answer
		if revision < last {
			return fmt.Errorf("the header is older than the events: %s", text(answer))
		}
		if before != nil && !before.Fragment && first <= before.Events[len(before.Events)-1].Kv.ModRevision {
			return fmt.Errorf("a revision is repeated or split:\n%s\n%s", text(before), text(answer))
		}
	case answer.WatchId == -1:
		e.progress = max(e.progress, revision)
	}
	return nil
}

// until waits for a message after which happened returns true.
func (e *watchEnd) until(happened func() bool, limit time.Duration) error {
	deadline := time.After(limit)
	for {
		e.mutex.Lock()
		isDone, problem := happened(), e.problem
		e.mutex.Unlock()
		if problem != nil || isDone {
			return problem
		}
		select {
		case <-e.arrived:
		case <-deadline:
			return context.DeadlineExceeded
		}
	}
}

// send returns the reason if the server has ended the stream.
func (e *watchEnd) send(request *pb.WatchRequest) error {
	err := e.client.Send(request)
	if err == io.EOF {
		return e.until(func() bool { return false }, patience)
	}
	return err
}

func (e *watchEnd) nextControl() (*pb.WatchResponse, error) {
	if err := e.until(func() bool { return len(e.controls) > 0 }, patience); err != nil {
		return nil, err
	}
	e.mutex.Lock()
	defer e.mutex.Unlock()
	first := e.controls[0]
	e.controls = e.controls[1:]
	return first, nil
}

// askForProgress returns when the server has sent all events up to a revision.
func (e *watchEnd) askForProgress(revision int64) error {
	request := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}
	for deadline := time.Now().Add(patience); ; {
		if err := e.send(request); err != nil {
			return err
		}
		err := e.until(func() bool { return e.progress >= revision }, progressPatience)
		if err != context.DeadlineExceeded || time.Now().After(deadline) {
			return err
		}
	}
}

func (e *watchEnd) takeEvents(id int64) []*mvccpb.Event {
	e.mutex.Lock()
	defer e.mutex.Unlock()
	taken := e.events[id]
	delete(e.events, id)
	return taken
}

var endNames = [2]string{"etcd", "the tested server"}

func (s *session) openStream() *watchStream {
	stream := &watchStream{nextID: firstWatchID}
	at := s.random.Intn(len(s.etcd))
	for number, server := range []member{s.etcd[at], s.tested[at]} {
		end, err := openWatchEnd(server.connection)
		if err != nil {
			s.fail("%s opens no watch stream: %v", endNames[number], err)
		}
		stream.ends[number] = end
	}
	return stream
}

func (w *watchStream) close() {
	for _, end := range w.ends {
		end.close()
	}
}

// control sends a request, and compares the first answer that is about a creation or an end.
func (s *session) control(stream *watchStream, request, translated *pb.WatchRequest) [2]*pb.WatchResponse {
	s.remember("Watch", request)
	for number, one := range []*pb.WatchRequest{request, translated} {
		if err := stream.ends[number].send(one); err != nil {
			s.fail("%s takes no watch request: %v", endNames[number], err)
		}
	}
	return s.compareControls(stream)
}

func (s *session) compareControls(stream *watchStream) [2]*pb.WatchResponse {
	answers := [2]*pb.WatchResponse{}
	for number, end := range stream.ends {
		answer, err := end.nextControl()
		if err != nil {
			s.fail("%s does not answer a watch request: %v", endNames[number], err)
		}
		answers[number] = answer
	}
	etcd, tested := answers[0], proto.Clone(answers[1]).(*pb.WatchResponse)
	if etcd.WatchId >= 0 && etcd.WatchId < firstWatchID && tested.WatchId >= 0 {
		tested.WatchId = etcd.WatchId // an id that the server chose
	}
	s.expectEqual(etcd, tested)
	return answers
}

func (s *session) createWatch(stream *watchStream, request *pb.WatchCreateRequest) {
	s.catchUpStream()
	wrap := func(one *pb.WatchCreateRequest) *pb.WatchRequest {
		return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: one}}
	}
	answers := s.control(stream, wrap(request), wrap(s.forTested(request).(*pb.WatchCreateRequest)))
	if !answers[0].Canceled {
		ids := [2]int64{answers[0].WatchId, answers[1].WatchId}
		stream.watches = append(stream.watches, &watch{request, ids})
	}
}

// catchUpStream is for creations and ends of watches. As in etcd, their answers have the newest revision of the member,
// where a watch without a start begins.
func (s *session) catchUpStream() {
	for _, server := range s.tested {
		s.catchUp(server)
	}
}

// createCompacted creates a watch whose start is compacted, on a stream of its own: etcd answers no request for progress
// on a stream with such a watch.
func (s *session) createCompacted(request *pb.WatchCreateRequest) {
	stream := s.openStream()
	defer stream.close()
	s.createWatch(stream, request)
	s.compareControls(stream)
}

func (s *session) cancelWatch(stream *watchStream, at int) {
	one := stream.watches[at]
	stream.watches = append(stream.watches[:at:at], stream.watches[at+1:]...)
	wrap := func(id int64) *pb.WatchRequest {
		return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{
			CancelRequest: &pb.WatchCancelRequest{WatchId: id}}}
	}
	s.catchUpStream()
	s.control(stream, wrap(one.ids[0]), wrap(one.ids[1]))
	etcd, tested := stream.ends[0].takeEvents(one.ids[0]), stream.ends[1].takeEvents(one.ids[1])
	both := min(len(etcd), len(tested)) // The end may overtake events, and etcd adds no earlier values after it.
	for at := range both {
		etcd[at].PrevKv, tested[at].PrevKv = nil, nil
	}
	s.compareEvents(one, etcd[:both], tested[:both])
}

func (s *session) isFuture(one *watch) bool {
	return one.request.StartRevision > s.revisions.last().etcd+1
}

// settle waits until all watches have got everything, and compares what they got.
func (s *session) settle() {
	etcd, tested := s.call("KV.Put", &pb.PutRequest{Key: []byte(s.prefix + marker)})
	for _, stream := range s.streams {
		for at := len(stream.watches) - 1; at >= 0; at-- {
			if s.isFuture(stream.watches[at]) {
				s.cancelWatch(stream, at) // etcd reports no progress before the start of a watch.
			}
		}
		if len(stream.watches) == 0 {
			continue
		}
		for number, revision := range []int64{etcd.revision(), tested.revision()} {
			if err := stream.ends[number].askForProgress(revision); err != nil {
				s.fail("%s does not report that all watches are at revision %d: %v", endNames[number], revision, err)
			}
		}
		for _, one := range stream.watches {
			s.compareEvents(one, stream.ends[0].takeEvents(one.ids[0]), stream.ends[1].takeEvents(one.ids[1]))
		}
	}
}

func (s *session) compareEvents(one *watch, etcd, tested []*mvccpb.Event) {
	for at := range min(len(etcd), len(tested)) {
		if !s.isAlone {
			s.revisions.learn(pair{etcd[at].Kv.ModRevision, tested[at].Kv.ModRevision})
		}
		if etcd[at].Kv.ModRevision <= s.revisions.compacted.etcd && (etcd[at].PrevKv == nil || tested[at].PrevKv == nil) {
			etcd[at].PrevKv, tested[at].PrevKv = nil, nil // One server may have read the event before the compaction.
		}
		if !proto.Equal(s.comparable(etcd[at], false), s.comparable(tested[at], true)) {
			s.fail("event %d of the watch %s\netcd:   %s\ntested: %s\nwith etcd's revisions: %s", at, text(one.request),
				text(etcd[at]), text(tested[at]), text(s.comparable(tested[at], true)))
		}
	}
	if len(etcd) != len(tested) {
		longer := etcd
		if len(tested) > len(etcd) {
			longer = tested
		}
		s.fail("the watch %s\ngot %d events from etcd and %d from the tested server; the first that only one sent: %s",
			text(one.request), len(etcd), len(tested), text(longer[min(len(etcd), len(tested))]))
	}
}
