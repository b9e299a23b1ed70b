// SPDX-License-Identifier: Apache-2.0
//
// A library for LD_PRELOAD that counts the bytes of all calls of memcpy and memmove with at least 1,000 bytes. The sum
// is a u64 in the file that COPY_COUNTER names, which another process can read at any time.
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/mman.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstdlib>

namespace {

using Move = void* (*)(void*, const void*, std::size_t);

constexpr std::size_t counted_min = 1000;

Move real_move = nullptr;
std::atomic<std::uint64_t>* sum = nullptr;

[[gnu::constructor]] void open_counter() {
  const char* const path = std::getenv("COPY_COUNTER");  // NOLINT(concurrency-mt-unsafe): no thread runs yet
  if (path == nullptr) std::abort();
  void* const memory = ::mmap(nullptr, sizeof *sum, PROT_READ | PROT_WRITE, MAP_SHARED, ::open(path, O_RDWR), 0);
  if (memory == MAP_FAILED) std::abort();
  sum = static_cast<std::atomic<std::uint64_t>*>(memory);
}

}  // namespace

// The constructors of other libraries copy before open_counter() runs.
extern "C" void* memmove(void* to, const void* from, std::size_t size) {
  if (real_move == nullptr) real_move = reinterpret_cast<Move>(::dlsym(RTLD_NEXT, "memmove"));
  if (size >= counted_min && sum != nullptr) *sum += size;
  return real_move(to, from, size);
}

extern "C" void* memcpy(void* to, const void* from, std::size_t size) { return memmove(to, from, size); }
