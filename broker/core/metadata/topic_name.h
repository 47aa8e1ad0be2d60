// Apache Kafka's rules for the name of a topic.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>

namespace pelton::broker {

// Returns why the name is invalid, or an empty string.
inline std::string check_topic_name(std::string_view name) {
  constexpr size_t kLongest = 249;
  if (name.empty()) return "a topic name must not be empty";
  if (name == "." || name == "..") return "a topic name must not be . or ..";
  if (name.size() > kLongest) return "a topic name may have at most 249 characters";
  auto legal = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' || c == '_' ||
           c == '-';
  };
  if (!std::ranges::all_of(name, legal)) {
    return "a topic name may contain only letters, digits, '.', '_' and '-'";
  }
  return {};
}

}  // namespace pelton::broker
