// An ACL, and a filter that selects ACLs. The codes are Apache Kafka's, and may be invalid if they come from a request.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string_view>

#include "broker/core/acl/acl.h"

namespace pelton::broker {

enum class PatternType : int8_t { kNone = 0, kAny = 1, kMatch = 2, kLiteral = 3, kPrefixed = 4 };
enum class Permission : int8_t { kNone = 0, kAny = 1, kDeny = 2, kAllow = 3 };

inline constexpr std::string_view kAclWildcard = "*";  // It stands for every literal name, or for every host.
inline constexpr std::string_view kEveryPrincipal = "User:*";

// The binding does not own its texts.
struct AclBinding {
  ResourceType type = ResourceType::kNone;
  std::string_view name;
  PatternType pattern = PatternType::kNone;
  std::string_view principal;
  std::string_view host;
  Operation operation = Operation::kNone;
  Permission permission = Permission::kNone;

  size_t text_bytes() const { return name.size() + principal.size() + host.size(); }
  friend auto operator<=>(const AclBinding&, const AclBinding&) = default;
};

// A text that is absent, like the code kAny, matches every ACL.
struct AclFilter {
  ResourceType type = ResourceType::kAny;
  std::optional<std::string_view> name;
  PatternType pattern = PatternType::kAny;  // kMatch selects every pattern that applies to the resource `name`.
  std::optional<std::string_view> principal;
  std::optional<std::string_view> host;
  Operation operation = Operation::kAny;
  Permission permission = Permission::kAny;

  bool matches(const AclBinding& acl) const;
  bool has_valid_codes() const;
};

// Returns whether a binding or a filter has the code UNKNOWN, which makes the whole request malformed.
template <class Terms>
bool has_unknown_code(const Terms& terms) {
  return terms.type == ResourceType::kNone || terms.pattern == PatternType::kNone ||
         terms.operation == Operation::kNone || terms.permission == Permission::kNone;
}

// These return whether an ACL may have the code.
constexpr bool is_specific(ResourceType type) { return type >= ResourceType::kTopic && type <= ResourceType::kUser; }
constexpr bool is_specific(PatternType type) { return type == PatternType::kLiteral || type == PatternType::kPrefixed; }
constexpr bool is_specific(Operation code) { return code >= Operation::kAll && code <= Operation::kTwoPhaseCommit; }
constexpr bool is_specific(Permission code) { return code == Permission::kDeny || code == Permission::kAllow; }

// Returns the reason why the ACL cannot be created, or an empty text.
std::string_view check_new_acl(const AclBinding& acl);

// These return the names that kafka-acls.sh accepts.
std::string_view name_of(Operation operation);
std::string_view name_of(ResourceType type);

}  // namespace pelton::broker
