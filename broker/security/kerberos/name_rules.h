// Turns a Kerberos principal into a user name by sasl.kerberos.principal.to.local.rules.
//
// A rule is DEFAULT or RULE:[count:format](filter)s/pattern/replacement/g/L, in which everything after the brackets is
// optional. The first rule that matches decides. The object never changes after parse(), and any thread may use it.
#pragma once

#include <re2/re2.h>

#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "reactor/base/result.h"

namespace pelton::broker::kerberos {

class NameRules {
 public:
  // Commas separate the rules.
  static Result<NameRules, std::string> parse(std::string_view text);

  // The name is never empty, and contains neither "/" nor "@". The error is a reason for the audit log.
  [[nodiscard]] Result<std::string, std::string> user_of(std::string_view principal,
                                                         std::string_view default_realm) const;

 private:
  struct Rule {
    static Result<Rule, std::string> parse(std::string_view text);
    // The parts are the realm and then the components of the principal.
    [[nodiscard]] std::optional<std::string> apply(std::span<const std::string_view> parts,
                                                   std::string_view default_realm) const;

    bool is_default = false;
    size_t components = 0;
    std::string format;
    std::unique_ptr<re2::RE2> filter;
    std::unique_ptr<re2::RE2> pattern;
    std::string replacement;
    bool replaces_all = false;
    std::string letter_case;  // It is "L", "U" or empty.
  };

  std::vector<Rule> rules_;
};

}  // namespace pelton::broker::kerberos
