// SPDX-License-Identifier: Apache-2.0
//
// See inner_link.h. A channel's mutex is held while a task is posted to the reader's loop. So once the reader has
// removed itself from the channel, the reader and its loop may be destroyed.
#include "zraft/net/inner_link.h"

#include <mutex>
#include <vector>

namespace zraft::net {

struct InnerLink::Frame {
  node::FrameKind kind = {};
  SharedBytes body = {};  // null: the frame is an object
  std::any object = {};
};

// The frames and the state of one direction of a link.
struct InnerLink::Channel {
  InnerLink* reader = nullptr;  // used only on the reader's loop

  std::mutex mutex;            // guards the members below
  node::Loop* loop = nullptr;  // the reader's loop; null: not set yet, suspended, or the reader has left
  bool is_left = false;        // the reader has left
  std::vector<Frame> frames;
  std::size_t bytes = 0;  // total size of `frames`
  bool is_woken = false;  // a task that delivers the frames is waiting
  bool has_opened = false;
  bool has_ended = false;  // the writer has left
};

InnerLink::InnerLink(std::shared_ptr<Channel> in, std::shared_ptr<Channel> out)
    : in_(std::move(in)), out_(std::move(out)) {}

InnerLink::Pair InnerLink::pair() {
  const auto there = std::make_shared<Channel>();
  const auto back = std::make_shared<Channel>();
  return {std::unique_ptr<InnerLink>(new InnerLink(back, there)),
          std::unique_ptr<InnerLink>(new InnerLink(there, back))};
}

InnerLink::~InnerLink() {
  in_->reader = nullptr;
  std::vector<Frame> unread;  // destroys the unread frames outside the lock
  {
    const std::lock_guard lock(in_->mutex);
    in_->loop = nullptr;
    in_->is_left = true;
    in_->bytes = 0;
    unread.swap(in_->frames);
  }
  const std::lock_guard lock(out_->mutex);
  out_->has_ended = true;
  wake(out_);
}

// Requires: the mutex is held.
void InnerLink::wake(const std::shared_ptr<Channel>& channel) {
  if (channel->loop == nullptr || std::exchange(channel->is_woken, true)) return;
  channel->loop->post([channel, loop = channel->loop] { deliver(*channel, loop); });
}

// Sets the reader's loop. A delivery task that is still queued on the former loop delivers nothing.
void InnerLink::set_loop(node::Loop* loop) {
  const std::lock_guard lock(in_->mutex);
  in_->loop = loop;
  in_->is_woken = false;
  wake(in_);
}

bool InnerLink::suspend() {
  set_loop(nullptr);
  return true;
}

void InnerLink::resume(node::Loop& loop, node::Network& /*network*/, node::LinkHandler* handler) {
  handler_ = handler;
  set_loop(&loop);
}

void InnerLink::read_on(node::Loop& loop) {
  in_->reader = this;
  set_loop(&loop);
  const std::lock_guard lock(out_->mutex);
  out_->has_opened = true;
  wake(out_);
}

void InnerLink::send(node::FrameKind kind, Pieces body) {
  Bytes whole;
  whole.reserve(size_of(body));
  for (const Piece& piece : body) whole += piece.bytes;
  const std::size_t size = whole.size();
  push({.kind = kind, .body = std::make_shared<const Bytes>(std::move(whole))}, size);
}

void InnerLink::send_object(std::any&& object, std::size_t size) { push({.object = std::move(object)}, size); }

void InnerLink::push(Frame&& frame, std::size_t size) {
  const std::lock_guard lock(out_->mutex);
  if (out_->is_left) return;
  out_->bytes += size;
  out_->frames.push_back(std::move(frame));
  wake(out_);
}

std::size_t InnerLink::queued_bytes() const {
  const std::lock_guard lock(out_->mutex);
  return out_->bytes;
}

// `reader` is checked before each callback, because the previous callback may have destroyed the reader.
void InnerLink::deliver(Channel& channel, const node::Loop* loop) {
  std::vector<Frame> frames;
  bool has_opened = false;
  bool has_ended = false;
  {
    const std::lock_guard lock(channel.mutex);
    if (channel.loop != loop) return;
    channel.is_woken = false;
    channel.bytes = 0;
    frames.swap(channel.frames);
    has_opened = std::exchange(channel.has_opened, false);
    has_ended = channel.has_ended;
  }
  if (has_opened && channel.reader != nullptr) channel.reader->handler_->on_open();
  for (Frame& frame : frames) {
    if (channel.reader == nullptr) return;
    node::LinkHandler& handler = *channel.reader->handler_;
    frame.body == nullptr ? handler.on_object(frame.object) : handler.on_frame(frame.kind, frame.body);
    frame.body = nullptr;  // the writer may already be filling the queue again
  }
  if (has_ended && channel.reader != nullptr) {
    channel.reader->handler_->on_closed({Code::io, "the other side has closed the connection"});
  }
}

}  // namespace zraft::net
