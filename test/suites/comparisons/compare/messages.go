// SPDX-License-Identifier: Apache-2.0
//
// Translates requests for the tested server, and brings answers into a form in which equal answers are equal messages.
// Fields without a rule here are compared as they are.

package main

import (
	"bytes"
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

type rule int

const (
	exactRevision  rule = iota
	newestRevision      // newer changes are left out
	oldestRevision      // older changes are left out
	headerRevision
	leaseID
	presence // only whether it is there
	timeLeft // only whether it is negative, which stands for an ended lease
	ignored
)

var rules = map[protoreflect.FullName]rule{
	"etcdserverpb.RangeRequest.revision":             newestRevision,
	"etcdserverpb.RangeRequest.max_mod_revision":     newestRevision,
	"etcdserverpb.RangeRequest.max_create_revision":  newestRevision,
	"etcdserverpb.RangeRequest.min_mod_revision":     oldestRevision,
	"etcdserverpb.RangeRequest.min_create_revision":  oldestRevision,
	"etcdserverpb.WatchCreateRequest.start_revision": oldestRevision,
	"etcdserverpb.Compare.create_revision":           exactRevision,
	"etcdserverpb.Compare.mod_revision":              exactRevision,
	"etcdserverpb.CompactionRequest.revision":        exactRevision,
	"etcdserverpb.HashKVRequest.revision":            exactRevision,
	"etcdserverpb.Compare.lease":                     leaseID,
	"etcdserverpb.PutRequest.lease":                  leaseID,
	"etcdserverpb.LeaseGrantRequest.ID":              leaseID,
	"etcdserverpb.LeaseRevokeRequest.ID":             leaseID,
	"etcdserverpb.LeaseKeepAliveRequest.ID":          leaseID,
	"etcdserverpb.LeaseTimeToLiveRequest.ID":         leaseID,

	"etcdserverpb.ResponseHeader.cluster_id":       presence,
	"etcdserverpb.ResponseHeader.member_id":        presence,
	"etcdserverpb.ResponseHeader.raft_term":        presence,
	"etcdserverpb.ResponseHeader.revision":         headerRevision,
	"mvccpb.KeyValue.create_revision":              exactRevision,
	"mvccpb.KeyValue.mod_revision":                 exactRevision,
	"mvccpb.KeyValue.lease":                        leaseID,
	"etcdserverpb.WatchResponse.compact_revision":  exactRevision,
	"etcdserverpb.LeaseGrantResponse.ID":           leaseID,
	"etcdserverpb.LeaseKeepAliveResponse.ID":       leaseID,
	"etcdserverpb.LeaseTimeToLiveResponse.ID":      leaseID,
	"etcdserverpb.LeaseTimeToLiveResponse.TTL":     timeLeft,
	"etcdserverpb.LeaseStatus.ID":                  leaseID,
	"etcdserverpb.HashKVResponse.hash":             ignored,
	"etcdserverpb.HashKVResponse.compact_revision": presence, // of an earlier compaction, if etcd has stored the hash
	"etcdserverpb.HashKVResponse.hash_revision":    exactRevision,
	"etcdserverpb.StatusResponse.version":          presence,
	"etcdserverpb.StatusResponse.leader":           presence,
	"etcdserverpb.StatusResponse.raftIndex":        presence,
	"etcdserverpb.StatusResponse.raftTerm":         presence,
	"etcdserverpb.StatusResponse.raftAppliedIndex": presence,
	"etcdserverpb.StatusResponse.dbSize":           ignored,
	"etcdserverpb.StatusResponse.dbSizeInUse":      ignored,
	"etcdserverpb.StatusResponse.dbSizeQuota":      ignored,
	"etcdserverpb.StatusResponse.storageVersion":   ignored,
	"etcdserverpb.StatusResponse.downgradeInfo":    ignored,
	"etcdserverpb.Member.ID":                       presence,
	"etcdserverpb.Member.name":                     presence,
	"etcdserverpb.Member.peerURLs":                 ignored,
	"etcdserverpb.Member.clientURLs":               ignored,
}

// rewrite calls replace for each field of the message, and of those inside it, that has a rule.
func rewrite(message protoreflect.Message, replace func(rule, protoreflect.Value) protoreflect.Value) {
	message.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		wanted, hasRule := rules[field.FullName()]
		switch {
		case hasRule && wanted == ignored:
			message.Clear(field)
		case hasRule:
			message.Set(field, replace(wanted, value))
		case field.IsList() && field.Message() != nil:
			for at := range value.List().Len() {
				rewrite(value.List().Get(at).Message(), replace)
			}
		case field.Message() != nil:
			rewrite(value.Message(), replace)
		}
		return true
	})
}

// forTested returns the request that means the same to the tested server.
func (s *session) forTested(request proto.Message) proto.Message {
	translated := proto.Clone(request)
	rewrite(translated.ProtoReflect(), func(wanted rule, value protoreflect.Value) protoreflect.Value {
		number := value.Int()
		partner, isKnown := s.leases[number]
		switch {
		case wanted == leaseID && isKnown:
			number = partner
		case wanted == leaseID || s.isExact:
		case wanted == newestRevision && s.isAlone:
			number = s.revisions.newest(number, s.random)
		case wanted == oldestRevision && s.isAlone:
			number = s.revisions.oldest(number, s.random)
		default:
			number = s.revisions.exact(number)
		}
		return protoreflect.ValueOfInt64(number)
	})
	return translated
}

// comparable returns a copy of an answer with etcd's revisions and lease ids, and without what may differ.
func (s *session) comparable(answer proto.Message, isTested bool) proto.Message {
	translated := proto.Clone(answer)
	rewrite(translated.ProtoReflect(), func(wanted rule, value protoreflect.Value) protoreflect.Value {
		switch wanted {
		case presence:
			return present(value)
		case timeLeft:
			return protoreflect.ValueOfInt64(min(value.Int(), 0))
		case headerRevision:
			if !s.isAlone {
				etcd, tested := s.revisions.floors(pair{value.Int(), value.Int()})
				return protoreflect.ValueOfInt64(map[bool]int64{false: etcd, true: tested}[isTested])
			}
		case leaseID:
			return protoreflect.ValueOfInt64(s.leaseOfEtcd(value.Int(), isTested))
		}
		if isTested && !s.isExact && value.Int() > 0 {
			return protoreflect.ValueOfInt64(s.revisions.translate(value.Int()))
		}
		return value
	})
	sortSets(translated)
	return translated
}

func present(value protoreflect.Value) protoreflect.Value {
	switch value.Interface().(type) {
	case string:
		return protoreflect.ValueOfString("present")
	case int64:
		return protoreflect.ValueOfInt64(1)
	}
	return protoreflect.ValueOfUint64(1)
}

func (s *session) leaseOfEtcd(id int64, isTested bool) int64 {
	if isTested {
		for etcd, tested := range s.leases {
			if tested == id {
				return etcd
			}
		}
	}
	return id
}

// sortSets orders what etcd answers in no order, and reduces the members, whose number may differ, to the first.
func sortSets(answer proto.Message) {
	switch answer := answer.(type) {
	case *pb.LeaseTimeToLiveResponse:
		slices.SortFunc(answer.Keys, bytes.Compare)
	case *pb.LeaseLeasesResponse:
		slices.SortFunc(answer.Leases, func(a, b *pb.LeaseStatus) int { return cmp.Compare(a.ID, b.ID) })
	case *pb.MemberListResponse:
		answer.Members = answer.Members[:min(len(answer.Members), 1)]
	}
}

// forgetLeases removes the leases from answers with keys only: etcd 3.6 has them there, and 3.7 has not.
func forgetLeases(request *pb.RangeRequest, answer *pb.RangeResponse) {
	if request.GetKeysOnly() {
		for _, item := range answer.GetKvs() {
			item.Lease = 0
		}
	}
}

func forgetLeasesOfTxn(request *pb.TxnRequest, answer *pb.TxnResponse) {
	operations := request.GetFailure()
	if answer.GetSucceeded() {
		operations = request.GetSuccess()
	}
	for at, one := range operations {
		if at < len(answer.GetResponses()) {
			forgetLeases(one.GetRequestRange(), answer.Responses[at].GetResponseRange())
			forgetLeasesOfTxn(one.GetRequestTxn(), answer.Responses[at].GetResponseTxn())
		}
	}
}

// hasChanged tells whether a request has changed a key, from its answer.
func hasChanged(answer proto.Message) bool {
	switch answer := answer.(type) {
	case *pb.PutResponse:
		return true
	case *pb.DeleteRangeResponse:
		return answer.GetDeleted() > 0
	case *pb.TxnResponse:
		return slices.ContainsFunc(answer.GetResponses(), func(one *pb.ResponseOp) bool {
			return one.GetResponsePut() != nil || hasChanged(one.GetResponseDeleteRange()) ||
				hasChanged(one.GetResponseTxn())
		})
	}
	return false
}
