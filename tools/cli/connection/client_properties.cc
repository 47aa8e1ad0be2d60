#include "tools/cli/connection/client_properties.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <functional>
#include <span>
#include <string_view>
#include <vector>

#include "broker/core/config/config_value.h"
#include "broker/core/config/providers.h"
#include "client/config/client_config.h"
#include "client/config/librdkafka_properties.h"
#include "client/config/properties_file.h"
#include "reactor/base/nearest_name.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/connection/address_prefix.h"

namespace pelton::cli {
namespace {

using client::detail::canonical_name;
using client::detail::is_librdkafka_property;

// A client rejects a property that it does not know. So that one file can serve all commands, a client does not receive
// the properties of the other kinds of client.
constexpr std::string_view kProducerProperties[] = {
    "acks",
    "batch.size",
    "buffer.memory",
    "compression.gzip.level",
    "compression.level",
    "compression.lz4.level",
    "compression.type",
    "compression.zstd.level",
    "delivery.timeout.ms",
    "enable.idempotence",
    "linger.ms",
    "max.block.ms",
    "max.in.flight.requests.per.connection",
    "max.request.size",
    "metadata.max.idle.ms",
    "partitioner",
    "partitioner.adaptive.partitioning.enable",
    "partitioner.availability.timeout.ms",
    "partitioner.ignore.keys",
    "retries",
    "transaction.timeout.ms",
    "transactional.id",
};
constexpr std::string_view kConsumerProperties[] = {
    "allow.auto.create.topics",
    "auto.offset.reset",
    "check.crcs",
    "fetch.max.bytes",
    "fetch.max.wait.ms",
    "fetch.min.bytes",
    "isolation.level",
    "pelton.prefetch.bytes",
    "max.partition.fetch.bytes",
    "max.poll.records",
    "pelton.max.decompressed.batch.bytes",
};
// Only `consume --group` joins a group and commits offsets.
constexpr std::string_view kGroupProperties[] = {
    "auto.commit.interval.ms", "enable.auto.commit", "group.id",
    "group.instance.id",       "group.protocol",     "heartbeat.interval.ms",
    "max.poll.interval.ms",    "session.timeout.ms", "partition.assignment.strategy",
    "group.remote.assignor",
};
// The share consumer has these properties, some of which are in the lists above too.
constexpr std::string_view kShareProperties[] = {
    "allow.auto.create.topics",   "check.crcs",         "fetch.max.bytes",
    "fetch.max.wait.ms",          "fetch.min.bytes",    "group.id",
    "max.poll.interval.ms",       "max.poll.records",   "pelton.max.decompressed.batch.bytes",
    "share.acknowledgement.mode", "share.acquire.mode",
};

bool applies_to(ClientKind kind, std::string_view name) {
  auto is_in = [&](std::span<const std::string_view> names) { return std::ranges::count(names, name) > 0; };
  // The commands detect the end of a partition themselves, and commit what they have printed.
  if (name == "enable.partition.eof" || name == "enable.auto.offset.store") return false;
  if (name == "max.request.size") return kind != ClientKind::kAdmin;
  if (kind == ClientKind::kShareMember && is_in(kShareProperties)) return true;
  if (is_in(kProducerProperties)) return kind == ClientKind::kProducer;
  if (is_in(kConsumerProperties)) return kind == ClientKind::kConsumer || kind == ClientKind::kGroupMember;
  if (name == "default.api.timeout.ms") return kind != ClientKind::kProducer;
  if (is_in(kGroupProperties)) return kind == ClientKind::kGroupMember;
  return !is_in(kShareProperties);
}

using PropertyNames = std::set<std::string, std::less<>>;

// The library accepts some families of names, such as sasl.kerberos.*, so the result depends on the file.
PropertyNames known_properties(const client::Properties& file) {
  client::Properties without_values;
  for (const auto& entry : file.entries()) {
    std::string name(canonical_name(entry.first));
    // The blank keeps the entry, because the library removes some empty ones.
    if (!is_librdkafka_property(name)) without_values.set(name, " ");
  }
  client::detail::PropertyReader reader(without_values);
  client::detail::read_client_config(reader, "", {});
  PropertyNames names = reader.known();
  for (std::string_view name : kProducerProperties) names.emplace(name);
  for (std::string_view name : kConsumerProperties) names.emplace(name);
  for (std::string_view name : kGroupProperties) names.emplace(name);
  for (std::string_view name : kShareProperties) names.emplace(name);
  names.emplace("default.api.timeout.ms");
  return names;
}

// Turns SECURITY_PROTOCOL, or a name with quotes or invisible characters, into security.protocol.
std::string plain_spelling(std::string_view name) {
  std::string plain;
  for (char c : name) {
    auto byte = static_cast<unsigned char>(c);
    if (c == '.' || c == '_' || c == '-') plain += '.';
    if (std::isalnum(byte) != 0) plain += static_cast<char>(std::tolower(byte));
  }
  return plain;
}

bool is_security_property(std::string_view name) {
  std::string_view family = name.substr(0, name.find('.'));
  return family == "security" || family == "ssl" || family == "sasl" || name.starts_with("enable.ssl.");
}

std::string_view trimmed_value(const Arguments::Pairs& properties, const std::string& name) {
  return properties.contains(name) ? broker::trimmed(properties.at(name)) : std::string_view();
}

// No message contains a value, which may be a secret.
void check_ignored_property(Arguments& arguments, const std::string& name, const std::string& value,
                            const PropertyNames& known, const Arguments::Pairs& used) {
  const std::string file = arguments.text("--command-config");
  const std::string plain = plain_spelling(name);
  if (name == "ssl.crl.location" && requested_protection(used).tls && !value.empty()) {
    return arguments.fail(
        fmt::format("{}: {} is not supported: this tool cannot check certificate revocation lists", file, name));
  }
  // These are librdkafka's defaults, which ask for nothing that the tool lacks.
  if (is_librdkafka_property(name) && value.empty()) return;
  for (const char* line :
       {"enable.ssl.certificate.verification=true", "ssl.ca.certificate.stores=Root", "ssl.engine.id=dynamic"}) {
    if (fmt::format("{}={}", name, broker::trimmed(value)) == line) return;
  }
  NearestName nearest(plain);
  for (const std::string& candidate : known) nearest.consider(candidate);
  if (const std::string meant(nearest.found()); !meant.empty() && !is_librdkafka_property(name)) {
    // Without these, the command would connect less securely, or to the default broker.
    bool matters = (is_security_property(meant) || meant == "bootstrap.servers") && !used.contains(meant);
    if (matters) return arguments.fail(fmt::format("{}: unknown property '{}'; did you mean {}?", file, name, meant));
    return report(fmt::format("warning: {}: ignoring the unknown property '{}'; did you mean {}?", file, name, meant));
  }
  // The setting may have a prefix, as in Kafka Connect's files, or be part of a line in another syntax.
  for (const char* essential : {"security.protocol", "bootstrap.servers"}) {
    if (used.contains(essential) || !(plain + plain_spelling(value)).contains(essential)) continue;
    return report(fmt::format("warning: {}: ignoring '{}', which does not set {}", file, name, essential));
  }
  if (is_security_property(plain) || plain.starts_with("bootstrap.")) {
    report(fmt::format("warning: {}: ignoring the property '{}', which this tool does not use", file, name));
  }
}

// Replaces ${provider:[path:]key} in `values`, with the providers that the file defines.
void resolve_references(Arguments& arguments, const client::Properties& file, Arguments::Pairs& values) {
  auto has_reference = [](const auto& entry) { return entry.second.contains("${"); };
  if (!file.entries().contains("config.providers") || std::ranges::none_of(values, has_reference)) return;
  broker::Settings settings;
  for (const auto& [name, value] : file.entries()) {
    if (!name.starts_with("config.providers") && !(values.contains(name) && value.contains("${"))) continue;
    settings[name] = {
        .key = name, .value = std::string(broker::trimmed(value)), .place = arguments.text("--command-config")};
  }
  std::vector<std::string> environment;
  for (char** variable = environ; *variable != nullptr; ++variable) environment.emplace_back(*variable);
  broker::ConfigFindings findings;
  if (!broker::resolve_client_providers(settings, environment, findings))
    return arguments.fail(findings.errors.front());
  for (const std::string& notice : findings.notices) report("warning: " + notice);
  for (auto& [name, value] : values) {
    if (settings.contains(name)) value = settings.at(name).value;
  }
}

// Removes the values of a Java client's file that the library would refuse, although the command works without them.
void drop_conflicts(Arguments::Pairs& values) {
  if (!trimmed_value(values, "sasl.jaas.config").empty() &&
      values.erase("sasl.username") + values.erase("sasl.password") > 0) {
    report("warning: sasl.username and sasl.password are ignored, because sasl.jaas.config is set");
  }
  // The other values that Java accepts are aliases of the default, or obsolete versions.
  if (std::string_view version = trimmed_value(values, "ssl.protocol");
      version == "SSL" || version == "SSLv3" || version == "TLSv1" || version == "TLSv1.1") {
    report(fmt::format("warning: ssl.protocol={} is ignored; this tool uses TLSv1.2 or TLSv1.3", version));
    values.erase("ssl.protocol");
  }
  std::string_view engine = trimmed_value(values, "ssl.engine.factory.class");
  if (engine.empty() || engine == "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory")
    values.erase("ssl.engine.factory.class");
}

// A file may serve both Java and librdkafka. Java's properties then take precedence.
bool is_overridden(const std::string& name, const client::Properties& file, const Arguments::Pairs& given) {
  auto in_file = [&](const std::string& other) {
    return file.entries().contains(other) && !file.entries().at(other).empty();
  };
  auto has = [&](const std::string& other) { return given.contains(other) || in_file(other); };
  if (name == "sasl.mechanism") return !trimmed_value(given, "sasl.mechanisms").empty();
  if (name.starts_with("ssl.ca.")) return has("ssl.truststore.location") || has("ssl.truststore.certificates");
  if (name.starts_with("ssl.certificate.") || name == "ssl.key.location" || name == "ssl.key.pem") {
    return has("ssl.keystore.location") || in_file("ssl.keystore.key");
  }
  const std::string canonical(canonical_name(name));
  return canonical != name && has(canonical);
}

}  // namespace

Arguments::Pairs with_canonical_names(Arguments& arguments, const Arguments::Pairs& properties) {
  client::detail::PropertyReader reader(client::Properties{});
  for (const auto& [name, value] : properties) reader.set(name, value);
  client::detail::rename_librdkafka_properties(reader);
  reader.ignore_prefix("");
  if (Error error = reader.finish()) arguments.fail(error.message());
  return {reader.entries().begin(), reader.entries().end()};
}

client::Properties properties_for(ClientKind kind, const Arguments::Pairs& all) {
  client::Properties properties;
  for (const auto& [name, value] : all) {
    if (applies_to(kind, name)) properties.set(name, value);
  }
  return properties;
}

FileNotes add_command_config(Arguments& arguments, Arguments::Pairs& properties) {
  auto loaded = client::detail::load_properties_file(arguments.text("--command-config"));
  if (!loaded) {
    arguments.fail(loaded.error().message());
    return {};
  }
  const client::Properties& file = loaded->properties;
  const PropertyNames known = known_properties(file);
  Arguments::Pairs values;
  for (const auto& [name, value] : file.entries()) {
    if (properties.contains(name) || is_overridden(name, file, properties)) continue;
    if (known.contains(canonical_name(name))) values.emplace(name, value);
  }
  resolve_references(arguments, file, values);
  drop_conflicts(values);
  properties.merge(with_canonical_names(arguments, values));
  if (client::detail::is_written_for_librdkafka(file.entries())) {
    properties.emplace(client::detail::kOriginProperty, client::detail::kLibrdkafkaOrigin);
  }

  std::set<std::string> classes;
  for (const auto& [name, value] : file.entries()) {
    if (known.contains(canonical_name(name))) continue;
    if ((name == "interceptor.classes" || name == "partitioner.class") && !value.empty()) classes.insert(name);
    check_ignored_property(arguments, name, value, known, properties);
  }
  return {std::move(classes), std::move(loaded->backslash_hint)};
}

}  // namespace pelton::cli
