// Describes the commands of pelton-cli, and parses a command line according to such a description.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pelton/error.h"

namespace pelton::cli {

using client::Error;
using client::ErrorCode;
using client::Expected;

class Arguments;

struct Option {
  std::string_view name;
  std::string_view placeholder;  // It is empty if the option takes no value.
  std::string_view help;
  bool repeatable = false;
};

struct Command {
  std::string_view name;  // It has one or two words.
  std::string_view summary;
  std::string_view positional;  // The option whose value may also be given without its name.
  std::vector<Option> options;  // The options that all commands share are not listed.
  std::string_view notes;
  Error (*run)(Arguments& arguments);
  bool offline = false;  // The command works on files, so it has no connection options.
};

// A command returns check_failed() if it could run its check and the result is negative. The exit code is then 4, and
// the reason goes to standard error unless it is empty. The library does not use this code.
constexpr auto kCheckFailed = static_cast<ErrorCode>(-1000);
inline Error check_failed(std::string reason = {}) { return {kCheckFailed, std::move(reason)}; }

// Both functions include the shared options. `name` may be a short flag.
const Option* find_option(const Command& command, std::string_view name);
std::vector<std::string_view> option_names(const Command& command);
std::string help_text(const Command& command);
std::optional<int64_t> parse_integer(std::string_view text);

// The options of one command line. It remembers the first usage error, and a getter returns its default after an error.
// A command reads all of its options and checks error() before it has any effect.
class Arguments {
 public:
  using Pairs = std::map<std::string, std::string>;

  Arguments(const Command& command, std::span<const std::string_view> words);

  [[nodiscard]] bool has(std::string_view name) const { return values_.contains(name); }
  [[nodiscard]] std::string text(std::string_view name, std::string_view fallback = {}) const;
  // Returns the values of a repeatable option.
  [[nodiscard]] std::vector<std::string> texts(std::string_view name) const;
  // Replaces the escapes \n, \r, \t, \0, \\ and \xHH in a part of an option's value.
  std::string unescaped(std::string_view name, std::string_view value);
  std::string required_text(std::string_view name);
  std::optional<int64_t> number(std::string_view name, int64_t min, int64_t max = INT64_MAX);
  int64_t required_number(std::string_view name, int64_t min, int64_t max = INT64_MAX);
  // Returns the values of a repeatable option of the form NAME=VALUE. The last value for a name wins.
  Pairs pairs(std::string_view name);
  // Fails if more than one of the options is present.
  void exclusive(const std::vector<std::string_view>& names);

  void fail(std::string message);
  [[nodiscard]] const Error& error() const { return error_; }

 private:
  void add(const Option& option, std::string_view value);

  std::map<std::string_view, std::vector<std::string_view>> values_;
  Error error_;
};

// Reads the NAME=VALUE settings of an option such as --reader-property. Errors go to the Arguments.
class Settings {
 public:
  Settings(Arguments& arguments, std::string_view option)
      : arguments_(arguments), option_(option), unread_(arguments.pairs(option)) {}

  std::optional<std::string> text(const std::string& name);
  bool flag(const std::string& name, bool fallback);
  // Fails if a setting was never read.
  void finish();

 private:
  Arguments& arguments_;
  std::string_view option_;
  Arguments::Pairs unread_;
};

}  // namespace pelton::cli
