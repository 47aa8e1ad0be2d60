#include "broker/security/sasl/jaas_file.h"

#include <fmt/format.h>

#include <utility>

#include "broker/core/common/ascii.h"
#include "broker/core/config/java_properties.h"
#include "reactor/tls/store_file.h"

namespace pelton::broker::sasl {

JaasFile::JaasFile(ConfigTexts java_properties) : properties_(std::move(java_properties)) {
  auto property = properties_.find(java::kJaasFile);
  if (property == properties_.end()) return;
  path_ = property->second;
  // Java also accepts a second equals sign and a file URL.
  for (std::string_view prefix : {"=", "file://", "file:"}) {
    if (path_.starts_with(prefix)) path_.erase(0, prefix.size());
  }
  StoreFile file = read_store_file(path_);
  sections_ = file.error.empty() ? proto::sasl::parse_jaas_file(file.bytes) : std::unexpected(file.error);
}

Result<std::optional<JaasSource>, std::string> JaasFile::find(std::string_view listener) const {
  if (!sections_)
    return std::unexpected(fmt::format("cannot use the JAAS file {} (KAFKA_OPTS): {}", path_, sections_.error()));
  auto section = sections_->find(ascii_lowercase(listener) + ".KafkaServer");
  if (section == sections_->end()) section = sections_->find("KafkaServer");
  if (section == sections_->end()) return std::nullopt;
  JaasSource source{fmt::format("section {} of {}", section->first, path_), section->second};
  for (proto::sasl::JaasEntry& entry : source.entries) {
    for (auto& [name, value] : entry.options) {
      if (expand_properties(value)) continue;
      return std::unexpected(
          fmt::format("{}: an option contains ${{...}} with a property that KAFKA_OPTS does not define", source.place));
    }
  }
  return source;
}

// Java replaces ${name} in the values of a JAAS file. Used literally, the placeholder would be a guessable password.
bool JaasFile::expand_properties(std::string& value) const {
  for (size_t at = value.find("${"); at != std::string::npos; at = value.find("${", at)) {
    size_t end = value.find('}', at);
    if (end == std::string::npos) break;
    auto property = properties_.find(value.substr(at + 2, end - at - 2));
    if (property == properties_.end()) return false;
    value.replace(at, end + 1 - at, property->second);
    at += property->second.size();
  }
  return true;
}

}  // namespace pelton::broker::sasl
