// TopicPattern: matches topic names for a classic group, whose coordinator does not resolve patterns. It translates the
// common part of RE2's syntax for regcomp(3) and rejects the rest, so that applications need not link RE2.
#pragma once

#include <regex.h>

#include <memory>
#include <string>
#include <string_view>

#include "pelton/error.h"

namespace pelton::client::detail {

class TopicPattern {
 public:
  static Expected<TopicPattern> compile(std::string_view pattern);
  // Returns whether the whole name matches.
  [[nodiscard]] bool matches(const std::string& name) const;

 private:
  struct Free {
    void operator()(regex_t* regex) const;
  };
  std::unique_ptr<regex_t, Free> regex_;
};

}  // namespace pelton::client::detail
