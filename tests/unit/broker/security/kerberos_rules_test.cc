#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <string_view>

#include "broker/security/kerberos/name_rules.h"

namespace pelton::broker::kerberos_rules_test {
namespace {

using testing::HasSubstr;

// Returns the user or the error.
std::string outcome(std::string_view text, std::string_view principal) {
  auto rules = kerberos::NameRules::parse(text);
  if (!rules) return rules.error();
  auto user = rules->user_of(principal, "HOME");
  return user ? *user : user.error();
}

TEST(KerberosRules, DefaultAdmitsOnlyTheDefaultRealm) {
  EXPECT_EQ(outcome("DEFAULT", "svc/host@HOME"), "svc");
  EXPECT_THAT(outcome("DEFAULT", "svc/host@OTHER"), HasSubstr("no rule"));
  EXPECT_THAT(outcome("", "alice@HOME"), HasSubstr("no rule"));
}

TEST(KerberosRules, TheFirstMatchingRuleDecides) {
  constexpr std::string_view kRules = "RULE:[2:$1@$0](.*@OTHER)s/@.*///L, RULE:[1:$1](a.*)/U, RULE:[1:x](), DEFAULT";
  EXPECT_EQ(outcome(kRules, "Bob/h@OTHER"), "bob");
  EXPECT_EQ(outcome(kRules, "alice@HOME"), "ALICE");
  EXPECT_EQ(outcome(kRules, "carol@HOME"), "carol");
  EXPECT_THAT(outcome(kRules, "Bob/h@OTHER.TOO"), HasSubstr("no rule"));
}

TEST(KerberosRules, SubstitutionsFollowJava) {
  EXPECT_EQ(outcome("RULE:[1:$1]s/a/o/", "banana@HOME"), "bonana");
  EXPECT_EQ(outcome("RULE:[1:$1]s/a/o/g/U", "banana@HOME"), "BONONO");
  EXPECT_EQ(outcome("RULE:[1:$1]s/.*/x/g", "banana@HOME"), "xx");
  EXPECT_EQ(outcome(R"(RULE:[2:$2.$1]s/(.*)\.(.*)/$2\$$1/L)", "A/B@HOME"), "a$b");
}

TEST(KerberosRules, AnInvalidResultDoesNotFallThrough) {
  for (const char* rules : {"RULE:[1:$1@$0],DEFAULT", "RULE:[1:$1]s/.*//,DEFAULT"})
    EXPECT_THAT(outcome(rules, "alice@HOME"), HasSubstr("is empty or contains"));
}

TEST(KerberosRules, AmbiguousPrincipalsAreRefused) {
  for (const char* principal : {"a", "a/b/c@HOME", R"(a\@HOME@OTHER)", R"(a\/b@HOME)", "@HOME", "a@", "a\n@HOME"})
    EXPECT_THAT(outcome("DEFAULT", principal), HasSubstr("is neither")) << principal;
}

TEST(KerberosRules, InvalidRulesAreRefused) {
  for (const char* rules : {"default", "DEFAULT/L", "RULE:[:$1]", "RULE:[1:$2]", "RULE:[1:$]", "RULE:[1:$1]([)",
                            "RULE:[1:$1]s/(a)/$2/", "RULE:[1:$1]/L/g", "RULE:[1:$1]s/(?=a)//"})
    EXPECT_THAT(outcome(rules, "a@HOME"), HasSubstr("invalid rule")) << rules;
}

}  // namespace
}  // namespace pelton::broker::kerberos_rules_test
