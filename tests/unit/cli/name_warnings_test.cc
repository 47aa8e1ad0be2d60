#include "tools/cli/rules/name_warnings.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

namespace pelton::cli {
namespace {

using client::AclResourceType;

std::string only_acl_warning(const std::string& principal, AclResourceType type, const std::string& name) {
  const auto warnings = acl_warnings({.resource_type = type, .resource_name = name, .principal = principal});
  EXPECT_LE(warnings.size(), 1U);
  return warnings.empty() ? "" : warnings.front();
}

TEST(NameWarnings, PrincipalsThatMatchNobody) {
  const std::vector<std::pair<std::string, std::string>> mistakes = {
      {"User:alice, User:bob", "not a list"},
      {"User:alice,bob", "not a list"},
      {"User:CN=a,User:CN=b", "not a list"},
      {"user:alice", "starts with User:"},
      {"Group:staff", "starts with User:"},
      {"User:User:alice", "twice"},
      {"“User:alice”", "quotes"},
      {"User:„alice“", "quotes"},
      {"User:'alice'", "quotes"},
      {"User: alice", "blanks"},
      {"User :alice", "blanks"},
      {"User:alice bob", "blanks"},
      {"User:CN=a, OU=b", "blanks"},
      {"User:alice\u00a0", "invisible"},
      {"User:${APP}", "placeholders"},
      {"User:$APP", "placeholders"},
      {"User:{{ app }}", "placeholders"},
      {"User:app-*", "wildcard"},
      {"User:anonymous", "ANONYMOUS"},
      {"User:cn=alice,o=acme", "upper case"},
      {"User:CN=alice,Ou=acme", "upper case"},
  };
  for (const auto& [principal, reason] : mistakes) {
    EXPECT_TRUE(only_acl_warning(principal, AclResourceType::kTopic, "t").contains(reason)) << principal;
    EXPECT_TRUE(only_acl_warning("User:a", AclResourceType::kUser, principal).contains(reason)) << principal;
  }
}

TEST(NameWarnings, OrdinaryPrincipals) {
  for (const char* principal :
       {"User:*", "User:ANONYMOUS", "User:jörg", "User:O’Brien", "User:HOST$", "User:system:serviceaccount:a:b",
        "User:a/b@EXAMPLE.COM", "User:CN=Alice Smith,OU=Sales,O=Example\\, Inc.", "User:CN=a,O=\"Example, Inc.\"",
        "User:CN=*.example.com"}) {
    EXPECT_EQ(only_acl_warning(principal, AclResourceType::kTopic, "*"), "");
  }
}

TEST(NameWarnings, Quotas) {
  EXPECT_TRUE(name_warning("client-id", "app-*").contains("wildcard"));
  EXPECT_TRUE(name_warning("user", "anonymous").contains("ANONYMOUS"));
  EXPECT_TRUE(name_warning("user", "cn=alice").contains("upper case"));
  EXPECT_TRUE(name_warning("user", "User:alice").contains("prefix"));
  EXPECT_TRUE(name_warning("client-id", "*").contains("defaults"));
  EXPECT_EQ(name_warning("client-id", "anonymous"), "");
}

TEST(NameWarnings, Resources) {
  for (auto type : {AclResourceType::kTopic, AclResourceType::kGroup, AclResourceType::kTransactionalId}) {
    for (const char* name : {"g1, g2", "g1,g2", "${ENV}.orders", "“orders”", "orders ", "orders-*"}) {
      EXPECT_NE(only_acl_warning("User:a", type, name), "") << name;
    }
    for (const char* name : {"*", "prod.orders_v-2"}) EXPECT_EQ(only_acl_warning("User:a", type, name), "");
  }
  EXPECT_NE(only_acl_warning("User:a", AclResourceType::kTopic, "büro"), "");
  EXPECT_EQ(only_acl_warning("User:a", AclResourceType::kGroup, "büro"), "");
}

}  // namespace
}  // namespace pelton::cli
