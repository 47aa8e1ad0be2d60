// PrincipalMapping: from the subject of a client's certificate to its principal, by Apache Kafka's
// ssl.principal.mapping.rules: "RULE:pattern/replacement/[LU]" and "DEFAULT", separated by commas; the first rule
// that fits counts.
//
// Immutable after parse(); any thread may call it. Patterns are RE2's: what a client puts into a certificate is
// matched in linear time. That leaves out what RE2 does not have (look-around, back references in the pattern,
// possessive quantifiers); such a rule is refused when the broker starts. L and U change ASCII letters.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "reactor/base/result.h"

namespace re2 {
class RE2;
}

namespace pelton::broker {

class PrincipalMapping {
 public:
  // The error is the end of a sentence.
  static Result<PrincipalMapping, std::string> parse(std::string_view rules);
  PrincipalMapping(PrincipalMapping&&) noexcept;
  PrincipalMapping& operator=(PrincipalMapping&&) noexcept;
  ~PrincipalMapping();

  // `subject`: in RFC 2253 form, as Java's X500Principal.getName() prints it. The name without "User:"; nullopt: no
  // rule fits, and the client is not to be let in.
  std::optional<std::string> name_of(std::string_view subject) const;

 private:
  enum class Letters : uint8_t { kKeep, kLower, kUpper };
  struct Rule {
    std::unique_ptr<re2::RE2> pattern;  // nullptr: DEFAULT
    std::string replacement;
    Letters letters = Letters::kKeep;
  };
  class Parser;

  PrincipalMapping();
  static std::optional<std::string> apply(const Rule& rule, std::string_view subject);

  std::vector<Rule> rules_;
};

}  // namespace pelton::broker
