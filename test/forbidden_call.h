// SPDX-License-Identifier: Apache-2.0
//
// Runs a part of a test as in a container whose seccomp profile forbids a system call.
#pragma once

#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>

#include <array>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <thread>

namespace zraft::test {

// Runs `work` on a thread for which the call fails with `error`. With `first_argument`, only the calls with that
// argument fail. Returns false if this system has no seccomp.
template <class Work>
[[nodiscard]] bool run_with_forbidden_call(std::uint32_t number, Work work, std::uint32_t error = EPERM,
                                           std::optional<std::uint32_t> first_argument = std::nullopt) {
  const std::uint8_t skipped_if_other = first_argument ? 1 : 0;
  std::array<sock_filter, 6> rules{{
      {.code = BPF_LD | BPF_W | BPF_ABS, .k = offsetof(seccomp_data, nr)},
      {.code = BPF_JMP | BPF_JEQ, .jt = 0, .jf = 3, .k = number},
      {.code = BPF_LD | BPF_W | BPF_ABS, .k = offsetof(seccomp_data, args)},
      {.code = BPF_JMP | BPF_JEQ, .jt = 0, .jf = skipped_if_other, .k = first_argument.value_or(0)},
      {.code = BPF_RET, .k = SECCOMP_RET_ERRNO | error},
      {.code = BPF_RET, .k = SECCOMP_RET_ALLOW},
  }};
  const sock_fprog filter{.len = rules.size(), .filter = rules.data()};
  bool is_forbidden = false;
  std::thread([&] {
    is_forbidden = ::prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) == 0 &&
                   ::prctl(PR_SET_SECCOMP, long{SECCOMP_MODE_FILTER}, &filter) == 0;
    if (is_forbidden) work();
  }).join();
  return is_forbidden;
}

}  // namespace zraft::test
