// SPDX-License-Identifier: Apache-2.0
//
// Random requests over few keys, so that they meet. Some of them are invalid.

package main

import (
	"bytes"

	"google.golang.org/protobuf/proto"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const (
	marker        = "m"       // the key that settle writes
	farFuture     = 1_000_000 // revisions after the newest
	txnOpsMax     = 128
	txnDepthMax   = 3
	bigValueBytes = 700_000
	leaseSeconds  = 100_000 // no lease ends by itself, except in expire
)

// With the marker, no more than 12 keys exist: etcd sorts longer answers with an unstable algorithm.
var keyEnds = []string{"\x00", "a", "a\x00", "aa", "ab", "b", "b\xff", "ba", "c", "\xff", "\xff\xff"}

func (s *session) isRare(oneOf int) bool { return s.random.Intn(oneOf) == 0 }

func pick[T any](s *session, choices ...T) T { return choices[s.random.Intn(len(choices))] }

func (s *session) key() []byte {
	if s.isRare(100) {
		return nil
	}
	return []byte(s.prefix + pick(s, keyEnds...))
}

// endOf returns the end of the range of all keys with this prefix.
func endOf(prefix []byte) []byte {
	end := bytes.TrimRight(bytes.Clone(prefix), "\xff")
	if len(end) == 0 {
		return []byte{0}
	}
	end[len(end)-1]++
	return end
}

// interval returns a single key, or a range within the part of this session.
func (s *session) interval() (key, end []byte) {
	key = s.key()
	switch s.random.Intn(8) {
	case 0:
		return key, endOf(append([]byte(s.prefix), key[min(len(key), len(s.prefix)):]...))
	case 1:
		return key, s.key() // may be empty
	case 2:
		return key, endOf([]byte(s.prefix)) // "\x00" without a prefix: all keys from this one on
	case 3:
		return []byte(s.prefix + "\x00"), endOf([]byte(s.prefix))
	}
	return key, nil
}

func (s *session) value() []byte {
	switch {
	case s.isRare(300):
		return bytes.Repeat([]byte("v"), bigValueBytes)
	case s.isRare(4):
		random := make([]byte, s.random.Intn(20))
		s.random.Read(random)
		return random
	}
	return []byte(pick(s, "", "x", "y", "z"))
}

// revision returns a known one, most often a recent one, or one that no change has.
func (s *session) revision() int64 {
	known := s.revisions.known
	switch {
	case s.isRare(20):
		return s.revisions.last().etcd + farFuture
	case s.isRare(20):
		return -int64(s.random.Intn(3))
	case s.isRare(20) && s.isAlone:
		return s.revisions.last().etcd + 1
	case s.isRare(3):
		return known[s.random.Intn(len(known))].etcd
	}
	return known[len(known)-1-s.random.Intn(min(len(known), 10))].etcd
}

func (s *session) sometimesRevision(oneOf int) int64 {
	if s.isRare(oneOf) {
		return s.revision()
	}
	return 0
}

// lease returns the id of a lease, which may have ended, or of none.
func (s *session) lease() int64 {
	if s.isRare(20) || len(s.leasesKnown) == 0 {
		return 999
	}
	return pick(s, s.leasesKnown...)
}

func (s *session) sometimesLease() int64 {
	if s.isRare(4) {
		return s.lease()
	}
	return 0
}

func (s *session) rangeRequest() *pb.RangeRequest {
	request := &pb.RangeRequest{Revision: s.sometimesRevision(4), Serializable: s.isRare(8),
		KeysOnly: s.isRare(8), CountOnly: s.isRare(8)}
	request.Key, request.RangeEnd = s.interval()
	if s.isRare(3) {
		request.Limit = int64(s.random.Intn(6) - 1)
	}
	if s.isRare(3) {
		request.SortOrder = pb.RangeRequest_SortOrder(s.random.Intn(3))
		request.SortTarget = pb.RangeRequest_SortTarget(s.random.Intn(5))
	}
	if s.isRare(100) {
		request.SortOrder = 7
	} else if s.isRare(100) {
		request.SortTarget = 7
	}
	if s.isRare(6) {
		request.MinModRevision, request.MaxModRevision = s.sometimesRevision(2), s.sometimesRevision(2)
		request.MinCreateRevision, request.MaxCreateRevision = s.sometimesRevision(2), s.sometimesRevision(2)
	}
	return request
}

func (s *session) putRequest() *pb.PutRequest {
	request := &pb.PutRequest{Key: s.key(), Value: s.value(), Lease: s.sometimesLease(), PrevKv: s.isRare(2)}
	if s.isRare(8) {
		request.IgnoreValue = true
		if !s.isRare(10) {
			request.Value = nil
		}
	}
	if s.isRare(8) {
		request.IgnoreLease = true
		if !s.isRare(10) {
			request.Lease = 0
		}
	}
	return request
}

func (s *session) deleteRequest() *pb.DeleteRangeRequest {
	request := &pb.DeleteRangeRequest{PrevKv: s.isRare(2)}
	request.Key, request.RangeEnd = s.interval()
	return request
}

func (s *session) comparison() *pb.Compare {
	compared := &pb.Compare{Result: pb.Compare_CompareResult(s.random.Intn(4)), Key: s.key()}
	if s.isRare(4) {
		compared.Key, compared.RangeEnd = s.interval()
	}
	switch s.random.Intn(5) {
	case 0:
		compared.Target, compared.TargetUnion = pb.Compare_VERSION, &pb.Compare_Version{Version: int64(s.random.Intn(5) - 1)}
	case 1:
		compared.Target, compared.TargetUnion = pb.Compare_CREATE, &pb.Compare_CreateRevision{CreateRevision: s.sometimesRevision(2)}
	case 2:
		compared.Target, compared.TargetUnion = pb.Compare_MOD, &pb.Compare_ModRevision{ModRevision: s.sometimesRevision(2)}
	case 3:
		compared.Target, compared.TargetUnion = pb.Compare_VALUE, &pb.Compare_Value{Value: s.value()}
	case 4:
		// The order of ids that the servers chose may differ.
		compared.Target, compared.TargetUnion = pb.Compare_LEASE, &pb.Compare_Lease{Lease: s.sometimesLease()}
		if compared.GetLease() != 0 {
			compared.Result = pick(s, pb.Compare_EQUAL, pb.Compare_NOT_EQUAL)
		}
	}
	if s.isRare(50) {
		compared.TargetUnion = nil
	} else if s.isRare(100) {
		compared.Target = 7
	}
	return compared
}

// operation returns a part of a txn. etcd 3.7 crashes if a put keeps the value or lease of a key that the same txn has
// deleted, so a txn has either deletions or such puts.
func (s *session) operation(depth int, canDelete bool) *pb.RequestOp {
	switch choice := s.random.Intn(20); {
	case choice == 0 && s.isRare(4):
		return &pb.RequestOp{}
	case choice < 8:
		put := s.putRequest()
		put.IgnoreValue, put.IgnoreLease = put.IgnoreValue && !canDelete, put.IgnoreLease && !canDelete
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}}
	case choice < 11 && canDelete:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: s.deleteRequest()}}
	case choice < 17 || depth == txnDepthMax:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: s.rangeRequest()}}
	}
	return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: s.txnRequest(depth+1, canDelete)}}
}

func (s *session) txnRequest(depth int, canDelete bool) *pb.TxnRequest {
	request := &pb.TxnRequest{}
	for range s.random.Intn(3) {
		request.Compare = append(request.Compare, s.comparison())
	}
	for range s.random.Intn(4) {
		request.Success = append(request.Success, s.operation(depth, canDelete))
	}
	for range s.random.Intn(4) {
		request.Failure = append(request.Failure, s.operation(depth, canDelete))
	}
	if s.isRare(200) {
		for range txnOpsMax + s.random.Intn(2) {
			request.Success = append(request.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestRange{
				RequestRange: &pb.RangeRequest{Key: []byte(s.prefix + "a")}}})
		}
	}
	return request
}

func (s *session) grantRequest() *pb.LeaseGrantRequest {
	request := &pb.LeaseGrantRequest{TTL: leaseSeconds + int64(s.random.Intn(100))}
	if !s.isRare(4) {
		request.ID = s.leaseBase() + int64(s.random.Intn(6))
	}
	if s.isRare(30) {
		request.TTL = 1 << 60
	}
	return request
}

// leaseBase is the first id that this session chooses.
func (s *session) leaseBase() int64 {
	if s.isAlone {
		return 1
	}
	return 100 * int64(s.prefix[0])
}

func (s *session) watchRequest(stream *watchStream) *pb.WatchCreateRequest {
	request := &pb.WatchCreateRequest{StartRevision: s.sometimesRevision(2), PrevKv: s.isRare(2), Fragment: s.isRare(3),
		ProgressNotify: s.isRare(3)}
	request.Key, request.RangeEnd = s.interval()
	if len(request.Key) == 0 && !s.isAlone {
		request.Key = []byte(s.prefix) // Without a key, a watch begins at the first of all keys.
	}
	for range s.random.Intn(4) / 2 {
		request.Filters = append(request.Filters, pb.WatchCreateRequest_FilterType(s.random.Intn(3)))
	}
	if s.isRare(3) {
		request.WatchId = stream.nextID
		stream.nextID++
	} else if s.isRare(5) && len(stream.watches) > 0 {
		if used := pick(s, stream.watches...).request.WatchId; used != 0 {
			request.WatchId = used
		}
	}
	return request
}

// request returns a method and a request, for everything but watches and compactions.
func (s *session) request() (string, proto.Message) {
	switch choice := s.random.Intn(100); {
	case choice < 35:
		return "KV.Put", s.putRequest()
	case choice < 60:
		return "KV.Range", s.rangeRequest()
	case choice < 68:
		return "KV.DeleteRange", s.deleteRequest()
	case choice < 88:
		return "KV.Txn", s.txnRequest(0, s.isRare(2))
	case choice < 92:
		return "Lease.LeaseGrant", s.grantRequest()
	case choice < 94:
		return "Lease.LeaseRevoke", &pb.LeaseRevokeRequest{ID: s.lease()}
	case choice < 96:
		return "Lease.LeaseKeepAlive", &pb.LeaseKeepAliveRequest{ID: s.lease()}
	case choice < 98 || !s.isAlone:
		return "Lease.LeaseTimeToLive", &pb.LeaseTimeToLiveRequest{ID: s.lease(), Keys: s.isRare(2)}
	}
	switch s.random.Intn(14) {
	case 0:
		return "Cluster.MemberList", &pb.MemberListRequest{Linearizable: s.isRare(2)}
	case 1:
		return "Maintenance.Status", &pb.StatusRequest{}
	case 2:
		return "Maintenance.Alarm", &pb.AlarmRequest{}
	case 3:
		return "Maintenance.Defragment", &pb.DefragmentRequest{}
	case 4, 5:
		return "Maintenance.HashKV", &pb.HashKVRequest{Revision: s.sometimesRevision(2)}
	case 6:
		return "Auth.UserList", &pb.AuthUserListRequest{}
	case 7:
		return "Auth.RoleList", &pb.AuthRoleListRequest{}
	case 8:
		return "Auth.UserGet", &pb.AuthUserGetRequest{Name: "root"}
	case 9:
		return "Auth.RoleGet", &pb.AuthRoleGetRequest{Role: "root"}
	case 10:
		return "Auth.UserDelete", &pb.AuthUserDeleteRequest{Name: "root"}
	case 11:
		return "Auth.RoleDelete", &pb.AuthRoleDeleteRequest{Role: "root"}
	}
	return "Lease.LeaseLeases", &pb.LeaseLeasesRequest{}
}
