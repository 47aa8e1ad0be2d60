// Reads typed values from Properties. It remembers all errors and the names that were asked for, so that finish()
// can report a misspelt property with a suggestion. A getter returns its default if the value is invalid.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pelton/error.h"
#include "pelton/properties.h"

namespace pelton::client::detail {

class PropertyReader {
 public:
  explicit PropertyReader(const Properties& properties) : entries_(properties.entries()) {}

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
  [[nodiscard]] size_t error_count() const { return errors_.size(); }
  void log_to(LogSink log) { log_ = std::move(log); }
  void warn(std::string_view message) const;

  // These methods translate properties before they are read. They do not mark a name as known.
  [[nodiscard]] const Properties::Map& entries() const { return entries_; }
  [[nodiscard]] std::string_view peek(std::string_view name) const;
  void set(std::string_view name, std::string value);
  void rename(std::string_view from, std::string_view to, std::string value);
  // Returns the name that the user wrote, for messages.
  [[nodiscard]] std::string_view spelling(std::string_view name) const;
  // If the property is set but never asked for, finish() warns instead of failing. `name` must outlive the reader.
  void tolerate(std::string_view name) { tolerated_.push_back(name); }

  // Returns the names that have been asked for or ignored.
  [[nodiscard]] const std::set<std::string, std::less<>>& known() const { return known_; }
  // Returns one error that lists all mistakes, including the properties that were never asked for.
  [[nodiscard]] Error finish() const;

 private:
  // Marks the property as known, and returns its trimmed value if it is set.
  std::optional<std::string_view> find(std::string_view name);
  void reject(std::string_view name, std::string_view value, std::string_view expected);

  Properties::Map entries_;
  Properties::Map spellings_;
  std::set<std::string, std::less<>> known_;
  std::vector<std::string_view> tolerated_;
  std::vector<std::string> errors_;
  LogSink log_;
};

}  // namespace pelton::client::detail
