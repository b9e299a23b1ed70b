// SPDX-License-Identifier: Apache-2.0
//
// See snapshot_upload.h.
#include "zraft/backup/snapshot_upload.h"

#include <algorithm>
#include <utility>

#include "zraft/net/address.h"
#include "zraft/session/machine_files.h"

namespace zraft::backup {
namespace {

constexpr Duration watch_pause = Duration::milliseconds(250);
constexpr std::uint64_t probe_id = 2;

net::Hello upload_hello(net::Origin origin) { return net::hello_of_client("zraft restore", origin); }

}  // namespace

SnapshotUpload::SnapshotUpload(node::Loop& loop, node::Network& network, Wanted wanted,
                               MoveOnlyFunction<void(Result<>)> done)
    : loop_(loop),
      wanted_(std::move(wanted)),
      done_(std::move(done)),
      rate_(loop, wanted_.bytes_per_second),
      link_(network.connect(wanted_.address.empty() ? net::parse_peer(wanted_.peer.peer)->address : wanted_.address,
                            this)),
      heard_at_(loop.now()),
      moved_at_(heard_at_) {
  sender_ = std::make_unique<snapshots::SnapshotSender>(
      loop_, *link_, rate_,
      [this](const net::FetchSnapshot&, snapshots::SnapshotSender::Found found) { found(wanted_.snapshot); });
  link_->send(node::FrameKind::hello, {piece_of(net::encode(upload_hello(wanted_.origin)))});
  const net::Request request{.id = 1, .timeout_ms = 0, .body = wanted_.peer};
  link_->send(node::FrameKind::request, {piece_of(net::encode(request))});
  watch();
}

void SnapshotUpload::on_frame(node::FrameKind kind, const SharedBytes& body) {
  if (done_ == nullptr) return;
  heard_at_ = loop_.now();
  if (Result<> taken = take(kind, *body); !taken) end(std::move(taken));
}

Result<> SnapshotUpload::take(node::FrameKind kind, BytesView body) {
  if (!is_greeted_) {
    return kind == node::FrameKind::hello ? greet(body) : fail(Code::corrupt, "the first frame is not a hello");
  }
  if (kind == node::FrameKind::bulk) return sender_->on_message(body);
  if (kind != node::FrameKind::reply) return fail(Code::corrupt, "an unexpected frame");
  const auto reply = net::decode_reply(body);
  if (!reply) return fail(reply);
  if (reply->id == probe_id) return {};
  if (reply->error.code != Code::ok) return std::unexpected(reply->error);
  end({});
  return {};
}

Result<> SnapshotUpload::greet(BytesView body) {
  const auto theirs = net::decode_hello(body);
  if (!theirs) return fail(theirs);
  if (const auto version = net::agree(upload_hello(wanted_.origin), *theirs); !version) return fail(version);
  if (Result<> proved = net::check_identity(*theirs, link_->principal()); !proved) return proved;
  // An earlier node would take the entries for a file of the state machine, and restore an older state.
  const auto has_entries = [](const storage::SnapshotFile& file) { return session::is_entries_file(file.name); };
  if (theirs->version < versions::v14 && std::ranges::any_of(wanted_.snapshot->parsed.files, has_entries)) {
    return fail(Code::unsupported, "a restore from an archive needs zraft 0.7.0 on this node; upgrade it first");
  }
  is_greeted_ = true;
  return {};
}

// A host says nothing while it loads a large state, so it is asked whether it lives.
void SnapshotUpload::watch() {
  timer_ = loop_.wake_at(loop_.now() + watch_pause, [this] {
    if (done_ == nullptr) return;
    const auto progress = sender_->progress();
    const Instant now = loop_.now();
    // Chunks that wait for the rate limit or the network count as progress.
    if (progress) moved_at_ = std::max(moved_at_, now - progress->idle);
    const bool is_silent = now - std::max(heard_at_, moved_at_) >= wanted_.silence_max;
    if (is_silent || now - moved_at_ >= wanted_.restore_timeout) {
      const Duration waited = is_silent ? wanted_.silence_max : wanted_.restore_timeout;
      return end(fail(Code::timeout, "no answer for " + std::to_string(waited.to_milliseconds() / 1000) + " seconds"));
    }
    if (is_greeted_ && now - std::max(heard_at_, probed_at_) >= wanted_.silence_max / 3) {
      probed_at_ = now;
      const net::Request probe{.id = probe_id, .timeout_ms = 0, .body = net::CancelWatch{}};
      link_->send(node::FrameKind::request, {piece_of(net::encode(probe))});
    }
    if (progress && wanted_.progress) show(*progress);
    watch();
  });
}

void SnapshotUpload::show(const snapshots::SnapshotSender::Progress& progress) const {
  const std::string& peer = wanted_.peer.peer;
  const bool is_all_sent = progress.bytes >= progress.bytes_total;
  wanted_.progress({.what = is_all_sent ? "waiting for " + peer + " to verify and load the state" : "sending the state",
                    .fetching = {{.peer = peer,
                                  .progress = {.index = progress.position.index,
                                               .bytes = progress.bytes,
                                               .bytes_total = progress.bytes_total,
                                               .bytes_per_second = progress.bytes_per_second}}}});
}

void SnapshotUpload::end(Result<> how) {
  if (done_ == nullptr) return;
  loop_.post([life = lifetime_.watch(), done = std::exchange(done_, nullptr), how = std::move(how)]() mutable {
    if (!life.is_over()) done(std::move(how));
  });
}

}  // namespace zraft::backup
