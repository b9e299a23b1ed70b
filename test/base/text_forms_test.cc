// SPDX-License-Identifier: Apache-2.0
//
// Sizes and bytes as text.
#include <gtest/gtest.h>

#include "zraft/base/base64.h"
#include "zraft/base/sizes.h"

namespace zraft {
namespace {

TEST(Sizes, MayHaveASuffix) {
  EXPECT_EQ(parse_bytes("0"), std::size_t{0});
  EXPECT_EQ(parse_bytes("4096"), std::size_t{4096});
  EXPECT_EQ(parse_bytes("64K"), std::size_t{65536});
  EXPECT_EQ(parse_bytes("3M"), std::size_t{3} << 20);
  EXPECT_EQ(parse_bytes("2G"), std::size_t{2} << 30);
  for (const char* same : {"2Gi", "2GiB", "2GB", "2g", "2 GiB", "2048Mi", "2.0G", "2147483648B"}) {
    EXPECT_EQ(parse_bytes(same), std::size_t{2} << 30) << same;
  }
  EXPECT_EQ(parse_bytes("1.5M"), std::size_t{3} << 19);
  EXPECT_EQ(parse_bytes("1Ti"), std::size_t{1} << 40);
  EXPECT_EQ(parse_bytes("1PB"), std::size_t{1} << 50);
  for (const char* wrong :
       {"", "K", "-1", "+1", "1.5", "1.M", "1.2.3M", "1i", "1 ", "1MM", "99999999999G", "0x10", "8E"}) {
    EXPECT_FALSE(parse_bytes(wrong)) << wrong;
  }
}

TEST(Base64, EncodesAndDecodesEachLengthInBothAlphabets) {
  EXPECT_EQ(encode_base64(""), "");
  EXPECT_EQ(encode_base64("\xfb"), "+w==");
  EXPECT_EQ(encode_base64("\xfb\xff"), "+/8=");
  EXPECT_EQ(url_base64("\xfb\xff"), "-_8");
  for (Bytes bytes; bytes.size() < 256; bytes += static_cast<char>(bytes.size())) {
    EXPECT_EQ(decode_base64(encode_base64(bytes)), bytes);
    EXPECT_EQ(decode_base64(url_base64(bytes)), bytes);
  }
  for (const char* wrong : {"a", "a b=", "+_8=", "a===", "ab=c"}) EXPECT_FALSE(decode_base64(wrong)) << wrong;
}

}  // namespace
}  // namespace zraft
