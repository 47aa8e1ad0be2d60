#include <gtest/gtest.h>

#include "reactor/base/base64.h"
#include "reactor/base/json_string.h"
#include "reactor/base/uuid.h"

namespace pelton {
namespace {

TEST(Base64, PadsOnlyTheStandardAlphabet) {
  EXPECT_EQ(encode_base64("\xfb\xff"), "+/8=");
  EXPECT_EQ(encode_base64("\xfb\xff", Base64Alphabet::kUrl), "-_8");
}

TEST(Base64, DecodesOnlyCanonicalText) {
  EXPECT_EQ(decode_base64("Zg=="), "f");
  for (const char* text : {"Zg", "Zg=", "Zh==", " Zg==", "Zg==Zg==", "-_8="}) EXPECT_FALSE(decode_base64(text)) << text;
  for (const char* text : {"Z", "Zg==", "+/8"}) EXPECT_FALSE(decode_base64(text, Base64Alphabet::kUrl)) << text;
}

TEST(Base64, UuidIgnoresUnusedBitsButRejectsPadding) {
  EXPECT_EQ(Uuid::parse("AAAAAAAAAAAAAAAAAAAAAR").value().to_string(), "AAAAAAAAAAAAAAAAAAAAAQ");
  EXPECT_FALSE(Uuid::parse("AAAAAAAAAAAAAAAAAAAA=="));
}

TEST(JsonString, FollowsTheStyle) {
  auto escaped = [](JsonStringStyle style) {
    std::string out;
    return append_json_string(out, "\"\n\u2028\xff", style) ? out : "rejected";
  };
  EXPECT_EQ(escaped({}), "\"\\\"\\u000a\u2028\\u00ff\"");
  EXPECT_EQ(escaped({.short_escapes = true, .escape_line_separators = true}), R"("\"\n\u2028\u00ff")");
  EXPECT_EQ(escaped({.require_utf8 = true}), "rejected");
  std::string plane;
  EXPECT_TRUE(append_json_string(plane, "a\x7f\u0085\u00e9\ufeff\U0001f600", {.escape_basic_plane = true}));
  EXPECT_EQ(plane, R"("a\u007f\u0085\u00e9\ufeff)" + std::string("\U0001f600\""));
}

}  // namespace
}  // namespace pelton
