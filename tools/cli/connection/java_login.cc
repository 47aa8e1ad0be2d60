#include "tools/cli/connection/java_login.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdlib>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/core/common/ascii.h"
#include "broker/core/config/java_expansion.h"
#include "broker/core/config/java_options.h"
#include "broker/core/config/java_properties.h"
#include "proto/sasl/jaas.h"
#include "reactor/tls/store_file.h"

namespace pelton::cli {
namespace {

constexpr std::string_view kKerberosModule = "Krb5LoginModule";
constexpr std::string_view kOAuthModule = "OAuthBearerLoginModule";

// Returns the login modules that serve a mechanism, the preferred one first. As in Java, the default is GSSAPI.
std::vector<std::string_view> login_modules_of(std::string_view mechanism) {
  if (mechanism.contains("plain")) return {"PlainLoginModule", "ScramLoginModule"};
  if (mechanism.contains("scram")) return {"ScramLoginModule", "PlainLoginModule"};
  if (mechanism.contains("oauthbearer")) return {kOAuthModule};
  if (mechanism.empty() || mechanism.contains("gssapi")) return {kKerberosModule};
  return {};
}

std::string jaas_string(std::string_view value) {
  std::string text = "\"";
  for (char c : value) {
    const bool is_special = c == '"' || c == '\\' || c == '\n' || c == '\r';
    text += is_special ? fmt::format("\\{:03o}", static_cast<int>(c)) : std::string(1, c);
  }
  return text + '"';
}

std::string jaas_text(const proto::sasl::JaasEntry& entry) {
  std::string text = entry.login_module + " required";
  for (const auto& [name, value] : entry.options) text += fmt::format(" {}={}", jaas_string(name), jaas_string(value));
  return text + ';';
}

Result<proto::sasl::JaasEntry, std::string> read_client_entry(const std::string& path,
                                                              const std::vector<std::string_view>& modules) {
  StoreFile file = read_store_file(path);
  if (!file.error.empty()) return std::unexpected(file.error);
  auto sections = proto::sasl::parse_jaas_file(file.bytes);
  if (!sections) return std::unexpected(sections.error());
  for (std::string_view module : modules) {
    for (const proto::sasl::JaasEntry& entry : (*sections)["KafkaClient"]) {
      if (entry.login_module.ends_with(fmt::format(".{}", module))) return entry;
    }
  }
  // As in Java, a byte order mark becomes part of the name of the first section.
  if (sections->contains("\xEF\xBB\xBFKafkaClient")) {
    return std::unexpected("it starts with a byte order mark; remove that");
  }
  return std::unexpected(
      fmt::format("it has no KafkaClient section with a {}; add one, or check sasl.mechanism", modules.front()));
}

void add_jaas_login(Arguments& arguments, Arguments::Pairs& properties, broker::ConfigTexts java_properties,
                    std::string_view place, const std::vector<std::string_view>& modules) {
  broker::java::add_predefined_properties(java_properties);
  const std::string path = broker::java::jaas_file_path(java_properties);
  auto fail = [&](const std::string& reason) {
    arguments.fail(fmt::format("cannot use the JAAS file {} ({}): {}", path, place, reason));
  };
  auto entry = read_client_entry(path, modules);
  // OAUTHBEARER works without an entry, and the file may be that of a broker.
  if (!entry) return modules.front() == kOAuthModule ? void() : fail(entry.error());
  if (auto expanded = broker::java::expand_options(entry->options, java_properties); !expanded) {
    return fail(expanded.error());
  }
  properties["sasl.jaas.config"] = jaas_text(*entry);
}

void use_krb5_conf(Arguments& arguments, const broker::JavaOption& option) {
  if (std::string error = read_store_file(option.value).error; !error.empty()) {
    arguments.fail(fmt::format("cannot read the krb5.conf {} ({}): {}", option.value, option.place, error));
  }
  ::setenv("KRB5_CONFIG", option.value.c_str(), 1);
}

}  // namespace

void add_java_login(Arguments& arguments, Arguments::Pairs& properties) {
  auto value = [&](const char* name) {
    return properties.contains(name) ? broker::ascii_lowercase(properties.at(name)) : std::string();
  };
  auto is_set = [&](const char* name) { return !value(name).empty(); };
  const auto modules = login_modules_of(value("sasl.mechanism") + value("sasl.mechanisms"));
  if (!value("security.protocol").contains("sasl_") || modules.empty()) return;
  const bool uses_kerberos = modules.front() == kKerberosModule;
  const bool has_password = is_set("sasl.username") || is_set("sasl.password") || arguments.has("--sasl-password-file");
  const bool has_own_login =
      is_set("sasl.jaas.config") || (uses_kerberos ? is_set("sasl.kerberos.keytab") : has_password);

  std::vector<std::string> variables;
  for (char** variable = environ; *variable != nullptr; ++variable) variables.emplace_back(*variable);
  broker::ConfigFindings ignored;
  broker::ConfigTexts java_properties;
  std::string jaas_place;
  for (const broker::JavaOption& option : broker::read_java_options(variables, ignored)) {
    if (option.kind != broker::JavaOption::Kind::kSystemProperty) continue;
    java_properties[option.name] = option.value;
    if (option.name == broker::java::kKrb5Conf && uses_kerberos) use_krb5_conf(arguments, option);
    if (option.name == broker::java::kJaasFile) jaas_place = option.place;
  }
  if (jaas_place.empty() || has_own_login) return;
  add_jaas_login(arguments, properties, std::move(java_properties), jaas_place, modules);
}

}  // namespace pelton::cli
