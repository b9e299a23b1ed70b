// SPDX-License-Identifier: Apache-2.0
//
// The account of a node, and the allowances that draw from it.
#include "zraft/node/allowance.h"

#include <gtest/gtest.h>

#include <vector>

namespace zraft::node {
namespace {

class Allowances : public testing::Test {
 protected:
  static constexpr std::size_t mebibyte = 1 << 20;

  // Lets the allowances take one MiB each in turn, until all are refused.
  void fill(const std::vector<Allowance>& all) {
    for (std::size_t before = SIZE_MAX; std::exchange(before, shares_.size()) != shares_.size();) {
      for (const Allowance& one : all) {
        if (Allowance::Share share = one.take(mebibyte)) shares_.push_back(std::move(share));
      }
    }
  }

  const std::shared_ptr<MemoryAccount> account_ = std::make_shared<MemoryAccount>(256 * mebibyte);
  const Allowance requests_{account_, {.kind = MemoryKind::requests}};
  const Allowance answers_{account_, {.kind = MemoryKind::answers}};
  const Allowance watches_{account_, {.kind = MemoryKind::watches}};
  std::vector<Allowance::Share> shares_;
};

TEST_F(Allowances, OneUsesMuchOfAnIdleNodeAndLeavesRoomForOthers) {
  fill({requests_});
  EXPECT_EQ(requests_.used(), 120 * mebibyte);
  fill({answers_});
  EXPECT_EQ(answers_.used(), 60 * mebibyte);
  EXPECT_EQ(requests_.size(), 90 * mebibyte);
  EXPECT_EQ(account_->held(MemoryKind::answers), 60 * mebibyte);
  shares_.clear();
  EXPECT_EQ(account_->drawn(), 0);
  fill({requests_, answers_});
  EXPECT_EQ(requests_.used(), 80 * mebibyte);
  EXPECT_EQ(account_->free(), 80 * mebibyte);
}

TEST_F(Allowances, ShrinkWithWhatNobodyHasDrawnAndWithTheLimit) {
  const Allowance::Charge drawn(requests_, 10 * mebibyte);
  account_->note_measured(50 * mebibyte);
  EXPECT_EQ(account_->held(MemoryKind::other), 40 * mebibyte);
  EXPECT_EQ(requests_.size(), 100 * mebibyte);
  account_->set_limit(128 * mebibyte);
  EXPECT_EQ(requests_.size(), 36 * mebibyte) << "a small node keeps as much headroom as one of 256 MiB";
  account_->note_measured(200 * mebibyte);
  EXPECT_EQ(answers_.size(), mebibyte);
  EXPECT_EQ(Allowance(account_, {.least = 3 * mebibyte}).size(), 3 * mebibyte);
}

TEST_F(Allowances, WhatLastsLeavesTheReserveForDeletions) {
  const Allowance::Charge reserve(Allowance(account_, {.kind = MemoryKind::reserve}), 108 * mebibyte);
  EXPECT_EQ(watches_.size(), 50 * mebibyte);
  fill({requests_});
  EXPECT_EQ(watches_.size(), 50 * mebibyte) << "requests pass";
}

TEST_F(Allowances, WhatLastsGivesWayToMemoryThatStaysUsedAndNotToAPeak) {
  const auto measure = [this](std::initializer_list<std::size_t> sizes) {
    for (const std::size_t size : sizes) account_->note_measured(size * mebibyte);
    account_->end_period();
    return static_cast<std::size_t>(account_->free_for_long_lived()) / mebibyte;
  };
  EXPECT_EQ(measure({10}), 208U);
  EXPECT_EQ(measure({150, 10, 100}), 208U);
  EXPECT_EQ(measure({120, 150}), 124U);
  account_->note_measured(24 * mebibyte);
  EXPECT_EQ(account_->free_for_long_lived(), 200 * mebibyte);
}

TEST_F(Allowances, TheGapsOfADeletionLastAtOnce) {
  Allowance::Charge store(Allowance(account_, {.kind = MemoryKind::stores}), 100 * mebibyte);
  account_->note_measured(100 * mebibyte);
  store.set(10 * mebibyte);
  account_->note_measured(70 * mebibyte);
  EXPECT_EQ(account_->free_for_long_lived(), 154 * mebibyte);
  account_->end_period();
  EXPECT_EQ(account_->free_for_long_lived(), 154 * mebibyte);
}

TEST_F(Allowances, OneClientLeavesSomeForOthers) {
  const Allowance fixed(800);
  std::size_t own = 0;
  for (; Allowance::Share share = fixed.take(10, own); own += 10) shares_.push_back(std::move(share));
  EXPECT_EQ(own, 700U);
  EXPECT_NE(fixed.take(100), nullptr);
  EXPECT_EQ(fixed.take(101), nullptr);
}

TEST_F(Allowances, WatchesGiveBackWhatTheStoresNeedExceptForTheirLeast) {
  const Allowance::Charge watches(watches_, 100 * mebibyte);
  Allowance::Charge store(Allowance(account_, {.kind = MemoryKind::stores}), 108 * mebibyte);
  EXPECT_EQ(account_->free_for_stores(), 100 * mebibyte);
  EXPECT_EQ(watches_.surplus(), 0U);
  store.add(10 * mebibyte);
  EXPECT_EQ(watches_.surplus(), 10 * mebibyte);
  store.add(100 * mebibyte);
  EXPECT_EQ(watches_.surplus(), 98 * mebibyte);
}

TEST_F(Allowances, WatchesLeaveWhatIsPromisedToTheStores) {
  const auto account = std::make_shared<MemoryAccount>(256 * mebibyte, 4);
  const Allowance watches(account, {.kind = MemoryKind::watches});
  EXPECT_EQ(watches.size(), 72 * mebibyte);
  account->add(MemoryKind::stores, 64 * mebibyte);
  EXPECT_EQ(watches.size(), 72 * mebibyte);
}

}  // namespace
}  // namespace zraft::node
