// SPDX-License-Identifier: Apache-2.0
//
// Settings files with arbitrary bytes: the cases found by the fuzzer, and its seeds.
#include <gtest/gtest.h>

#include "server/settings.h"
#include "test/seeds.h"

namespace zraft::server {
namespace {

using Problems = std::vector<std::string>;

Problems problems_of_file(std::string_view text) {
  Settings settings;
  return read_toml(text, "file", settings);
}

// Found by settings_fuzz: toml++ 3.3 has undefined behaviour when it checks whether such a character is whitespace.
TEST(SettingsBytes, NonAsciiCharactersAreRefusedInKeys) {
  const std::pair<const char*, int> cases[] = {
      {"\u02ea*\"", 1},
      {"name = \"n1\"\nlist\u00e9n = \"h:1\"\n", 2},
      {"name = \"n1\" \u02ea", 1},
      {"data = \"\"\"\na\"\"\"\" \u02ea", 2},
      {"data = \"\\\"\" \u02ea", 1},
      {"data = 0\"a\u00e9\"", 1},           // the quoted text is parsed as part of the number
      {"data = \"\"\"a\\\u00e9\"\"\"", 1},  // an invalid escape sequence
      {"name = \"n1\"\n[.\n", 2},
      {"[a..b]\n", 1},
  };
  for (const auto& [text, line] : cases) {
    const Problems problems = problems_of_file(text);
    ASSERT_EQ(problems.size(), 1U) << text;
    EXPECT_TRUE(problems[0].starts_with("file:" + std::to_string(line) + ": invalid TOML: ")) << problems[0];
  }
}

TEST(SettingsBytes, NonAsciiCharactersAreAllowedInStringsAndComments) {
  for (const char* text : {
           "data = \"donn\u00e9es\"  # \u02ea",
           "# l'\u00e9t\u00e9\ndata = 'd\u00e9'",
           "data = \"\"\"\nd\u00e9\"\u02ea\"\"\"",
           "data = '''d'\u00e9'''",
           "\uFEFFdata = \"d\"",
           "data = \"a\\\"\u00e9\"",
           "data = \"\"\"a\\\n  \u00e9\"\"\"",
       }) {
    EXPECT_EQ(problems_of_file(text), Problems{}) << text;
  }
}

TEST(SettingsBytes, EveryCharacterOfAStringArrivesUnchanged) {
  std::string all;
  const auto add = [&all](unsigned mark, unsigned bits) { all += static_cast<char>(mark | (bits & 0x3F)); };
  for (unsigned code = 0xA0; code <= 0xFFFF; ++code) {
    if (code >= 0xD800 && code <= 0xDFFF) continue;  // not characters
    if (code >= 0x800) add(0xE0, code >> 12);
    add(code >= 0x800 ? 0x80 : 0xC0, code >> 6);
    add(0x80, code);
  }
  all += "\U0001F600\U0010FFFD";
  for (const char* quotes : {"'", "\"", "'''", "\"\"\""}) {
    Settings settings;
    EXPECT_EQ(read_toml("data = " + (quotes + all) + quotes, "file", settings), Problems{});
    EXPECT_TRUE(settings.host.data_dir == all) << quotes;
  }
  EXPECT_TRUE(problems_of_file("\"cl\u00e9\" = 1").at(0).contains("\"cl\u00e9\""));
  EXPECT_TRUE(problems_of_file("data =\u00a0'a'").at(0).contains("\\u00A0"));
  EXPECT_TRUE(problems_of_file("data = '\xe9t\xc3'").at(0).contains("utf-8"));
}

TEST(SettingsBytes, UnassignedCharactersAreNotReadAsOthers) {
  for (const char* text : {"\ndata = '\U00080080'", "\ndata = \"\\U000BFFFF\"", "\ndata = \"\\\\\\U00090000\""}) {
    EXPECT_TRUE(problems_of_file(text).at(0).starts_with("file:2: invalid TOML: not a character")) << text;
  }
  EXPECT_EQ(problems_of_file(R"(data = "\\U00090000 \U0001F600"  # \U000a is no escape)"), Problems{});
}

TEST(SettingsBytes, TheCorpusOfTheFuzzerContainsSettingsFiles) {
  Settings settings;
  settings.host.host.name = "n1";
  settings.host.host.listen = "127.0.0.1:7101";
  settings.host.data_dir = "data/\u00e9\t\"n1\"\x01";
  zraft::test::expect_seeds("settings",
                            {{"all", to_toml(settings)},
                             {"few", "name = 'n1'\nlisten = \"h:1\" # here\nelection_timeout = 500\n"},
                             {"lines", "data = \"\"\"\nover\\\n  two lines\"\"\"\nmax_segment_size = \"16M\"\n"},
                             {"dot", "name = \"n1\"\n[.\n"},
                             {"wrong", "nome = 1\nname = [1, {a = 2}]\n[table]\nx = 1979-05-27\n"}});
}

}  // namespace
}  // namespace zraft::server
