// What Apache Kafka's own class says of the same rules: tests/golden/principals.
#include "broker/security/tls/principal_mapping.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace pelton::broker::principal_mapping_test {
namespace {

constexpr std::string_view kSubject = "CN=kafka1.example,OU=Service Users,O=Org,C=DE";

std::optional<std::string> name_by(std::string_view rules, std::string_view subject = kSubject) {
  auto mapping = PrincipalMapping::parse(rules);
  if (mapping) return mapping->name_of(subject);
  ADD_FAILURE() << mapping.error();
  return std::nullopt;
}

std::string error_of(std::string_view rules) {
  auto mapping = PrincipalMapping::parse(rules);
  return mapping ? "(no error)" : mapping.error();
}

TEST(PrincipalMapping, DefaultIsTheWholeSubject) { EXPECT_EQ(name_by("DEFAULT"), kSubject); }

TEST(PrincipalMapping, TheFirstRuleThatFitsCounts) {
  constexpr std::string_view kRules =
      "RULE:^CN=(.*?),OU=Admins.*$/admin-$1/, RULE:^CN=(.*?),OU=(.*?),O=.*$/$1@$2/U, DEFAULT";
  EXPECT_EQ(name_by(kRules), "KAFKA1.EXAMPLE@SERVICE USERS");
  EXPECT_EQ(name_by(kRules, "CN=ann,OU=Admins"), "admin-ann");
  EXPECT_EQ(name_by(kRules, "CN=ann"), "CN=ann");
}

TEST(PrincipalMapping, NoRuleNoName) { EXPECT_EQ(name_by("RULE:^CN=(.*?),OU=Admins.*$/$1/"), std::nullopt); }

TEST(PrincipalMapping, SaysWhatIsWrongWithARule) {
  EXPECT_EQ(error_of("RULE:^CN=(.*)$"), "\"RULE:^CN=(.*)$\" is neither DEFAULT nor RULE:pattern/replacement/ with an "
                                        "optional L or U suffix");
  EXPECT_THAT(error_of("RULE:CN=(.*/$1/"), testing::HasSubstr("missing )"));
  EXPECT_EQ(error_of("RULE:CN=.*/$1/"), "the replacement \"$1\" names a group that \"CN=.*\" does not have");
  EXPECT_THAT(error_of("DEFAULT DEFAULT"), testing::HasSubstr("neither DEFAULT"));
}

}  // namespace
}  // namespace pelton::broker::principal_mapping_test
