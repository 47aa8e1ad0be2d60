// Reads typed values from Properties. It remembers the first error and the names that were asked for, so that finish()
// can report a misspelt property with a suggestion. A getter returns its default after an error.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "pelton/error.h"
#include "pelton/properties.h"

namespace pelton::client::detail {

class PropertyReader {
 public:
  // `properties` must outlive the reader.
  explicit PropertyReader(const Properties& properties) : properties_(properties) {}

  [[nodiscard]] bool is_set(std::string_view name) const;
  int64_t number(std::string_view name, int64_t fallback, int64_t min = 0, int64_t max = INT32_MAX);
  bool flag(std::string_view name, bool fallback);
  std::string text(std::string_view name, std::string_view fallback = {});
  std::string untrimmed_text(std::string_view name);
  std::vector<std::string> list(std::string_view name, std::string_view fallback = {});
  // Returns the index of the value in `choices`, ignoring case.
  size_t choice(std::string_view name, std::initializer_list<std::string_view> choices, size_t fallback);
  // Accepts properties of the Java clients that have no effect here.
  void ignore(std::initializer_list<std::string_view> names);
  void ignore_prefix(std::string_view prefix);
  // Fails if the property is set. `instead` says what the user can do.
  void refuse(std::string_view name, std::string_view instead);
  void fail(std::string message);

  // Returns the names that have been asked for or ignored.
  [[nodiscard]] const std::set<std::string, std::less<>>& known() const { return known_; }
  // Returns the first error, or an error for the first property that was never asked for.
  [[nodiscard]] Error finish() const;

 private:
  // Marks the property as known, and returns its trimmed value if it is set and no error has occurred.
  std::optional<std::string_view> find(std::string_view name);
  void reject(std::string_view name, std::string_view value, std::string_view expected);

  const Properties& properties_;
  std::set<std::string, std::less<>> known_;
  Error error_;
};

}  // namespace pelton::client::detail
