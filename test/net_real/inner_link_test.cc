// SPDX-License-Identifier: Apache-2.0
//
// Links inside a process, between two real loops.
#include "zraft/net/inner_link.h"

#include <memory>
#include <string>
#include <vector>

#include "test/net_real/real_world.h"

namespace zraft::net::test {
namespace {

using node::FrameKind;

struct Told {
  bool is_open = false;
  bool is_closed = false;
  std::vector<std::string> frames;
};

// Two ends on loops of their own.
class InnerLinkTest : public testing::Test {
 protected:
  class Side final : public node::LinkHandler {
   public:
    void on_open() override {
      told.change([](Told& all) { all.is_open = true; });
    }
    void on_frame(FrameKind /*kind*/, const SharedBytes& body) override {
      told.change([&](Told& all) { all.frames.push_back(*body); });
      if (leaves_after == *body) link.reset();
    }
    void on_object(std::any& object) override {
      told.change([&](Told& all) { all.frames.push_back(std::any_cast<std::string>(object)); });
    }
    void on_closed(const Error& /*why*/) override {
      link.reset();
      told.change([](Told& all) { all.is_closed = true; });
    }

    RealLoop loop;
    std::unique_ptr<InnerLink> link;
    std::string leaves_after;
    Watched<Told> told;
  };

  InnerLinkTest() { std::tie(near_.link, far_.link) = InnerLink::pair(); }
  ~InnerLinkTest() override {
    for (Side* side : {&near_, &far_}) side->loop.on_loop([side] { side->link.reset(); });
  }
  static void begin(Side& side) {
    side.loop.on_loop([&side] {
      side.link->set_handler(&side);
      side.link->read_on(*side.loop);
    });
  }
  static void send(Side& side, const std::string& text) {
    side.loop.on_loop([&] { side.link->send(FrameKind::request, {piece_of(text), piece_of("!")}); });
  }

  Side near_;
  Side far_;
};

TEST_F(InnerLinkTest, DeliversInOrderAlsoWhatWasSentBeforeTheOtherSideCame) {
  begin(near_);
  send(near_, "a");
  send(near_, "b");
  EXPECT_EQ(near_.loop.on_loop([this] { return near_.link->queued_bytes(); }), 4);
  begin(far_);
  near_.told.wait([](const Told& all) { return all.is_open; });
  send(near_, "c");
  const Told told = far_.told.wait([](const Told& all) { return all.frames.size() == 3; });
  EXPECT_EQ(told.frames, (std::vector<std::string>{"a!", "b!", "c!"}));
  EXPECT_EQ(near_.loop.on_loop([this] { return near_.link->queued_bytes(); }), 0);
  send(far_, "d");
  near_.told.wait([](const Told& all) { return all.frames.size() == 1; });
}

TEST_F(InnerLinkTest, CarriesObjectsInOrderWithFrames) {
  begin(near_);
  send(near_, "a");
  near_.loop.on_loop([this] { near_.link->send_object(std::string("object"), 100); });
  send(near_, "b");
  EXPECT_EQ(near_.loop.on_loop([this] { return near_.link->queued_bytes(); }), 104);
  begin(far_);
  const Told told = far_.told.wait([](const Told& all) { return all.frames.size() == 3; });
  EXPECT_EQ(told.frames, (std::vector<std::string>{"a!", "object", "b!"}));
}

TEST_F(InnerLinkTest, TellsTheOtherSideWhenOneLeaves) {
  begin(near_);
  begin(far_);
  near_.loop.on_loop([this] {
    near_.link->send(FrameKind::request, {piece_of("last")});
    near_.link.reset();
  });
  const Told told = far_.told.wait([](const Told& all) { return all.is_closed; });
  EXPECT_EQ(told.frames, std::vector<std::string>{"last"});
}

TEST_F(InnerLinkTest, ASideCanLeaveWhileItReceives) {
  far_.leaves_after = "a!";
  begin(near_);
  send(near_, "a");
  send(near_, "b");
  begin(far_);
  near_.told.wait([](const Told& all) { return all.is_closed; });
  EXPECT_EQ(far_.told.wait([](const Told&) { return true; }).frames, std::vector<std::string>{"a!"});
}

// The task that delivers "a" waits on the former loop.
TEST_F(InnerLinkTest, ASideCanMoveToAnotherLoop) {
  begin(near_);
  begin(far_);
  far_.loop.on_loop([this] {
    send(near_, "a");
    EXPECT_TRUE(far_.link->suspend());
  });
  send(near_, "b");
  far_.loop.on_loop([] {});
  EXPECT_TRUE(far_.told.wait([](const Told&) { return true; }).frames.empty());
  near_.loop.on_loop([this] {
    TcpNetwork network(*near_.loop, {});
    far_.link->resume(*near_.loop, network, &far_);
  });
  const Told told = far_.told.wait([](const Told& all) { return all.frames.size() == 2; });
  EXPECT_EQ(told.frames, (std::vector<std::string>{"a!", "b!"}));
  near_.loop.on_loop([this] { far_.link.reset(); });
}

TEST_F(InnerLinkTest, ASideThatNeverComesIsGone) {
  begin(near_);
  far_.link.reset();
  near_.told.wait([](const Told& all) { return all.is_closed; });
}

}  // namespace
}  // namespace zraft::net::test
