// SPDX-License-Identifier: Apache-2.0
//
// All wire formats, tested with their samples: an encoded value decodes to the same value, it has only one encoding,
// and truncated or changed bytes give a value or an error, never undefined behaviour.
#include "zraft/net/wire.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <set>

#include "test/net/join.h"
#include "test/net/samples.h"
#include "test/seeds.h"
#include "zraft/base/codec.h"
#include "zraft/net/wire_bulk.h"

namespace zraft::net {
namespace {

using test::Format;
using test::formats;
using test::hex;
using test::join;
using test::Sample;
using test::sample;

std::string name_of(const Format& format, const Sample& one) { return format.name + " " + one.name; }

// Formats that extend to the end of the frame: a shorter or longer one is still valid.
bool ends_anywhere(const Format& format, const Sample& one) { return name_of(format, one) == "bulk chunk"; }

// Up to these sizes, the samples are whole messages without their optional last fields.
bool ends_before_version_12(const Format& format, const Sample& one, std::size_t size) {
  const std::set<std::pair<std::string, std::size_t>> ends = {
      {"appended_with_applied", 49},  {"heartbeat_reply_with_promise", 51}, {"heartbeat_reply_with_promise", 60},
      {"pre_vote_of_incomplete", 42}, {"timeout_now_with_applied", 33},     {"vote_of_incomplete", 34}};
  if (one.name == "destroy_checked" || one.name == "destroy_last" || one.name == "save_current")
    return size + 1 == one.bytes.size();
  if (one.name == "change_lost") return size + 8 == one.bytes.size();
  if (one.name == "timeout_now_of_client") return size + 9 == one.bytes.size();
  if (one.name == "session_write_of_member") return size + 5 == one.bytes.size();
  return format.name == "peer_frame" && ends.contains({one.name, size});
}

TEST(Wire, EverySampleIsDecodedAndEncodedUnchanged) {
  for (const Format& format : formats()) {
    for (const Sample& one : format.samples) {
      const auto again = format.again(one.bytes);
      ASSERT_TRUE(again.has_value()) << name_of(format, one) << ": " << again.error().text;
      EXPECT_EQ(hex(*again), hex(one.bytes)) << name_of(format, one);
    }
  }
}

TEST(Wire, RejectsEveryTruncatedSample) {
  for (const Format& format : formats()) {
    for (const Sample& one : format.samples) {
      if (name_of(format, one) == "frame three") continue;  // a stream may end between two frames
      if (ends_anywhere(format, one)) continue;
      for (std::size_t size = 1; size < one.bytes.size(); ++size) {
        if (ends_before_version_12(format, one, size)) continue;
        EXPECT_FALSE(format.again(BytesView(one.bytes).substr(0, size))) << name_of(format, one) << " cut at " << size;
      }
    }
  }
}

TEST(Wire, AWatchNamesItsGroupOnlyToHostsThatUnderstandIt) {
  for (const std::string client : {"", "alice"}) {
    const Request request{.body = Watch{.group = "kv", .after = raft::Index{7}, .client = client, .life = {9}}};
    for (const std::uint16_t version : {versions::v11, versions::v12}) {
      const auto decoded = decode_request(encode(request, version));
      ASSERT_TRUE(decoded.has_value());
      EXPECT_EQ(std::get<Watch>(decoded->body).client, client);
      EXPECT_EQ(std::get<Watch>(decoded->body).life.value, version == versions::v12 ? 9U : 0U);
    }
  }
}

TEST(Wire, RejectsAdditionalBytes) {
  for (const Format& format : formats()) {
    for (const Sample& one : format.samples) {
      if (ends_anywhere(format, one)) continue;
      EXPECT_FALSE(format.again(one.bytes + '\0')) << name_of(format, one);
    }
  }
}

TEST(Wire, AChangedByteGivesAnotherValidValueOrAnError) {
  for (const Format& format : formats()) {
    for (const Sample& one : format.samples) {
      for (std::size_t at = 0; at < one.bytes.size(); ++at) {
        for (const int flip : {1, 2, 4, 8, 16, 32, 64, 128, 255}) {
          Bytes bytes = one.bytes;
          bytes[at] = static_cast<char>(bytes[at] ^ flip);
          const auto again = format.again(bytes);
          if (!again) {
            ASSERT_FALSE(again.error().text.empty());
          } else {
            ASSERT_TRUE(*again == bytes) << name_of(format, one) << " changed at " << at;
          }
        }
      }
    }
  }
}

TEST(Wire, AChunkExtendsToTheEndOfTheFrameAndIsNeverEmpty) {
  const Bytes head = encode(SnapshotChunk{.file = 7, .chunk = 9, .data = {}});
  for (std::size_t size = 0; size <= head.size(); ++size) {
    EXPECT_FALSE(decode_bulk(BytesView(head).substr(0, size)).has_value()) << size;
  }
  const Bytes whole = head + "any bytes";
  const auto message = decode_bulk(whole);
  ASSERT_TRUE(message.has_value());
  const auto& chunk = std::get<SnapshotChunk>(*message);
  EXPECT_EQ(chunk.file, 7u);
  EXPECT_EQ(chunk.chunk, 9u);
  EXPECT_EQ(chunk.data, "any bytes");
}

TEST(Wire, ASnapshotOfferHasAManifestOrAnError) {
  EXPECT_FALSE(decode_bulk(encode(SnapshotOffered{.error = {}, .manifest = {}})).has_value());
  EXPECT_FALSE(decode_bulk(encode(SnapshotOffered{.error = {Code::busy, ""}, .manifest = "m"})).has_value());
  EXPECT_FALSE(decode_bulk(encode(SnapshotOffered{.error = {Code{200}, ""}, .manifest = {}})).has_value());
  const auto cut = decode_bulk(encode(SnapshotOffered{.error = {Code::io, Bytes(5000, 'x')}, .manifest = {}}));
  ASSERT_TRUE(cut.has_value());
  EXPECT_EQ(std::get<SnapshotOffered>(*cut).error.text.size(), 1024u);
}

TEST(Wire, AnErrorOfAPeerFrameNamesTheFailedCheck) {
  Bytes bytes = sample("peer_frame", "append_one");
  bytes.back() = static_cast<char>(bytes.back() ^ 1);
  const auto frame = decode_peer_frame(std::make_shared<const Bytes>(bytes));
  ASSERT_FALSE(frame.has_value());
  EXPECT_EQ(frame.error().text, "record 2^6: the checksum of the payload is wrong");
}

TEST(Wire, P57_RejectsARecordOfAnotherGroup) {
  Bytes bytes = sample("peer_frame", "append_one");
  bytes[0] = 'x';  // the frame's group now differs from the group in the record
  const auto frame = decode_peer_frame(std::make_shared<const Bytes>(bytes));
  ASSERT_FALSE(frame.has_value());
  EXPECT_EQ(frame.error().code, Code::corrupt);
}

TEST(Wire, RecordsAreSentAndReceivedWithoutACopy) {
  const auto group = raft::GroupId{9};
  const auto record = raft::Record::make(group, {raft::Term{1}, raft::Index{1}}, raft::EntryType::command, {}, "abc");
  PeerFrame frame{group, {}};
  frame.message.body = raft::Append{.entries = {record}};
  const Pieces pieces = encode(frame);
  ASSERT_EQ(pieces.size(), 2u);
  EXPECT_EQ(pieces[1].bytes.data(), record.bytes().data());
  EXPECT_EQ(pieces[1].owner, record.owner());

  const auto body = std::make_shared<const Bytes>(join(pieces));
  const auto decoded = decode_peer_frame(body);
  ASSERT_TRUE(decoded.has_value());
  const raft::Record& entry = std::get<raft::Append>(decoded->message.body).entries.at(0);
  EXPECT_GE(entry.bytes().data(), body->data());
  EXPECT_LT(entry.bytes().data(), body->data() + body->size());
  EXPECT_EQ(entry.owner().get(), body.get());
}

TEST(Wire, AllWatchersShareTheEncodedChanges) {
  const std::vector<node::Change> changes = {{"x", "put"}, {"y/z", ""}};
  const Piece shared = encode_changes(changes);
  WatchEvent event{.watch = 76, .is_last = true, .index = {8}, .changes = {}, .error = {}};
  const Pieces pieces = encode(event, shared);
  ASSERT_EQ(pieces.size(), 2u);
  EXPECT_EQ(pieces[1].bytes.data(), shared.bytes.data());
  EXPECT_EQ(pieces[1].owner, shared.owner);
  event.changes = changes;
  EXPECT_EQ(hex(join(pieces)), hex(encode(event)));
}

TEST(Wire, RejectsContradictoryEvents) {
  using What = WatchEvent::What;
  const auto decodes = [](WatchEvent event) { return decode_watch_event(encode(event)).has_value(); };
  const std::vector<node::Change> changes = {{"x", "put"}};
  EXPECT_FALSE(decodes({.what = What::changed, .changes = {}, .error = {}}));
  EXPECT_FALSE(decodes({.what = What::progress, .changes = changes, .error = {}}));
  EXPECT_FALSE(decodes({.what = What::progress, .is_last = true, .changes = {}, .error = {}}));
  EXPECT_FALSE(decodes({.what = What::leader_changed, .is_last = false, .changes = {}, .error = {}}));
  EXPECT_FALSE(decodes({.what = What::closed, .is_last = false, .changes = {}, .error = {Code::busy, ""}}));
  EXPECT_FALSE(decodes({.what = What{5}, .is_last = true, .changes = {}, .error = {}}));
  EXPECT_FALSE(decodes({.what = What::closed, .is_last = true, .changes = {}, .error = {Code{200}, ""}}));
  EXPECT_TRUE(decodes({.what = What::closed, .is_last = true, .changes = {}, .error = {Code::busy, ""}}));
}

TEST(Wire, AWatchHasAQueryOrAnIndexToResumeFrom) {
  const auto request = decode_request(sample("request", "watch_on"));
  ASSERT_TRUE(request.has_value());
  const Watch& on = std::get<Watch>(request->body);
  EXPECT_EQ(on.after, raft::Index{7});
  ASSERT_EQ(on.watchable.size(), 2u);
  EXPECT_TRUE(on.watchable[1].is_prefix);
  const auto fresh = decode_request(sample("request", "watch"));
  ASSERT_TRUE(fresh.has_value());
  EXPECT_EQ(std::get<Watch>(fresh->body).query, "get x");
  EXPECT_FALSE(std::get<Watch>(fresh->body).after.has_value());
}

// A host before version 5 knows no index: it must not answer with an older state, and its answers have none.
TEST(Wire, AsksAnEarlierHostForAReadThatSeesEverything) {
  const Request after{.id = 1, .body = Query{.group = "kv", .consistency = Consistency::after, .after = {9}}};
  const auto earlier = decode_request(encode(after, 4));
  ASSERT_TRUE(earlier.has_value());
  EXPECT_EQ(std::get<Query>(earlier->body).consistency, Consistency::follower);
  EXPECT_EQ(std::get<Query>(earlier->body).after, raft::Index{});
  const Reply reply{.id = 1, .body = Data{.data = "x", .index = {9}}};
  EXPECT_EQ(std::get<Data>(decode_reply(encode(reply, 4), 4)->body).index, raft::Index{});
  EXPECT_EQ(std::get<Data>(decode_reply(encode(reply))->body).index, raft::Index{9});
}

TEST(Wire, W48_RejectsImpossibleCountsAtOnce) {
  Bytes append = sample("peer_frame", "append_empty");
  std::fill(append.end() - 4, append.end(), '\xff');
  EXPECT_FALSE(decode_peer_frame(std::make_shared<const Bytes>(append)).has_value());
  Bytes status = sample("reply", "status_none");
  std::fill(status.end() - 4, status.end(), '\xff');
  EXPECT_FALSE(decode_reply(status).has_value());
  Bytes event = sample("watch_event", "progress");
  std::fill(event.end() - 4, event.end(), '\xff');
  EXPECT_FALSE(decode_watch_event(event).has_value());
}

TEST(Wire, LimitsTheWritesOfARequest) {
  for (const std::size_t count : {std::size_t{0}, SessionWrites::count_max, SessionWrites::count_max + 1}) {
    const Request request{.body = SessionWrites{.commands = {piece_of(Bytes(4 * count, 0)), count}}};
    EXPECT_EQ(decode_request(encode(request)).has_value(), count == SessionWrites::count_max) << count;
  }
  const Request named{.body = SessionWrites{.commands = {"x"}, .client = std::string(257, 'n')}};
  EXPECT_FALSE(decode_request(encode(named)).has_value());
}

TEST(Wire, MessagesInASharedFrameKeepNothingOfIt) {
  const auto all = formats();
  const auto& samples = std::ranges::find(all, "peer_frame", &Format::name)->samples;
  Bytes body;
  for (const Sample& one : samples) {
    const PeerFrame frame = decode_peer_frame(std::make_shared<const Bytes>(one.bytes)).value();
    append_message(body, frame, encoded_size(frame));
  }
  body += "x";
  std::vector<PeerFrame> frames;
  BytesView rest = body;
  while (frames.size() < samples.size()) frames.push_back(decode_message(take_message(rest)).value());
  EXPECT_EQ(decode_message(take_message(rest)).error().code, Code::corrupt);
  EXPECT_TRUE(rest.empty());
  std::ranges::fill(body, 'x');
  for (std::size_t at = 0; at < samples.size(); ++at) EXPECT_EQ(join(encode(frames[at])), samples[at].bytes);
}

TEST(Wire, NamesAnUnknownNumber) {
  Bytes request = sample("request", "propose");
  request[12] = 99;
  EXPECT_EQ(decode_request(request).error().text, "request: unknown type 99");
  Bytes reply = sample("reply", "nothing");
  reply[8] = 99;
  EXPECT_FALSE(decode_reply(reply).has_value());
  Bytes message = sample("peer_frame", "vote");
  message[32] = 0;
  EXPECT_EQ(decode_peer_frame(std::make_shared<const Bytes>(message)).error().text,
            "peer frame: unknown message type 0");
}

TEST(Wire, DecodesEachFieldInItsPlace) {
  const auto reply = decode_reply(sample("reply", "status"));
  ASSERT_TRUE(reply.has_value());
  EXPECT_EQ(reply->id, 77u);
  const PeerStatus& peer = std::get<Status>(reply->body).peers.at(0);
  EXPECT_EQ(peer.last.value, 12u);
  EXPECT_EQ(peer.durable.value, 11u);
  EXPECT_EQ(peer.commit.value, 10u);
  EXPECT_EQ(peer.applied.value, 9u);
  EXPECT_EQ(peer.log_bytes, 4096u);
  EXPECT_EQ(peer.membership.members.size(), 3u);
  EXPECT_TRUE(std::get<Status>(reply->body).peers.at(1).membership.members.empty());

  const auto request = decode_request(sample("request", "start_peer"));
  ASSERT_TRUE(request.has_value());
  EXPECT_EQ(request->timeout_ms, 1500u);
  EXPECT_EQ(std::get<StartPeer>(request->body).self, raft::NodeId{2});
  EXPECT_TRUE(std::get<StartPeer>(request->body).membership.is_joint());
}

TEST(Wire, AStatusForVersion4HasNoNewFields) {
  const Reply reply{
      .id = 77, .error = {}, .leader = {}, .body = std::get<Status>(decode_reply(sample("reply", "status"))->body)};
  const Bytes older = encode(reply, 4);
  EXPECT_FALSE(decode_reply(older).has_value());
  const auto read = decode_reply(older, 4);
  ASSERT_TRUE(read.has_value());
  const PeerStatus& peer = std::get<Status>(read->body).peers.at(0);
  EXPECT_EQ(peer.last.value, 12u);
  EXPECT_FALSE(peer.leader_changes.empty());
  EXPECT_EQ(peer.etcd_address, "");
}

TEST(Wire, BothSidesUseTheSmallerVersion) {
  const auto hello = [](std::uint16_t oldest, std::uint16_t newest) {
    return Hello{.version = newest, .version_oldest = oldest};
  };
  EXPECT_EQ(agree(hello(1, 1), hello(1, 1)), 1);
  EXPECT_EQ(agree(hello(1, 3), hello(2, 5)), 3);
  EXPECT_EQ(agree(hello(2, 5), hello(1, 3)), 3);
  const auto none = agree(hello(1, 1), hello(2, 3));
  ASSERT_FALSE(none.has_value());
  EXPECT_EQ(none.error().code, Code::unsupported);
  EXPECT_EQ(none.error().text,
            "no common wire version: this side supports 1 to 1, the other side 2 to 3; run compatible builds");
  EXPECT_FALSE(agree(hello(2, 3), hello(1, 1)).has_value());
}

TEST(Wire, RejectsAHelloWithInvalidVersionsOrName) {
  EXPECT_FALSE(decode_hello(encode(Hello{.version = 1, .version_oldest = 2})).has_value());
  EXPECT_FALSE(decode_hello(encode(Hello{.version = 1, .version_oldest = 0})).has_value());
  const auto cut = decode_hello(encode(Hello{.name = std::string(1000, 'n')}));
  ASSERT_TRUE(cut.has_value());
  EXPECT_EQ(cut->name.size(), 256u);
}

TEST(Wire, TheCorporaOfTheFuzzersMatchTheSamples) {
  for (const Format& format : formats()) {
    zraft::test::Seeds seeds;
    for (const Sample& one : format.samples) seeds[one.name] = one.bytes;
    zraft::test::expect_seeds(format.name, seeds);
  }
  // A name above the limit of its length. A fuzzer rarely finds this case.
  Bytes hello = encode(Hello{.name = std::string(256, 'n')}) + "n";
  hello[13] = 1;  // a length of 257
  EXPECT_FALSE(decode_hello(hello).has_value());
  zraft::test::expect_seeds("hello", {{"name_too_long", hello}});
}

TEST(Wire, RequestsAboutSessionsCanNameTheirClient) {
  const auto bytes_of = [](const std::string& client) {
    return encode(Request{.body = CloseSession{"kv", {9}, client}});
  };
  const auto decoded = decode_request(bytes_of("alice"));
  ASSERT_TRUE(decoded.has_value());
  EXPECT_EQ(std::get<CloseSession>(decoded->body).client, "alice");
  EXPECT_FALSE(decode_request(bytes_of("") + Bytes(4, '\0')).has_value()) << "an empty name is not encoded";
}

TEST(Wire, OnlyHostsOfVersion13AreAskedToCheck) {
  for (const std::uint16_t version : {versions::v12, versions::v13}) {
    const auto sent = [version](RequestBody body) {
      return decode_request(encode(Request{.body = std::move(body)}, version)).value().body;
    };
    const bool checks = version == versions::v13;
    EXPECT_EQ(std::get<DestroyPeer>(sent(DestroyPeer{.group = "kv", .is_checked = true})).is_checked, checks);
    EXPECT_EQ(std::get<SaveSnapshot>(sent(SaveSnapshot{.group = "kv", .is_current = true})).is_current, checks);
    EXPECT_EQ(std::get<DestroyPeer>(sent(DestroyPeer{.group = "kv", .ends_group = true})).ends_group, checks);
    EXPECT_EQ(std::get<GetStatus>(sent(GetStatus{"kv", {7}})).to_delete.value, checks ? 7U : 0U);
    EXPECT_TRUE(std::get<SaveSnapshot>(sent(SaveSnapshot{.group = "kv", .tidies = true})).tidies);
  }
}

// Older hosts do not know this field.
TEST(Wire, StartPeerContainsOnlyLaterVersions) {
  const auto bytes_of = [](raft::Version version) {
    return encode(Request{.body = StartPeer{.group = "kv", .membership = {}, .version = version}});
  };
  EXPECT_EQ(bytes_of(3), bytes_of(0));
  const auto decoded = decode_request(bytes_of(4));
  ASSERT_TRUE(decoded.has_value());
  EXPECT_EQ(std::get<StartPeer>(decoded->body).version, 4);
  Bytes early = bytes_of(4);
  early[early.size() - 2] = 3;
  EXPECT_FALSE(decode_request(early).has_value());
}

TEST(Wire, OnlyEarlierHostsTellACauseByTheirText) {
  const Reply with_text{.error = {Code::too_large, write_was_applied}};
  EXPECT_EQ(decode_reply(encode(with_text)).value().cause, node::Cause::none);
  EXPECT_EQ(decode_reply(encode(with_text, 11), 11).value().cause, node::Cause::answer_is_too_large);
  const Reply with_cause{.error = {Code::busy, "any text"}, .cause = node::Cause::session_is_full};
  EXPECT_EQ(decode_reply(encode(with_cause)).value().cause, node::Cause::session_is_full);
}

TEST(Wire, OnlyEarlierClientsTellTheirOriginByTheirName) {
  const auto origin_of = [](const Hello& hello) { return decode_hello(encode(hello)).value().origin; };
  EXPECT_EQ(origin_of(hello_of_client("etcd", Origin::outside)), Origin::outside);
  EXPECT_EQ(origin_of(hello_of_client("etcd", Origin::outside, 11)), Origin::node);
  EXPECT_EQ(origin_of(hello_of_client("any", Origin::front_end)), Origin::front_end);
  EXPECT_EQ(hello_of_client("any", Origin::node).name, "etcd");
}

TEST(Wire, BuildsBeforeVersionTenGetNoNotes) {
  PeerStatus member{.membership = raft::membership_of({{{1}, "a@a:1"}})};
  member.membership.notes[{1}] = "a note";
  const Reply reply{.body = Status{.peers = {member}}};
  const auto membership_in = [&reply](std::uint16_t version) {
    return std::get<Status>(decode_reply(encode(reply, version), version)->body).peers.at(0).membership;
  };
  EXPECT_EQ(membership_in(10), member.membership);
  EXPECT_TRUE(membership_in(5).notes.empty());
  const Request start{.body = StartPeer{.membership = member.membership, .version = 10}};
  EXPECT_TRUE(std::get<StartPeer>(decode_request(encode(start, 5))->body).membership.notes.empty());
}

TEST(Wire, BuildsBeforeVersion14AreToldThatAnEmptySuccessorIsIncomplete) {
  PeerStatus successor{.self = {9}, .leader = "n1@h:1", .membership = raft::membership_of({{{1}, "n1@h:1"}})};
  successor.set_state(MemberRole::learner);
  const auto role_for = [&](std::uint16_t version) {
    const Bytes bytes = encode(Reply{.body = Status{.peers = {successor}}}, version);
    return std::get<Status>(decode_reply(bytes, version).value().body).peers.at(0).role;
  };
  EXPECT_EQ(role_for(13), "incomplete");
  EXPECT_EQ(role_for(14), "learner");
}

TEST(Wire, TheConditionOfAnEarlierMemberIsInferred) {
  const auto obstacle_of = [](const PeerStatus& sent) {
    const Bytes bytes = encode(Reply{.body = Status{.peers = {sent}}}, 13);
    const node::Condition condition = std::get<Status>(decode_reply(bytes, 13).value().body).peers.at(0).condition;
    EXPECT_EQ(condition.can_write, condition.obstacle == node::Obstacle::none);
    return condition.obstacle;
  };
  using enum node::Obstacle;
  EXPECT_EQ(obstacle_of({.role = "leader", .leader = "a@h:1", .quota_bytes = 1 << 20}), none);
  EXPECT_EQ(obstacle_of({.role = "leader", .leader = "a@h:1", .data_bytes = 1 << 20, .quota_bytes = 1 << 20}), quota);
  EXPECT_EQ(obstacle_of({.role = "leader", .leader = "a@h:1", .has_alarm = true}), alarm);
  EXPECT_EQ(obstacle_of({.role = "leader", .leader = "a@h:1", .problem = "the disk of its log is full"}), log_full);
  EXPECT_EQ(obstacle_of({.role = "follower"}), electing);
  EXPECT_EQ(obstacle_of({.role = "damaged"}), not_running);
}

TEST(Wire, TheDecoderTranslatesTextsToValues) {
  const auto decoded = [](const PeerStatus& sent) {
    return std::get<Status>(decode_reply(encode(Reply{.body = Status{.peers = {sent}}})).value().body).peers.at(0);
  };
  EXPECT_EQ(decoded({.role = "leader"}).state, MemberRole::leader);
  EXPECT_EQ(decoded({.role = "founding"}).state, MemberRole::founding);
  EXPECT_EQ(decoded({.role = "of a later release"}).state, std::nullopt);
  EXPECT_TRUE(decoded({.problem = "this member and its leader have different data"}).has_different_data);
  EXPECT_FALSE(decoded({.problem = "it is slow"}).has_different_data);
  const auto was_continued = [](std::string_view why) {
    return decode_turned_away(encode(TurnedAway{.why = std::string(why)})).value().was_continued;
  };
  EXPECT_TRUE(was_continued(group_was_continued));
  EXPECT_FALSE(was_continued("no such member"));
}

}  // namespace
}  // namespace zraft::net
