// QueryString reads the query string of a JSON route. Every accessor returns a usable value and records the first
// problem, which error() reports after the route has read all that it knows.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace pelton::broker {

// Returns no value unless the whole text is a number.
std::optional<uint64_t> parse_unsigned(std::string_view text, int base = 10);

class QueryString {
 public:
  static constexpr size_t kDefaultLimit = 100;
  static constexpr size_t kMaxLimit = 500;

  explicit QueryString(std::string_view query);

  std::optional<std::string> text(std::string_view name);
  std::string required_text(std::string_view name);
  bool flag(std::string_view name, bool fallback);
  size_t limit();
  // Returns the cursor of a listing that is ordered by a number, or 0.
  uint64_t numeric_cursor();

  void reject(std::string message);
  // A parameter that no accessor has read is an error too.
  std::optional<std::string> error() const;

 private:
  std::map<std::string, std::string, std::less<>> unread_;
  std::optional<std::string> error_;
};

// Matches texts that contain the parameter `filter`, ignoring the case of ASCII letters.
class Filter {
 public:
  explicit Filter(QueryString& parameters);
  bool empty() const { return needle_.empty(); }
  bool matches(std::string_view text) const;

 private:
  std::string needle_;
};

}  // namespace pelton::broker
