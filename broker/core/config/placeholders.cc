#include "broker/core/config/placeholders.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <cstddef>
#include <utility>

namespace pelton::broker {
namespace {

// Returns the length of the variable name at the start of the text.
size_t variable_name_length(std::string_view text) {
  if (text.empty() || std::isdigit(static_cast<unsigned char>(text.front())) != 0) return 0;
  auto is_letter = [](unsigned char letter) { return std::isalnum(letter) != 0 || letter == '_'; };
  return static_cast<size_t>(std::ranges::find_if_not(text, is_letter) - text.begin());
}

std::string_view placeholder_at(std::string_view text) {
  constexpr std::array<std::pair<std::string_view, std::string_view>, 5> kBrackets = {
      {{"${", "}"}, {"$(", ")"}, {"{{", "}}"}, {"{%", "%}"}, {"<", ">"}}};
  for (const auto& [open, close] : kBrackets) {
    if (!text.starts_with(open)) continue;
    size_t end = text.find(close, open.size());
    return end == std::string_view::npos ? text : text.substr(0, end + close.size());
  }
  size_t length = variable_name_length(text.substr(1));
  if (length == 0) return {};
  if (text.front() == '$') return text.substr(0, length + 1);
  bool enclosed = (text.front() == '%' || text.front() == '@') && text.substr(length + 1).starts_with(text.front());
  return enclosed ? text.substr(0, length + 2) : std::string_view();
}

}  // namespace

std::string_view find_placeholder(std::string_view value) {
  for (size_t i = 0; i < value.size(); ++i) {
    if (std::string_view found = placeholder_at(value.substr(i)); !found.empty()) return found;
  }
  return {};
}

std::string_view find_path_placeholder(std::string_view path) {
  if (std::string_view found = find_placeholder(path); !found.empty()) return found;
  if (path.starts_with('~')) return path.substr(0, path.find('/'));
  for (std::string_view comment : {" #", "\t#", " ;", "\t;", " //"}) {
    if (size_t at = path.find(comment); at != std::string_view::npos) return path.substr(at + 1);
  }
  for (std::string_view quote : {"\"", "'", "`", "“", "”"}) {
    if (path.starts_with(quote) || path.ends_with(quote)) return quote;
  }
  return path.starts_with('[') ? path.substr(0, 1) : std::string_view();
}

}  // namespace pelton::broker
