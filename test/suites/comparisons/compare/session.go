// SPDX-License-Identifier: Apache-2.0
//
// A session sends each request to etcd and to the tested server, and compares the answers. It has its own part of the
// keys. Other sessions may write at the same time (isAlone is false): then only the order of its own changes is known.

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const (
	patience  = 30 * time.Second // for each answer
	recentMax = 20               // requests that a difference prints
	textMax   = 2000             // characters of each message that a difference prints
)

type session struct {
	random      *rand.Rand
	prefix      string // of its keys
	isAlone     bool
	isExact     bool // whether revisions are compared as numbers, without a translation
	etcd        []member
	tested      []member
	revisions   revisions
	revoked     int64           // the tested server's revision after the last revocation, which may have no partner
	leases      map[int64]int64 // ids that the servers chose: etcd's, and that of the tested server
	leasesKnown []int64
	streams     []*watchStream
	recent      []string
}

// difference ends a session by a panic, which attempt catches.
type difference struct{ text string }

func (d difference) Error() string { return d.text }

func attempt(work func()) (found error) {
	defer func() {
		if thrown := recover(); thrown != nil {
			isDifference := false
			if found, isDifference = thrown.(difference); !isDifference {
				panic(thrown)
			}
		}
	}()
	work()
	return nil
}

func (s *session) fail(format string, values ...any) {
	panic(difference{fmt.Sprintf("the last requests, newest last:\n%s\n\n%s", strings.Join(s.recent, "\n"),
		fmt.Sprintf(format, values...))})
}

func (s *session) remember(what string, message proto.Message) {
	s.recent = append(s.recent, "  "+what+" "+text(message))
	s.recent = s.recent[max(0, len(s.recent)-recentMax):]
}

var bigValues = regexp.MustCompile("v{20,}")

func text(message proto.Message) string {
	line := bigValues.ReplaceAllString(prototext.MarshalOptions{}.Format(message), "vvv...")
	if len(line) > textMax {
		return line[:textMax] + "..."
	}
	return line
}

type result struct {
	answer proto.Message
	err    error
}

func (r result) String() string {
	if r.err != nil {
		return fmt.Sprintf("%s: %s", status.Code(r.err), status.Convert(r.err).Message())
	}
	return text(r.answer)
}

func (r result) revision() int64 {
	return r.answer.(interface{ GetHeader() *pb.ResponseHeader }).GetHeader().GetRevision()
}

type format int

const (
	binary format = iota // gRPC
	jsonWithProtoNames
	jsonWithCamelCase
)

// ask calls a method such as KV.Range.
func ask(server member, method string, request proto.Message, how format) result {
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName("etcdserverpb." + method))
	if err != nil {
		panic(err)
	}
	described := found.(protoreflect.MethodDescriptor)
	kind, err := protoregistry.GlobalTypes.FindMessageByName(described.Output().FullName())
	if err != nil {
		panic(err)
	}
	answer := kind.New().Interface()
	if how != binary {
		return result{answer, askInJSON(server.address, described, request, answer, how == jsonWithProtoNames)}
	}
	scope, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	path := "/etcdserverpb." + strings.Replace(method, ".", "/", 1)
	if part, isStream := answer.(*pb.RangeStreamResponse); isStream {
		return askForParts(scope, server, path, request, part)
	}
	if !described.IsStreamingClient() {
		return result{answer, server.connection.Invoke(scope, path, request, answer)}
	}
	stream, err := server.connection.NewStream(scope, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, path)
	if err == nil {
		err = stream.SendMsg(request)
	}
	if err == nil {
		err = stream.RecvMsg(answer)
	}
	return result{answer, err}
}

// askForParts returns the parts of a list as one answer.
func askForParts(scope context.Context, server member, path string, request proto.Message,
	part *pb.RangeStreamResponse) result {
	all := &pb.RangeResponse{}
	stream, err := server.connection.NewStream(scope, &grpc.StreamDesc{ServerStreams: true}, path)
	if err == nil {
		err = stream.SendMsg(request)
	}
	if err == nil {
		err = stream.CloseSend()
	}
	for err == nil {
		if err = stream.RecvMsg(part); err == nil {
			proto.Merge(all, part.RangeResponse)
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return result{all, err}
}

// call sends the request to both servers and fails if the answers differ. It returns etcd's answer, and that of the
// tested server.
func (s *session) call(method string, request proto.Message) (result, result) {
	at := s.random.Intn(len(s.etcd))
	if isStaleAllowed(request) {
		s.catchUp(s.tested[at])
	}
	switch request.(type) {
	case *pb.AlarmRequest, *pb.LeaseLeasesRequest: // Their changes have no revision, so only a linearizable read waits.
		ask(s.tested[at], "KV.Range", &pb.RangeRequest{Key: []byte{0}, CountOnly: true}, binary)
	}
	translated := s.forTested(request)
	how := binary
	if s.isRare(5) {
		how = pick(s, jsonWithProtoNames, jsonWithCamelCase)
	} else if list, isRange := request.(*pb.RangeRequest); isRange && hasPlainOrder(list) && s.isRare(3) {
		method = "KV.RangeStream"
	}
	s.remember(method, request)
	answered := make(chan result)
	go func() { answered <- ask(s.tested[at], method, translated, how) }()
	etcd := ask(s.etcd[at], method, request, how)
	tested := <-answered
	if hash, isHash := request.(*pb.HashKVRequest); isHash && etcd.err == nil && tested.err != nil {
		// etcd has stored the hashes of its last compactions, so it names them although their revisions are compacted.
		etcd = ask(s.etcd[at], "KV.Range", &pb.RangeRequest{Key: []byte{0}, Revision: hash.Revision}, binary)
	}
	s.compare(request, etcd, tested)
	return etcd, tested
}

func (s *session) compare(request proto.Message, etcd, tested result) {
	if etcd.err != nil || tested.err != nil {
		if status.Code(etcd.err) != status.Code(tested.err) ||
			status.Convert(etcd.err).Message() != status.Convert(tested.err).Message() {
			s.fail("etcd:   %s\ntested: %s", etcd, tested)
		}
		return
	}
	for _, one := range []result{etcd, tested} {
		switch request := request.(type) {
		case *pb.RangeRequest:
			forgetLeases(request, one.answer.(*pb.RangeResponse))
		case *pb.TxnRequest:
			forgetLeasesOfTxn(request, one.answer.(*pb.TxnResponse))
		}
	}
	if grant, isGrant := etcd.answer.(*pb.LeaseGrantResponse); isGrant {
		s.leasesKnown = append(s.leasesKnown, grant.ID)
		if request.(*pb.LeaseGrantRequest).ID == 0 {
			s.leases[grant.ID] = tested.answer.(*pb.LeaseGrantResponse).ID
		}
	}
	if _, isRevoke := request.(*pb.LeaseRevokeRequest); isRevoke {
		s.revoked = tested.revision()
	}
	if etcd.revision() > 0 && (s.isAlone || hasChanged(etcd.answer)) {
		s.revisions.learn(pair{etcd.revision(), tested.revision()})
	}
	s.expectEqual(etcd.answer, tested.answer)
}

func (s *session) expectEqual(etcd, tested proto.Message) {
	wanted, found := s.comparable(etcd, false), s.comparable(tested, true)
	if !proto.Equal(wanted, found) {
		s.fail("etcd:   %s\ntested: %s\nwith etcd's revisions and lease ids, where a negative revision has no partner:\n"+
			"etcd:   %s\ntested: %s", text(etcd), text(tested), text(wanted), text(found))
	}
}

// hasPlainOrder is false for what makes etcd 3.7 leave out keys in a stream.
func hasPlainOrder(request *pb.RangeRequest) bool {
	return request.SortOrder != pb.RangeRequest_NONE || request.SortTarget == pb.RangeRequest_KEY
}

// isStaleAllowed tells whether the member may answer from its own data, which may be old.
func isStaleAllowed(request proto.Message) bool {
	switch request := request.(type) {
	case *pb.RangeRequest:
		return request.Serializable
	case *pb.TxnRequest:
		isStale := func(one *pb.RequestOp) bool { return one.GetRequestRange().GetSerializable() }
		return slices.ContainsFunc(request.Success, isStale) || slices.ContainsFunc(request.Failure, isStale)
	case *pb.HashRequest, *pb.HashKVRequest, *pb.StatusRequest, *pb.AlarmRequest, *pb.LeaseLeasesRequest:
		return true
	}
	return false
}

// catchUp waits until a member has applied all changes that this session knows.
func (s *session) catchUp(server member) {
	deadline := time.Now().Add(patience)
	for {
		found := ask(server, "KV.Range", &pb.RangeRequest{Key: []byte{0}, CountOnly: true, Serializable: true}, binary)
		if found.err != nil {
			s.fail("a serializable read fails: %s", found)
		}
		if found.revision() >= max(s.revisions.last().tested, s.revoked) {
			return
		}
		if time.Now().After(deadline) {
			s.fail("a member stays at revision %d, and the newest is %d", found.revision(), s.revisions.last().tested)
		}
	}
}
