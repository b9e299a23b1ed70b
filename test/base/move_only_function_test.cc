// SPDX-License-Identifier: Apache-2.0
//
// The substitute for std::move_only_function passes the same tests as the class of the standard library.
#include "zraft/base/move_only_function.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <type_traits>
#include <utility>

namespace zraft {
namespace {

#ifdef __cpp_lib_move_only_function
// The types must be identical, because programs write std::move_only_function in arguments and overrides.
static_assert(std::is_same_v<MoveOnlyFunction<void(int)>, std::move_only_function<void(int)>>);
#endif

struct InUse {
  template <class Signature>
  using Function = MoveOnlyFunction<Signature>;
};

struct Substitute {
  template <class Signature>
  using Function = substitutes::MoveOnlyFunction<Signature>;
};

template <class Kind, class Signature>
using FunctionOf = typename Kind::template Function<Signature>;

template <class Kind>
class MoveOnlyFunctions : public testing::Test {};
using Kinds = testing::Types<InUse, Substitute>;
TYPED_TEST_SUITE(MoveOnlyFunctions, Kinds);

TYPED_TEST(MoveOnlyFunctions, AreEmptyWithoutATarget) {
  using Function = FunctionOf<TypeParam, void()>;
  void (*const nothing)() = nullptr;
  EXPECT_FALSE(Function());
  EXPECT_TRUE(Function(nullptr) == nullptr);
  EXPECT_FALSE(Function(nothing));
  EXPECT_FALSE(Function(FunctionOf<TypeParam, int()>()));
  EXPECT_TRUE(Function([] {}) != nullptr);
}

TYPED_TEST(MoveOnlyFunctions, KeepTheStateOfATargetThatCannotBeCopied) {
  FunctionOf<TypeParam, int()> first = [count = std::make_unique<int>(0)]() mutable { return ++*count; };
  EXPECT_EQ(first(), 1);
  auto second = std::exchange(first, nullptr);
  EXPECT_FALSE(first);
  EXPECT_EQ(second(), 2);
  first.swap(second);
  EXPECT_EQ(first(), 3);
}

TYPED_TEST(MoveOnlyFunctions, DestroyTheTargetWhenItIsReplaced) {
  const auto shared = std::make_shared<int>();
  FunctionOf<TypeParam, void()> function = [shared] {};
  EXPECT_EQ(shared.use_count(), 2);
  function = [] {};
  EXPECT_EQ(shared.use_count(), 1);
  function = [shared] {};
  function = nullptr;
  EXPECT_EQ(shared.use_count(), 1);
}

TYPED_TEST(MoveOnlyFunctions, PassValuesAndReferencesAndConvertTheResult) {
  const auto add = [](std::unique_ptr<int> summand, int& sum) {
    sum += *summand;
    return "added";
  };
  int sum = 1;
  FunctionOf<TypeParam, std::string(std::unique_ptr<int>, int&)> with_result = add;
  EXPECT_EQ(with_result(std::make_unique<int>(2), sum), "added");
  FunctionOf<TypeParam, void(std::unique_ptr<int>, int&)> without_result = add;
  without_result(std::make_unique<int>(4), sum);
  EXPECT_EQ(sum, 7);
}

TYPED_TEST(MoveOnlyFunctions, TakeOnlyTargetsThatFit) {
  using Function = FunctionOf<TypeParam, int(int)>;
  EXPECT_TRUE((std::is_convertible_v<int (*)(long), Function>));
  EXPECT_FALSE((std::is_convertible_v<void (*)(int), Function>));
  EXPECT_FALSE((std::is_convertible_v<int (*)(std::string), Function>));
  EXPECT_FALSE(std::is_copy_constructible_v<Function>);
  EXPECT_TRUE(std::is_nothrow_move_constructible_v<Function>);
}

}  // namespace
}  // namespace zraft
