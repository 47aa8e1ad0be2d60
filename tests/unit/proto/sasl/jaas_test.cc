#include "proto/sasl/jaas.h"

#include <gtest/gtest.h>

namespace pelton::proto::sasl {
namespace {

TEST(Jaas, CommentsQuotesAndEscapes) {
  auto entries = parse_jaas_entries(R"(/* first; */ a.B$C REQUIRED // ignored="x";
      word=un_quoted-1.x 'quoted key' = 'say "hi"' path="a//b/*c*/;" / ignored="x"
      escapes="\"\\\t\101\351\477\q" empty="" twice=old twice=new user_jörg="ü";
      Second optional;)");
  ASSERT_TRUE(entries) << entries.error();
  ASSERT_EQ(entries->size(), 2U);
  EXPECT_EQ(entries->front().login_module, "a.B$C");
  decltype(JaasEntry::options) options{{"word", "un_quoted-1.x"},
                                       {"quoted key", "say \"hi\""},
                                       {"path", "a//b/*c*/;"},
                                       {"escapes", "\"\\\tAé'7q"},
                                       {"empty", ""},
                                       {"twice", "new"},
                                       {"user_jörg", "ü"}};
  EXPECT_EQ(entries->front().options, options);
  EXPECT_TRUE(entries->back().options.empty());
}

TEST(Jaas, ErrorsGiveAPositionAndNoText) {
  EXPECT_EQ(parse_jaas_entries("M required\n  a=b hunter2;").error(), "expected an equals sign in line 2, column 14");
  EXPECT_EQ(parse_jaas_entries("M required a='hunter2;").error(), "the quote in line 1, column 14 is not closed");
  for (const char* text : {"", ";", "M", "M hunter2;", "M required", "M required a=;", "M required a=\"hunter2;",
                           "M required a=hunter2@x;", "M required; hunter2", "M required /* ;", "M required a='\\"}) {
    auto entries = parse_jaas_entries(text);
    ASSERT_FALSE(entries) << text;
    EXPECT_FALSE(entries.error().contains("hunter2")) << entries.error();
  }
}

TEST(Jaas, FileSections) {
  auto sections = parse_jaas_file("KafkaServer { A required x=\"};\"; B optional; };\nsasl_ssl.KafkaServer {};");
  ASSERT_TRUE(sections) << sections.error();
  EXPECT_EQ(sections->at("KafkaServer").size(), 2U);
  EXPECT_EQ(sections->at("KafkaServer").front().options.at("x"), "};");
  EXPECT_TRUE(sections->at("sasl_ssl.KafkaServer").empty());
  for (const char* text : {"S", "S {", "S {}", "S { A required };", "S {}; S {};", "{};"})
    EXPECT_FALSE(parse_jaas_file(text)) << text;
}

}  // namespace
}  // namespace pelton::proto::sasl
