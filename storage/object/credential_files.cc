#include "storage/object/credential_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <cstddef>
#include <string_view>
#include <vector>

#include "reactor/base/java_properties.h"
#include "reactor/base/trim.h"
#include "reactor/tls/store_file.h"

namespace pelton::storage {
namespace {

// A comment after a value needs a blank before it, because a secret may contain '#' or ';'.
std::string_view without_ini_comment(std::string_view line) {
  for (const char* start : {" #", " ;", "\t#", "\t;"}) line = line.substr(0, line.find(start));
  return trim(line);
}

SettingTexts values_of_profile(std::string_view text, std::string_view profile) {
  SettingTexts values;
  for (bool inside = false; !text.empty();) {
    const size_t end = std::min(text.find('\n'), text.size() - 1) + 1;
    const std::string_view line = without_ini_comment(text.substr(0, end));
    text.remove_prefix(end);
    if (line.starts_with('[')) {
      inside = trim(line.substr(1, line.find(']') - 1)) == profile;
    } else if (inside && line.contains('=')) {
      std::string name(trim(line.substr(0, line.find('='))));
      for (char& c : name) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
      values[name] = trim(line.substr(line.find('=') + 1));
    }
  }
  return values;
}

}  // namespace

Result<S3Credentials, std::string> read_shared_credentials(const std::string& path, const std::string& profile) {
  const StoreFile file = read_store_file(path);
  if (!file.error.empty()) return std::unexpected(fmt::format("{}: {}", path, file.error));
  SettingTexts values = values_of_profile(file.bytes, profile);
  S3Credentials keys{values["aws_access_key_id"], values["aws_secret_access_key"], values["aws_session_token"]};
  // The keys beside a role are meant only for assuming it.
  if (keys.complete() && !values.contains("role_arn")) return keys;
  return std::unexpected(fmt::format(
      "{}: the profile [{}] must have aws_access_key_id and aws_secret_access_key, and no role_arn", path, profile));
}

Result<S3Credentials, std::string> read_credential_properties(const std::string& path) {
  const StoreFile file = read_store_file(path);
  if (!file.error.empty()) return std::unexpected(fmt::format("{}: {}", path, file.error));
  SettingTexts values;
  for (const JavaProperty& property : parse_java_properties(file.bytes).value_or(std::vector<JavaProperty>()))
    values[property.key] = trim(property.value);
  auto value = [&](const std::string& name) {
    const auto found = values.find("rsm.config.storage." + name);
    return found == values.end() ? values[name] : found->second;
  };
  S3Credentials keys{value("aws.access.key.id"), value("aws.secret.access.key"), value("aws.session.token")};
  if (keys.complete()) return keys;
  return std::unexpected(
      fmt::format("{}: the file must set aws.access.key.id and aws.secret.access.key; for a file with profiles, use "
                  "AWS_SHARED_CREDENTIALS_FILE",
                  path));
}

}  // namespace pelton::storage
