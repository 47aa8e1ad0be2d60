#include "pelton/properties.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <vector>

#include "client/config/properties_file.h"
#include "reactor/base/java_properties.h"
#include "reactor/base/result.h"
#include "reactor/base/text_encoding.h"

namespace pelton::client {
namespace {

Result<std::string> read_properties_file(const std::string& path) {
  constexpr size_t kMaxFileBytes = size_t{4} << 20;
  int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return last_sys_error();
  std::string text;
  std::array<char, 4096> chunk;
  int error = 0;
  while (error == 0) {
    ssize_t got = ::read(file, chunk.data(), chunk.size());
    if (got == 0) break;
    if (got > 0) text.append(chunk.data(), static_cast<size_t>(got));
    if (got < 0 && errno != EINTR) error = errno;
    if (text.size() > kMaxFileBytes) error = EFBIG;
  }
  ::close(file);
  if (error != 0) return sys_error(error);
  return text;
}

constexpr std::string_view kBackslashAdvice =
    "a backslash starts an escape as in Java, unlike in kcat, so write a literal backslash twice";

// Holds the login_hash() of the latest file with an escape in a credential. Properties cannot carry this fact, because
// its layout and its entries are part of the released interface.
std::atomic<size_t>& escaped_login_hash() {
  static std::atomic<size_t> hash{0};
  return hash;
}

// Returns 0 if there is no password.
size_t login_hash(const Properties::Map& entries) {
  for (const char* name : {"sasl.jaas.config", "sasl.password"}) {
    auto found = entries.find(name);
    if (found != entries.end() && !found->second.empty()) return std::hash<std::string>{}(found->second);
  }
  return 0;
}

std::vector<std::string_view> physical_lines(std::string_view text) {
  std::vector<std::string_view> lines;
  while (!text.empty()) {
    lines.push_back(text.substr(0, text.find_first_of("\r\n")));
    text.remove_prefix(lines.back().size());
    text.remove_prefix(text.starts_with("\r\n") ? 2 : std::min<size_t>(text.size(), 1));
  }
  return lines;
}

bool is_escaped_credential(const JavaProperty& property, const std::vector<std::string_view>& lines) {
  const std::string& name = property.key;
  if (!name.starts_with("sasl.") && !name.starts_with("ssl.")) return false;
  const bool is_jaas = name == "sasl.jaas.config";
  if (!is_jaas && !name.ends_with(".password") && !name.ends_with(".secret") && name != "sasl.username") return false;
  for (auto i = static_cast<size_t>(property.line - 1); i < lines.size() && lines[i].contains('\\'); ++i) {
    // A JAAS entry usually continues over several lines.
    if (!is_jaas || lines[i].find('\\') + 1 < lines[i].size()) return true;
  }
  return false;
}

}  // namespace

Expected<detail::PropertiesFile> detail::load_properties_file(const std::string& path) {
  Result<std::string> bytes = read_properties_file(path);
  if (!bytes)
    return Error(ErrorCode::kSystem, fmt::format("Cannot read {}: {}", path, pelton::to_string(bytes.error())));
  Result<std::string, std::string> text = decode_text_file(*bytes, path);
  if (!text) return Error(ErrorCode::kInvalidProperty, text.error());
  auto parsed = parse_java_properties(*text);
  if (!parsed) {
    return Error(ErrorCode::kInvalidProperty,
                 fmt::format("{} line {}: {}; {}", path, parsed.error().line, parsed.error().reason, kBackslashAdvice));
  }
  const std::vector<std::string_view> lines = physical_lines(*text);
  const bool has_protocol = std::ranges::count(*parsed, "security.protocol", &JavaProperty::key) > 0;
  PropertiesFile file;
  std::vector<std::string> escaped;
  for (JavaProperty& property : *parsed) {
    if (is_escaped_credential(property, lines)) {
      // Without the line that the credential has swallowed, the client would connect in plaintext.
      if (!has_protocol && property.value.contains("security.protocol")) {
        return Error(ErrorCode::kInvalidProperty,
                     fmt::format("{} line {}: {} continues into the line of security.protocol; {}", path, property.line,
                                 property.key, kBackslashAdvice));
      }
      escaped.push_back(fmt::format("{} (line {})", property.key, property.line));
    }
    file.properties.set(std::move(property.key), std::move(property.value));
  }
  if (escaped.empty()) return file;
  file.backslash_hint = fmt::format("check {} in {}: {}", fmt::join(escaped, " and "), path, kBackslashAdvice);
  if (file.backslash_hint.contains("sasl.jaas.config")) file.backslash_hint += ", or 4 times in sasl.jaas.config";
  return file;
}

std::string detail::loaded_backslash_hint(const Properties::Map& entries) {
  const size_t hash = login_hash(entries);
  if (hash == 0 || hash != escaped_login_hash()) return "";
  return fmt::format("; check the credentials in the properties file: {}", kBackslashAdvice);
}

Expected<Properties> Properties::load(const std::string& path) {
  auto file = detail::load_properties_file(path);
  if (!file) return file.error();
  if (!file->backslash_hint.empty()) escaped_login_hash() = login_hash(file->properties.entries());
  return std::move(file->properties);
}

}  // namespace pelton::client
