#include "broker/core/config/url_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cstdint>

#include "broker/core/common/ascii.h"
#include "broker/core/config/config_key.h"

namespace pelton::broker {

std::string url_scheme(std::string_view url) {
  return url.contains(':') ? ascii_lowercase(url.substr(0, url.find(':'))) : "";
}

std::string url_host(std::string_view url) {
  url.remove_prefix(url.find(':') + 1);
  if (!url.starts_with("//")) return {};
  url.remove_prefix(2);
  url = url.substr(0, url.find_first_of("/?#"));
  url.remove_prefix(url.rfind('@') + 1);
  return ascii_lowercase(url.substr(0, url.starts_with('[') ? url.find(']') + 1 : url.find(':')));
}

Result<std::string, std::string> path_of_file_url(std::string_view url) {
  std::string_view rest = url.substr(url.find(':') + 1);
  if (rest.starts_with("//localhost/")) rest.remove_prefix(std::string_view("//localhost").size());
  if (rest.starts_with("///")) rest.remove_prefix(2);
  if (rest.empty() || rest.starts_with("//")) return std::unexpected("a file URL must look like file:///path");
  std::string path;
  for (; !rest.empty(); rest.remove_prefix(1)) {
    uint8_t byte = 0;
    bool escaped = rest.front() == '%' && rest.size() >= 3 &&
                   std::from_chars(rest.data() + 1, rest.data() + 3, byte, 16).ptr == rest.data() + 3 && byte != 0;
    path.push_back(escaped ? static_cast<char>(byte) : rest.front());
    if (escaped) rest.remove_prefix(2);
  }
  return path;
}

std::string url_without_secrets(std::string_view url) {
  size_t query = std::min(url.find_first_of("?#;"), url.size());
  std::string tail = query < url.size() ? fmt::format("{}{}", url[query], kHidden) : "";
  // A password may contain unescaped delimiters, so the user information extends to the last @ of the whole text.
  size_t at = url.rfind('@');
  if (at == std::string_view::npos || url.starts_with("file:")) return std::string(url.substr(0, query)) + tail;
  size_t slashes = url.find("://");
  std::string_view scheme = url.substr(0, slashes < std::min(at, query) ? slashes + 3 : 0);
  if (at > query) return fmt::format("{}{}", scheme, kHidden);
  return fmt::format("{}{}{}{}", scheme, kHidden, url.substr(at, query - at), tail);
}

std::string value_without_url_secrets(std::string_view key, std::string_view value) {
  // Principals can be URLs, and semicolons separate them.
  bool holds_url = key.ends_with(".url") || (value.contains("://") && key != "super.users");
  return holds_url ? url_without_secrets(value) : std::string(value);
}

}  // namespace pelton::broker
