// SPDX-License-Identifier: Apache-2.0
//
// CRC32C. The hardware version processes eight bytes per instruction; it is chosen once, at the first call. An
// instruction waits for the result of the one before it, so long data is processed as three streams. Processors with
// vectors of 512 bits take 256 bytes at a time: 1.6 times as fast, and more so for data that is not in the cache.
//
// A checksum is the remainder of a polynomial division, with its bits reversed: bit 31 is x^0, bit 30 is x^1.
// Appending n bytes multiplies the remainder by x^(8n), and remainders are added with xor. crc32c_combine and the three
// streams use this.
#include "zraft/base/checksum.h"

#include <array>
#include <cstddef>
#include <cstring>

#if defined(__x86_64__)
#include <immintrin.h>
#elif defined(__AARCH64EL__)
#include <arm_acle.h>
#endif
#if defined(__AARCH64EL__) && defined(__linux__)
#include <sys/auxv.h>
#endif

namespace zraft {
namespace {

constexpr std::uint32_t polynomial = 0x82f63b78;  // Castagnoli, bits reversed

constexpr std::array<std::uint32_t, 256> make_table() {
  std::array<std::uint32_t, 256> table{};
  for (std::uint32_t i = 0; i < 256; ++i) {
    std::uint32_t crc = i;
    for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1) != 0 ? polynomial : 0);
    table[i] = crc;
  }
  return table;
}

constexpr auto table = make_table();

// a * b modulo the polynomial.
constexpr std::uint32_t multiply(std::uint32_t a, std::uint32_t b) {
  std::uint32_t product = 0;
  for (std::uint32_t bit = std::uint32_t{1} << 31; bit != 0; bit >>= 1) {
    if ((a & bit) != 0) product ^= b;
    b = (b >> 1) ^ ((b & 1) != 0 ? polynomial : 0);
  }
  return product;
}

// x^(8 * 2^k) for each bit k of a length in bytes.
constexpr std::array<std::uint32_t, 64> make_powers() {
  std::array<std::uint32_t, 64> powers{};
  std::uint32_t power = std::uint32_t{1} << 23;  // x^8
  for (std::uint32_t& one : powers) {
    one = power;
    power = multiply(power, power);
  }
  return powers;
}

constexpr auto powers = make_powers();

[[maybe_unused]] std::uint64_t word_at(const char* at) {
  std::uint64_t word = 0;
  std::memcpy(&word, at, 8);
  return word;
}

#if defined(__x86_64__)
// x^n modulo the polynomial.
constexpr std::uint32_t power_of_x(std::size_t n) {
  std::uint32_t power = std::uint32_t{1} << 31;
  for (; n > 0; --n) power = multiply(power, std::uint32_t{1} << 30);
  return power;
}

// The remainder after `bytes` more bytes, all zero. The product has 63 bits and belongs one bit higher, and the
// instruction multiplies by x^32 and reduces: so the factor lacks x^33.
template <std::size_t bytes>
__attribute__((target("sse4.2,pclmul"))) std::uint64_t after_zeros(std::uint64_t crc) {
  constexpr std::uint32_t factor = power_of_x(8 * bytes - 33);
  const __m128i product = _mm_clmulepi64_si128(_mm_cvtsi64_si128(static_cast<std::int64_t>(crc)),
                                               _mm_cvtsi64_si128(std::int64_t{factor}), 0);
  return _mm_crc32_u64(0, static_cast<std::uint64_t>(_mm_cvtsi128_si64(product)));
}

// Takes as many blocks of three streams as there are.
template <std::size_t stream_size>
__attribute__((target("sse4.2,pclmul"))) void take_blocks(const char*& at, std::size_t& left, std::uint64_t& crc) {
  for (; left >= 3 * stream_size; at += 2 * stream_size, left -= 3 * stream_size) {
    std::uint64_t second = 0;
    std::uint64_t third = 0;
#pragma GCC unroll 8
    for (std::size_t word = 0; word < stream_size / 8; ++word, at += 8) {
      crc = _mm_crc32_u64(crc, word_at(at));
      second = _mm_crc32_u64(second, word_at(at + stream_size));
      third = _mm_crc32_u64(third, word_at(at + 2 * stream_size));
    }
    crc = after_zeros<2 * stream_size>(crc) ^ after_zeros<stream_size>(second) ^ third;
  }
}

constexpr std::size_t short_stream_size = 40;

__attribute__((target("sse4.2"))) std::uint32_t by_one_stream(const char* at, std::size_t left, std::uint64_t crc) {
  for (; left >= 8; at += 8, left -= 8) crc = _mm_crc32_u64(crc, word_at(at));
  auto crc32 = static_cast<std::uint32_t>(crc);
  if (left >= 4) {
    std::uint32_t half = 0;
    std::memcpy(&half, at, sizeof half);
    crc32 = _mm_crc32_u32(crc32, half);
    at += 4, left -= 4;
  }
  for (; left > 0; ++at, --left) crc32 = _mm_crc32_u8(crc32, static_cast<unsigned char>(*at));
  return ~crc32;
}

__attribute__((target("sse4.2,pclmul"))) std::uint32_t by_instruction(BytesView data, std::uint32_t previous) {
  std::uint64_t crc = ~previous;
  const char* at = data.data();
  std::size_t left = data.size();
  take_blocks<256>(at, left, crc);
  take_blocks<short_stream_size>(at, left, crc);
  return by_one_stream(at, left, crc);
}

// For short data, the guard of a local static would take a third of the time. Code that runs before this variable is
// initialised takes the long way.
const bool has_short_way = (__builtin_cpu_init(), has_crc32c_instruction());

constexpr std::size_t vector_size = 64;
constexpr std::size_t vectors_size = 4 * vector_size;

// Adds `earlier` to the data that is `distance` bytes after it, without changing the remainder. Each half of each 128
// bits is multiplied by the power of x that moves it there; the first half is 64 bits further away. See after_zeros().
template <std::size_t distance>
__attribute__((target("avx512f,vpclmulqdq"))) __m512i fold(__m512i earlier, __m512i later) {
  constexpr std::int64_t first = power_of_x(8 * distance + 64 - 33);
  constexpr std::int64_t second = power_of_x(8 * distance - 33);
  constexpr int xor_of_three = 0x96;
  const __m512i factors = _mm512_set4_epi64(second, first, second, first);
  return _mm512_ternarylogic_epi64(_mm512_clmulepi64_epi128(earlier, factors, 0x00),
                                   _mm512_clmulepi64_epi128(earlier, factors, 0x11), later, xor_of_three);
}

// Folds all whole blocks of four vectors into one vector, whose checksum is theirs. Requires: there is such a block.
[[maybe_unused]] __attribute__((target("avx512f,vpclmulqdq,sse4.2"))) std::uint32_t by_vectors(BytesView data,
                                                                                               std::uint32_t previous) {
  const char* at = data.data();
  const char* const end = at + data.size() / vectors_size * vectors_size;
  __m512i a = _mm512_xor_si512(_mm512_loadu_si512(at), _mm512_maskz_set1_epi32(1, static_cast<int>(~previous)));
  __m512i b = _mm512_loadu_si512(at + vector_size);
  __m512i c = _mm512_loadu_si512(at + 2 * vector_size);
  __m512i d = _mm512_loadu_si512(at + 3 * vector_size);
  while ((at += vectors_size) != end) {
    a = fold<vectors_size>(a, _mm512_loadu_si512(at));
    b = fold<vectors_size>(b, _mm512_loadu_si512(at + vector_size));
    c = fold<vectors_size>(c, _mm512_loadu_si512(at + 2 * vector_size));
    d = fold<vectors_size>(d, _mm512_loadu_si512(at + 3 * vector_size));
  }
  std::array<std::uint64_t, vector_size / 8> words{};
  _mm512_storeu_si512(words.data(), fold<vector_size>(fold<vector_size>(fold<vector_size>(a, b), c), d));
  _mm256_zeroupper();  // or older instructions are slow afterwards
  std::uint64_t crc = 0;
  for (const std::uint64_t word : words) crc = _mm_crc32_u64(crc, word);
  return by_instruction({end, data.size() % vectors_size}, ~static_cast<std::uint32_t>(crc));
}
#elif defined(__AARCH64EL__)
__attribute__((target("+crc"))) std::uint32_t by_instruction(BytesView data, std::uint32_t previous) {
  std::uint32_t crc = ~previous;
  for (; data.size() >= 8; data.remove_prefix(8)) crc = __crc32cd(crc, word_at(data.data()));
  for (const char c : data) crc = __crc32cb(crc, static_cast<std::uint8_t>(c));
  return ~crc;
}
#endif

}  // namespace

std::uint32_t crc32c_by_table(BytesView data, std::uint32_t previous) {
  std::uint32_t crc = ~previous;
  for (const char c : data) crc = table[(crc ^ static_cast<unsigned char>(c)) & 0xff] ^ (crc >> 8);
  return ~crc;
}

std::uint32_t crc32c(BytesView data, std::uint32_t previous) {
#if defined(__x86_64__)
  if (data.size() < 3 * short_stream_size && has_short_way) return by_one_stream(data.data(), data.size(), ~previous);
#endif
#if defined(__x86_64__) && !defined(_WIN32)  // there, GCC does not align the stack for such vectors
  const bool has_vectors = __builtin_cpu_supports("avx512f") != 0 && __builtin_cpu_supports("vpclmulqdq") != 0;
  if (data.size() >= vectors_size && has_vectors) return by_vectors(data, previous);
#endif
  return crc32c_without_vectors(data, previous);
}

bool has_crc32c_instruction() {
#if defined(__x86_64__)
  return __builtin_cpu_supports("sse4.2") != 0 && __builtin_cpu_supports("pclmul") != 0;
#elif defined(__AARCH64EL__) && defined(__linux__)
  return (::getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;
#elif defined(__AARCH64EL__) && defined(__ARM_FEATURE_CRC32)
  return true;
#else
  return false;
#endif
}

std::uint32_t crc32c_without_vectors(BytesView data, std::uint32_t previous) {
#if defined(__x86_64__) || defined(__AARCH64EL__)
  static const bool has_instruction = has_crc32c_instruction();
  if (has_instruction) return by_instruction(data, previous);
#endif
  return crc32c_by_table(data, previous);
}

std::uint32_t crc32c_combine(std::uint32_t first, std::uint32_t second, std::uint64_t second_length) {
  for (std::size_t k = 0; second_length != 0; ++k, second_length >>= 1) {
    if ((second_length & 1) != 0) first = multiply(powers[k], first);
  }
  return first ^ second;
}

}  // namespace zraft
