#include "broker/core/acl/acl_store.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <map>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/core/acl/acl_scan.h"
#include "broker/core/acl/host_key.h"
#include "proto/messages/metadata_records.h"

namespace pelton::broker::acl_store_test {
namespace {

using enum Operation;
using Text = std::string_view;

Uuid id_of(uint32_t number) { return Uuid::from_random(number / 7, number % 7); }

void add(AclStore& store, uint32_t number, const AclBinding& acl) {
  store.apply(proto::AccessControlEntryRecord{.id = id_of(number),
                                              .resource_type = std::to_underlying(acl.type),
                                              .resource_name = acl.name,
                                              .pattern_type = std::to_underlying(acl.pattern),
                                              .principal = acl.principal,
                                              .host = acl.host,
                                              .operation = std::to_underlying(acl.operation),
                                              .permission_type = std::to_underlying(acl.permission)});
}

AclBinding topic_acl(Text name, Operation operation, Permission permission = Permission::kAllow) {
  return {ResourceType::kTopic, name, PatternType::kLiteral, "User:a", "*", operation, permission};
}

constexpr auto kNames = std::to_array<Text>({"*", "*a", "a", "ab", "abc", "abd", "b", "hard", "\xc3\xa9", "\xc3\xa8"});
constexpr auto kPrincipals = std::to_array<Text>({"User:a", "User:ab", "User:*", "Group:*", "User:b"});
constexpr auto kAddresses = std::to_array<Text>({"10.0.0.1", "10.0.0.10", "10.1.0.1", "::1"});
constexpr std::array kTypes{ResourceType::kTopic, ResourceType::kGroup, ResourceType::kUser};
constexpr std::array kOperations{kAll,   kRead,     kWrite,           kCreate,       kDelete,
                                 kAlter, kDescribe, kDescribeConfigs, kAlterConfigs, kTwoPhaseCommit};

// Each host of an ACL, with a mark for each of kAddresses that it applies to.
using Host = std::pair<Text, Text>;
constexpr auto kHosts = std::to_array<Host>({{"*", "xxxx"},
                                             {"*", "xxxx"},
                                             {"10.0.0.1", "x---"},
                                             {"10.0.0.1/32", "x---"},
                                             {"10.0.0.77/16", "xx--"},
                                             {"0.0.0.0/0", "xxx-"},
                                             {"0:0:0:0:0:0:0:1", "---x"},
                                             {"::/64", "---x"},
                                             {"::1", "----"},
                                             {"localhost", "----"}});

// The rules as the documentation states them, applied to a list.
struct Model {
  std::map<uint32_t, AclBinding> acls;

  static bool covers(const AclBinding& acl, Text name) {
    return acl.pattern == PatternType::kPrefixed ? name.starts_with(acl.name) : acl.name == name || acl.name == "*";
  }
  static bool is_for(const AclBinding& acl, const AclClient& client) {
    Text marks = std::ranges::find(kHosts, acl.host, &Host::first)->second;
    return (acl.principal == client.principal || acl.principal == "User:*") &&
           marks[std::ranges::find(kAddresses, client.address) - kAddresses.begin()] == 'x';
  }
  static bool implies(Operation granted, Operation wanted) {
    if (wanted == kDescribeConfigs) return granted == kAlterConfigs;
    return wanted == kDescribe && (granted == kRead || granted == kWrite || granted == kDelete || granted == kAlter);
  }

  bool allows(const AclClient& client, Operation operation, ResourceType type, Text name) const {
    bool found = false;
    bool allowed = false;
    for (const auto& [id, acl] : acls) {
      if (acl.type != type || !covers(acl, name)) continue;
      found = true;
      if (!is_for(acl, client)) continue;
      bool same = acl.operation == operation || acl.operation == kAll;
      if (acl.permission == Permission::kDeny && same) return false;
      if (acl.permission == Permission::kAllow && (same || implies(acl.operation, operation))) allowed = true;
    }
    return found ? allowed : client.allowed_without_acls;
  }

  bool allows_any(const AclClient& client, Operation operation, ResourceType type) const {
    if (allows(client, operation, type, "hardcode")) return true;
    std::vector<AclBinding> grants;
    std::vector<AclBinding> denials;
    for (const auto& [id, acl] : acls) {
      if (acl.type != type || !is_for(acl, client) || (acl.operation != operation && acl.operation != kAll)) continue;
      (acl.permission == Permission::kAllow ? grants : denials).push_back(acl);
    }
    auto is_wildcard = [](const AclBinding& acl) { return acl.pattern == PatternType::kLiteral && acl.name == "*"; };
    if (std::ranges::any_of(denials, is_wildcard)) return false;
    return std::ranges::any_of(grants, [&](const AclBinding& grant) {
      return is_wildcard(grant) || std::ranges::none_of(denials, [&](const AclBinding& denial) {
               return covers(denial, grant.name) &&
                      (denial.pattern == PatternType::kPrefixed || grant.pattern == PatternType::kLiteral);
             });
    });
  }
};

class History {
 public:
  explicit History(uint32_t seed) : random_(seed), ids_(4 + 3 * seed) {}

  // Changes a version, or copies one. Every version may change, and none may affect another.
  void step() {
    auto& [store, model] = versions_[random_() % versions_.size()];
    uint32_t id = random_() % ids_;
    if (random_() % 40 == 0) {
      versions_[random_() % versions_.size()] = std::pair(store, model);
    } else if (random_() % 3 == 0) {
      store.apply(proto::RemoveAccessControlEntryRecord{.id = id_of(id)});
      model.acls.erase(id);
    } else {
      bool duplicate = !model.acls.empty() && random_() % 8 == 0;
      AclBinding acl = duplicate ? model.acls.begin()->second : any_acl();
      add(store, id, acl);
      model.acls[id] = acl;
    }
    for (const auto& version : versions_) compare(version.first, version.second);
  }

  std::array<size_t, 2> decisions{};  // It counts the denials and the grants.

 private:
  template <class Values>
  auto pick(const Values& values) -> Values::value_type {
    return values[random_() % values.size()];
  }

  AclBinding any_acl() {
    return {pick(kTypes),
            pick(kNames),
            pick(std::array{PatternType::kLiteral, PatternType::kPrefixed}),
            pick(kPrincipals),
            pick(kHosts).first,
            pick(kOperations),
            random_() % 4 == 0 ? Permission::kDeny : Permission::kAllow};
  }

  void compare(const AclStore& store, const Model& model) {
    size_t bytes = 0;
    for (const auto& [id, acl] : model.acls) bytes += acl.text_bytes();
    ASSERT_EQ(std::pair(store.size(), store.text_bytes()), std::pair(model.acls.size(), bytes));
    uint32_t id = random_() % ids_;
    ASSERT_EQ(store.contains(id_of(id)), model.acls.contains(id));
    AclBinding probe = model.acls.contains(id) ? model.acls.at(id) : any_acl();
    if (random_() % 2 == 0) probe.host = pick(kHosts).first;
    ASSERT_EQ(store.contains(probe), std::ranges::any_of(model.acls, [&](auto& acl) { return acl.second == probe; }));

    AclClient client{pick(kPrincipals), pick(kAddresses), random_() % 3 == 0};
    Operation operation = kOperations[1 + random_() % (kOperations.size() - 1)];
    std::string name = std::string(probe.name) + (random_() % 3 == 0 ? "c" : "");
    bool allowed = model.allows(client, operation, probe.type, name);
    ++decisions[allowed ? 1 : 0];
    ASSERT_EQ(store.allows(client, operation, probe.type, name), allowed);
    ASSERT_EQ(store.allows_any(client, operation, probe.type), model.allows_any(client, operation, probe.type));
    compare_scan(store, model, probe);
  }

  void compare_scan(const AclStore& store, const Model& model, const AclBinding& probe) {
    AclFilter filter{.pattern = pick(std::array{PatternType::kAny, PatternType::kMatch, probe.pattern})};
    if (random_() % 2 == 0) filter.type = probe.type;
    if (random_() % 2 == 0) filter.name = probe.name;
    if (random_() % 3 == 0) filter.principal = probe.principal;
    if (random_() % 4 == 0) filter.host = probe.host;
    if (random_() % 4 == 0) filter.operation = probe.operation;
    if (random_() % 4 == 0) filter.permission = probe.permission;
    std::multiset<AclBinding> expected;
    for (const auto& [id, acl] : model.acls) {
      if (filter.matches(acl)) expected.insert(acl);
    }
    AclScan scan(store, filter);
    std::vector<const StoredAcl*> found;
    for (size_t steps = 1; !scan.run(steps, found);) steps = 1 + random_() % 20;
    std::multiset<AclBinding> scanned;
    for (const StoredAcl* acl : found) scanned.insert(acl->binding);
    ASSERT_TRUE(scanned == expected) << scanned.size() << " ACLs instead of " << expected.size();
  }

  std::mt19937 random_;
  uint32_t ids_;
  std::array<std::pair<AclStore, Model>, 3> versions_;
};

TEST(AclStore, AgreesWithAListThroughChangesAndCopies) {
  std::array<size_t, 2> decisions{};
  for (uint32_t seed = 0; seed < 40 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    History history(seed);
    for (int step = 0; step < 500 && !HasFailure(); ++step) history.step();
    for (size_t i = 0; i < decisions.size(); ++i) decisions[i] += history.decisions[i];
  }
  EXPECT_GT(std::ranges::min(decisions), 3000U) << "both outcomes must be common";
}

TEST(AclStore, DenyImpliesNoOtherOperation) {
  AclStore store;
  add(store, 1, topic_acl("t", kRead));
  add(store, 2, topic_acl("*", kRead, Permission::kDeny));
  EXPECT_FALSE(store.allows({"User:a", "10.0.0.1"}, kRead, ResourceType::kTopic, "t"));
  EXPECT_TRUE(store.allows({"User:a", "10.0.0.1"}, kDescribe, ResourceType::kTopic, "t"));
}

TEST(AclStore, StoredAclsWithUnknownCodesGrantNothingAndCanBeRemoved) {
  for (int code : {-128, -1, 0, 1, 16, 127}) {
    std::array acls{topic_acl("t", kRead), topic_acl("t", kRead), topic_acl("t", kRead), topic_acl("t", kRead)};
    acls[0].type = static_cast<ResourceType>(code);
    acls[1].pattern = static_cast<PatternType>(code);
    acls[2].operation = static_cast<Operation>(code);
    acls[3].permission = static_cast<Permission>(code);
    for (const AclBinding& acl : acls) {
      AclStore store;
      add(store, 1, acl);
      EXPECT_FALSE(store.allows({"User:a", "10.0.0.1"}, kRead, ResourceType::kTopic, "t"));
      EXPECT_FALSE(store.allows_any({"User:a", "10.0.0.1"}, kRead, ResourceType::kTopic));
      EXPECT_NE(check_new_acl(acl), "");
      size_t steps = 100;
      std::vector<const StoredAcl*> found;
      EXPECT_TRUE(AclScan(store, {}).run(steps, found));
      EXPECT_EQ(found.size(), 1U);
      store.apply(proto::RemoveAccessControlEntryRecord{.id = id_of(1)});
      EXPECT_TRUE(store.allows({"User:a", "10.0.0.1", true}, kRead, ResourceType::kTopic, "t"));
    }
  }
}

TEST(AclScan, AFilterWithANameDoesNotVisitOtherResources) {
  AclStore store;
  for (uint32_t i = 0; i < 5000; ++i) add(store, i, topic_acl("topic-" + std::to_string(i), kRead));
  for (PatternType pattern : {PatternType::kAny, PatternType::kMatch, PatternType::kLiteral}) {
    size_t steps = 10;
    std::vector<const StoredAcl*> found;
    EXPECT_TRUE(AclScan(store, {.name = "topic-12", .pattern = pattern}).run(steps, found));
    EXPECT_EQ(found.size(), 1U);
  }
}

TEST(HostKey, AppliesToTheAddressesThatJavaWouldMatch) {
  auto applies = [](Text host, Text client) {
    return HostKey::of_client(client).text().starts_with(HostKey::of_acl(host).text());
  };
  EXPECT_TRUE(applies("10.0.0.1", "::ffff:10.0.0.1"));
  EXPECT_TRUE(applies("2001:db8:0:0:0:0:0:a", "2001:db8::a"));
  EXPECT_TRUE(applies("10.0.0.0/31", "10.0.0.1"));
  EXPECT_TRUE(applies("010.0.0.0/8", "10.255.255.255"));
  EXPECT_TRUE(applies("2001:DB8::/33", "2001:db8:7fff::1"));
  EXPECT_TRUE(applies("*", ""));
  EXPECT_FALSE(applies("10.0.0.0/31", "10.0.0.2"));
  EXPECT_FALSE(applies("2001:db8::/33", "2001:db8:8000::1"));
  EXPECT_FALSE(applies("::/0", "10.0.0.1"));
  EXPECT_FALSE(applies("?", ""));
  for (Text host :
       {"2001:db8::a", "2001:DB8:0:0:0:0:0:A", "010.0.0.1", "10.0.0.1 ", "10.0.0.0/33", "10.0.0/8", "10.0.0.0/",
        "10.0.0.0/-1", "10.0.0.0/8/8", "10.0.0.256/8", "1.2.3.4.5/8", "::/129", "/8", "::ffff:10.0.0.0/8", ""}) {
    EXPECT_FALSE(HostKey::of_acl(host).is_valid()) << host;
  }
}

}  // namespace
}  // namespace pelton::broker::acl_store_test
