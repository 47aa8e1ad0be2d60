// Unless a test says otherwise, the expected values are the results of JDK 17 and Apache Kafka 4.4.0.
// tests/golden/syntax compares many more inputs.

#include <gtest/gtest.h>

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/config/client_metrics_keys.h"
#include "broker/core/config/java_expansion.h"
#include "broker/core/config/load_config.h"
#include "broker/security/tls/java_regex.h"
#include "reactor/base/java_values.h"
#include "storage/format/meta_properties.h"

namespace pelton::broker::java_syntax_test {
namespace {

TEST(JavaSyntax, Durations) {
  EXPECT_EQ(parse_java_duration_ms("pt1h"), 3'600'000);
  EXPECT_EQ(parse_java_duration_ms("+P1DT-1H"), 82'800'000);
  EXPECT_EQ(parse_java_duration_ms("-PT-0,5S"), 500);
  EXPECT_EQ(parse_java_duration_ms("PT5000000000.S"), 5'000'000'000'000);
  for (const char* text : {"P1W", "P1DT", "PT.5S", "PT1.5H", "PT-0.000000001S", " PT1H"})
    EXPECT_EQ(parse_java_duration_ms(text), std::nullopt) << text;
}

TEST(JavaSyntax, Numbers) {
  EXPECT_EQ(parse_java_long("+007"), 7);
  EXPECT_EQ(parse_java_long("-\uFF11\u0662"), -12);
  for (const char* text : {"", "+", "+-1", "1L", "0x1", "9223372036854775808"})
    EXPECT_FALSE(parse_java_long(text)) << text;
  for (const char* text : {"0.5f", "+.5D", "0x1p-1", "5e-1\x01"}) EXPECT_EQ(parse_java_double(text), 0.5) << text;
  for (const char* text : {"0x10", "0,5", "1 d", "d"}) EXPECT_FALSE(parse_java_double(text)) << text;
}

std::string replaced(std::string_view text, std::string_view pattern, std::string_view replacement) {
  auto compiled = java_regex::compile(pattern);
  return compiled ? java_regex::replace(text, **compiled, replacement, /*all=*/true) : "rejected";
}

TEST(JavaSyntax, Patterns) {
  EXPECT_EQ(replaced("abc&]", "[a-z&&[^b]]", "_"), "_b_&]");
  EXPECT_EQ(replaced("a1é", "[^a[0-9]]", "_"), "a1_");
  EXPECT_EQ(replaced("CN=ann,O=x", R"(CN=(?<user>\p{Alpha}+).*)", "${user}"), "ann");
  EXPECT_EQ(replaced("é", "", "-"), "-é-");
}

TEST(JavaSyntax, UnlikeJavaPatternsKeepTheSyntaxOfRe2AndRejectWhatItCannotMatch) {
  EXPECT_EQ(replaced("z1", "(?P<n>[[:alpha:]])", "_"), "_1");
  EXPECT_EQ(replaced("a[", "[[]", "_"), "a_");
  for (const char* pattern : {"(?<=a)b", "a++", R"((a)\1)", R"([\p{L}&&[^a]])"})
    EXPECT_EQ(replaced("", pattern, ""), "rejected") << pattern;
}

TEST(JavaSyntax, PatternsOfClientMetrics) {
  auto is_valid = [](const std::string& pattern) {
    return check_client_metrics({{"match", "client_id=" + pattern}}).error == proto::ErrorCode::kNone;
  };
  for (const char* pattern : {"\\Q(\\E+", "\\Q[", "[\\](]", "[]]", "(?!a).*"})
    EXPECT_TRUE(is_valid(pattern)) << pattern;
  for (const char* pattern : {"\\Qa\\E(", "[\\]", "[^"}) EXPECT_FALSE(is_valid(pattern)) << pattern;
}

TEST(JavaSyntax, AControllerAddressCanHaveAListenerName) {
  std::vector<std::string> notices;
  auto config = load_config({.overrides = {"process.roles=broker", "node.id=2", "controller.listener.names=C",
                                           "controller.quorum.voters=+1@C://host:9093"}},
                            notices);
  ASSERT_TRUE(config) << config.error().front();
  EXPECT_EQ(config->cluster.controllers.at(0).id, 1);
  EXPECT_EQ(config->cluster.controllers.at(0).host, "host");
}

TEST(JavaSyntax, MetaProperties) {
  auto meta = storage::parse_meta_properties("version 1\rnode.id: +7\rcluster.id=\\u00e9\\\n  x");
  ASSERT_TRUE(meta);
  EXPECT_EQ(meta->node_id, 7);
  EXPECT_EQ(meta->cluster_id, "éx");
}

TEST(JavaSyntax, UnlikeJavaMetaPropertiesOfPeltonKeepTheirClusterId) {
  auto meta = storage::parse_meta_properties("#\ncluster.id=a\\u\\t\\\nnode.id=1\nversion=1\n");
  ASSERT_TRUE(meta);
  EXPECT_EQ(meta->cluster_id, "aut\\");
}

// These values follow the source of the JDK's PropertyExpander and ConfigFile.
TEST(JavaSyntax, PropertiesInJaasFiles) {
  ConfigTexts properties{{"a", "${b}"}, {"user.home", "/own"}};
  java::add_predefined_properties(properties);
  ConfigTexts options{{"path", "${user.dir}${/}k${file.separator}"},
                      {"home", "${user.home}"},
                      {"once", "$${a}}"},
                      {"literal", "${{a}}${a}${{a}"},
                      {"open", "${a}${a"}};
  ASSERT_TRUE(java::expand_options(options, properties));
  const ConfigTexts expanded{{"path", std::filesystem::current_path().string() + "/k/"},
                             {"home", "/own"},
                             {"once", "$${b}}"},
                             {"literal", "${{a}}${b}${{a}"},
                             {"open", "${b}${a"}};
  EXPECT_EQ(options, expanded);

  options = {{"password", "${hunter2}"}};
  const auto refused = java::expand_options(options, properties);
  ASSERT_FALSE(refused);
  EXPECT_TRUE(refused.error().contains("password") && !refused.error().contains("hunter2")) << refused.error();
  properties["java.security.auth.login.config"] = "=file://${user.home}${/}jaas.conf";
  EXPECT_EQ(java::jaas_file_path(properties), "/own/jaas.conf");
}

}  // namespace
}  // namespace pelton::broker::java_syntax_test
