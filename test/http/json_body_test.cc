// SPDX-License-Identifier: Apache-2.0
//
// How the JSON in the body of an HTTP request is read.
#include "zraft/http/json_body.h"

#include <gtest/gtest.h>

namespace zraft::http {
namespace {

TEST(Body, HasEachFieldOnce) {
  EXPECT_EQ(parse(R"({"if": [{"key": "a"}], "if": []})").error().text, "\"if\" is given more than once");
  EXPECT_EQ(parse(R"({"if": [{"key": "a", "key": "b"}]})").error().text, "\"key\" is given more than once");
  EXPECT_EQ(parse(R"({"if": [{"key": "a"}, {"key": "a"}], "key": 1})").value()["if"].size(), 2);
}

TEST(Body, ThatIsInvalidIsRefusedWithThePlace) {
  const auto problem = [](const std::string& text) { return parse(text) ? "" : parse(text).error().text; };
  EXPECT_TRUE(problem("{\"if\": [],\n \"then\": [1,]}").starts_with("invalid JSON at line 2, column 13: syntax error"));
  EXPECT_TRUE(problem(R"({"if": )").starts_with("invalid JSON at line 1, column 8: "));
  EXPECT_TRUE(problem("[1e999]").starts_with("invalid JSON at line 1, column 6: number overflow"));
  EXPECT_LT(problem("\"" + std::string(10'000, 'x')).size(), 300U) << "the text must not be repeated";
}

std::string list_of(const std::string& value, std::size_t count) {
  std::string text = "[" + value;
  for (std::size_t made = 1; made < count; ++made) text += "," + value;
  return text + "]";
}

// The second field makes the JSON library copy the deeply nested first field.
TEST(Body, CannotExhaustTheStack) {
  const auto nested = [](std::size_t levels) {
    return parse(R"({"if": )" + std::string(levels, '[') + std::string(levels, ']') + R"(, "then": []})");
  };
  EXPECT_TRUE(nested(15).value().is_object());
  EXPECT_EQ(nested(500'000).error().text, "lists and objects have more than 16 levels");
}

TEST(Body, HasNoLargeObjects) {
  std::string text = "{";
  for (int field = 0; field < 64; ++field) text += "\"" + std::to_string(field) + "\": 1,";
  EXPECT_EQ(parse(text + R"("last": 1})").error().text, "an object has more than 64 fields");
}

// If parsing took quadratic time in the length of a list, the first line would take minutes.
TEST(Body, HasLongListsUpToALimit) {
  EXPECT_EQ(parse(list_of("{}", 500'000)).value().size(), 500'000);
  EXPECT_EQ(parse(list_of("0", 2'000'000)).error().code, Code::too_large);
}

}  // namespace
}  // namespace zraft::http
