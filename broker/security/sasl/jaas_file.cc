#include "broker/security/sasl/jaas_file.h"

#include <fmt/format.h>

#include <utility>

#include "broker/core/common/ascii.h"
#include "broker/core/config/java_expansion.h"
#include "broker/core/config/java_properties.h"
#include "reactor/tls/store_file.h"

namespace pelton::broker::sasl {

JaasFile::JaasFile(ConfigTexts java_properties) : properties_(std::move(java_properties)) {
  if (!properties_.contains(java::kJaasFile)) return;
  java::add_predefined_properties(properties_);
  path_ = java::jaas_file_path(properties_);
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
    if (auto expanded = java::expand_options(entry.options, properties_); !expanded)
      return std::unexpected(fmt::format("{}: {}", source.place, expanded.error()));
  }
  return source;
}

}  // namespace pelton::broker::sasl
