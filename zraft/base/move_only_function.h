// SPDX-License-Identifier: Apache-2.0
//
// MoveOnlyFunction is the type of zraft's callbacks. It is an alias of std::move_only_function, so a program can use
// either name. libc++ lacks that class, so there the name refers to a substitute with only the functions that callbacks
// need.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <type_traits>
#include <utility>

namespace zraft {
namespace substitutes {

template <class Signature>
class MoveOnlyFunction;

// Keeps its target on the heap. A function that was moved from is empty.
template <class Returned, class... Arguments>
class MoveOnlyFunction<Returned(Arguments...)> {
 public:
  MoveOnlyFunction() = default;
  MoveOnlyFunction(std::nullptr_t) noexcept {}

  template <class Given, class Target = std::decay_t<Given>>
    requires(!std::is_same_v<Target, MoveOnlyFunction> && std::is_invocable_r_v<Returned, Target&, Arguments...>)
  MoveOnlyFunction(Given&& target) {
    if (!is_null(target)) target_ = std::make_unique<Holder<Target>>(std::in_place, std::forward<Given>(target));
  }

  // Requires: the function is not empty.
  Returned operator()(Arguments... arguments) { return target_->call(std::forward<Arguments>(arguments)...); }

  explicit operator bool() const noexcept { return target_ != nullptr; }
  bool operator==(std::nullptr_t) const noexcept { return target_ == nullptr; }
  void swap(MoveOnlyFunction& other) noexcept { target_.swap(other.target_); }

 private:
  struct Callable {
    virtual ~Callable() = default;
    virtual Returned call(Arguments&&... arguments) = 0;
  };

  template <class Target>
  struct Holder final : Callable {
    template <class Given>
    Holder(std::in_place_t, Given&& given) : target(std::forward<Given>(given)) {}
    Returned call(Arguments&&... arguments) override {
      return std::invoke_r<Returned>(target, std::forward<Arguments>(arguments)...);
    }
    Target target;
  };

  template <class Signature>
  static bool is_null(const MoveOnlyFunction<Signature>& target) {
    return !target;
  }
  template <class Target>
  static bool is_null(const Target& target) {
    if constexpr (std::is_pointer_v<Target> || std::is_member_pointer_v<Target>) return target == nullptr;
    return false;
  }

  std::unique_ptr<Callable> target_;
};

}  // namespace substitutes

#ifdef __cpp_lib_move_only_function
template <class Signature>
using MoveOnlyFunction = std::move_only_function<Signature>;
#else
using substitutes::MoveOnlyFunction;
#endif

}  // namespace zraft
