#include "broker/core/config/java_expansion.h"

#include <fmt/format.h>
#include <pwd.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <string_view>
#include <system_error>
#include <utility>

#include "broker/core/config/java_properties.h"
#include "broker/core/config/url_text.h"

namespace pelton::broker::java {
namespace {

// ${/} is the file separator. ${{...}}, an unclosed placeholder and the inserted values stay as they are.
std::optional<std::string> expand_properties(std::string_view text, const ConfigTexts& properties) {
  std::string result;
  for (size_t start = text.find("${"); start != std::string_view::npos; start = text.find("${")) {
    const bool is_literal = text.substr(start).starts_with("${{");
    const std::string_view closing = is_literal ? "}}" : "}";
    const size_t end = text.find(closing, start);
    if (end == std::string_view::npos) break;
    const std::string_view name = text.substr(start + 2, end - start - 2);
    if (!is_literal && name != "/" && !properties.contains(name)) return std::nullopt;
    result += text.substr(0, is_literal ? end + closing.size() : start);
    if (!is_literal) result += name == "/" ? "/" : property(properties, name);
    text.remove_prefix(end + closing.size());
  }
  return result.append(text);
}

}  // namespace

void add_predefined_properties(ConfigTexts& properties) {
  properties.insert({{"file.separator", "/"},
                     {"path.separator", ":"},
                     {"line.separator", "\n"},
                     {"java.io.tmpdir", "/tmp"},
                     {"os.name", "Linux"}});
  std::error_code error;
  if (const auto directory = std::filesystem::current_path(error); !error) {
    properties.emplace("user.dir", directory.string());
  }
  passwd entry{};
  passwd* user = nullptr;
  std::array<char, 16384> strings{};
  if (::getpwuid_r(::getuid(), &entry, strings.data(), strings.size(), &user) == 0 && user != nullptr) {
    properties.emplace("user.name", user->pw_name);
    properties.emplace("user.home", user->pw_dir);
  }
  // A container may run with a user ID that has no entry.
  if (const char* home = std::getenv("HOME")) properties.emplace("user.home", home);
}

Result<void, std::string> expand_options(ConfigTexts& options, const ConfigTexts& properties) {
  for (auto& [name, value] : options) {
    auto expanded = expand_properties(value, properties);
    if (!expanded) {
      return std::unexpected(fmt::format(
          "the option {} contains ${{...}} with a property that KAFKA_OPTS does not define; add -DNAME=VALUE", name));
    }
    value = std::move(*expanded);
  }
  return {};
}

std::string jaas_file_path(const ConfigTexts& properties) {
  std::string path = property(properties, kJaasFile);
  // Java also accepts a second equals sign and a file URL, with or without percent escapes.
  if (path.starts_with('=')) path.erase(0, 1);
  path = expand_properties(path, properties).value_or(path);
  if (!path.starts_with("file:")) return path;
  if (const auto decoded = path_of_file_url(path); decoded && ::access(decoded->c_str(), F_OK) == 0) return *decoded;
  return path.substr(std::string_view(path.starts_with("file://") ? "file://" : "file:").size());
}

}  // namespace pelton::broker::java
