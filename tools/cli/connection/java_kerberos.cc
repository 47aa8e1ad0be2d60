#include "tools/cli/connection/java_kerberos.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <string>
#include <vector>

#include "broker/core/common/ascii.h"
#include "broker/core/config/java_options.h"
#include "broker/core/config/java_properties.h"
#include "proto/kerberos/login_options.h"
#include "reactor/tls/store_file.h"

namespace pelton::cli {
namespace {

std::string jaas_text(const proto::sasl::JaasEntry& entry) {
  std::string text = entry.login_module + " required";
  for (const auto& [name, value] : entry.options) {
    text += fmt::format(" {}=\"", name);
    for (char c : value) {
      if (c == '"' || c == '\\') text += '\\';
      text += c;
    }
    text += '"';
  }
  return text + ';';
}

Result<std::string, std::string> read_client_section(std::string path) {
  for (std::string_view prefix : {"=", "file://", "file:"}) {
    if (path.starts_with(prefix)) path.erase(0, prefix.size());
  }
  StoreFile file = read_store_file(path);
  if (!file.error.empty()) return std::unexpected(file.error);
  auto sections = proto::sasl::parse_jaas_file(file.bytes);
  if (!sections) return std::unexpected(sections.error());
  const auto& entries = (*sections)["KafkaClient"];
  auto entry = std::ranges::find_if(entries, proto::kerberos::is_login_module);
  if (entry == entries.end()) return std::unexpected("it has no KafkaClient section with a Krb5LoginModule");
  return jaas_text(*entry);
}

}  // namespace

void add_java_kerberos(Arguments& arguments, Arguments::Pairs& properties) {
  auto value = [&](const char* name) {
    return properties.contains(name) ? broker::ascii_lowercase(properties.at(name)) : std::string();
  };
  const std::string mechanism = value("sasl.mechanism") + value("sasl.mechanisms");
  if (!value("security.protocol").contains("sasl_") || (!mechanism.empty() && !mechanism.contains("gssapi"))) return;
  const bool has_own_login = !(value("sasl.jaas.config") + value("sasl.kerberos.keytab")).empty();
  std::vector<std::string> variables;
  for (char** variable = environ; *variable != nullptr; ++variable) variables.emplace_back(*variable);
  broker::ConfigFindings ignored;
  for (const broker::JavaOption& option : broker::read_java_options(variables, ignored)) {
    if (option.name == broker::java::kKrb5Conf) {
      if (std::string error = read_store_file(option.value).error; !error.empty()) {
        arguments.fail(fmt::format("cannot read the krb5.conf {} ({}): {}", option.value, option.place, error));
      }
      ::setenv("KRB5_CONFIG", option.value.c_str(), 1);
    }
    if (option.name != broker::java::kJaasFile || has_own_login) continue;
    if (auto entry = read_client_section(option.value)) {
      properties["sasl.jaas.config"] = *entry;
    } else {
      arguments.fail(fmt::format("cannot use the JAAS file {} ({}): {}", option.value, option.place, entry.error()));
    }
  }
}

}  // namespace pelton::cli
