#include "client/config/client_config.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <atomic>
#include <optional>
#include <utility>

#include "client/config/librdkafka_properties.h"
#include "client/config/tls_config.h"
#include "client/config/tls_renewal.h"
#include "reactor/base/backoff.h"
#include "reactor/base/duration.h"
#include "reactor/base/java_values.h"
#include "reactor/base/printable.h"
#include "reactor/tls/cipher_names.h"

namespace pelton::client::detail {
namespace {

// Accepts "host:port" and "[address]:port". As in Java, a prefix such as "PLAINTEXT://" is ignored. As in librdkafka,
// the port defaults to 9092. A number alone is a port without a host, and so a mistake.
std::optional<Endpoint> parse_endpoint(std::string_view text) {
  if (size_t scheme = text.find("://"); scheme != std::string_view::npos) text.remove_prefix(scheme + 3);
  if (text.find_first_not_of("0123456789") == std::string_view::npos) return std::nullopt;
  const std::optional<HostAndPort> parts = split_host_and_port(text);
  if (!parts) return parse_endpoint(fmt::format("{}:9092", text));
  auto is_invalid = [](char c) { return c <= ' ' || c > '~' || c == '[' || c == ']' || c == '@' || c == '/'; };
  if (parts->host.empty() || std::ranges::any_of(parts->host, is_invalid) || parts->port.value_or(0) == 0)
    return std::nullopt;
  return Endpoint{std::string(parts->host), *parts->port};
}

std::vector<Endpoint> read_bootstrap_servers(PropertyReader& reader) {
  std::vector<Endpoint> servers;
  for (const std::string& item : reader.list("bootstrap.servers")) {
    if (std::optional<Endpoint> endpoint = parse_endpoint(item)) {
      servers.push_back(std::move(*endpoint));
    } else {
      // Whatever precedes an '@' may be a password.
      std::string_view shown = std::string_view(item).substr(item.rfind('@') + 1);
      reader.fail(fmt::format("Invalid address \"{}{}\" in bootstrap.servers: expected host:port",
                              shown.size() < item.size() ? "...@" : "", printable(shown)));
    }
  }
  if (reader.list("bootstrap.servers").empty())
    reader.fail("bootstrap.servers is required: set it to a list such as \"localhost:9092\"");
  return servers;
}

// read_tls_config() has accepted the lists, so an entry that cannot be used is obsolete.
void warn_of_obsolete_tls(PropertyReader& reader, const ClientConfig& config) {
  auto warn = [&](std::string_view property, const auto& is_used) {
    std::vector<std::string> names = reader.list(property);
    std::erase_if(names, is_used);
    if (names.empty()) return;
    config.log(LogLevel::kWarn, fmt::format("{}: ignoring the obsolete {}", property, fmt::join(names, ", ")));
  };
  warn("ssl.enabled.protocols", [](const std::string& name) { return name == "TLSv1.2" || name == "TLSv1.3"; });
  if (!reader.is_set("ssl.cipher.suites") || is_openssl_cipher_list(reader.peek("ssl.cipher.suites"))) return;
  warn("ssl.cipher.suites", [known = known_cipher_suites()](const std::string& name) {
    return std::ranges::count(known, name, &CipherSuite::standard) > 0;
  });
}

void read_security(PropertyReader& reader, ClientConfig& config, TokenCallback token_callback) {
  size_t protocol = reader.choice("security.protocol", {"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}, 0);
  config.sasl = read_sasl_config(reader, protocol >= 2, std::move(token_callback));
  if (protocol == 1 || protocol == 3) {
    config.tls_renewal = std::make_shared<TlsRenewal>(reader, config.tls);
  } else {
    read_tls_config(reader, false);
  }
  if (config.tls) warn_of_obsolete_tls(reader, config);
  constexpr std::string_view kHostCheck = "ssl.endpoint.identification.algorithm";
  const size_t host_check = reader.choice(kHostCheck, {"https", "", "none"}, 0);
  config.verify_host_name = host_check == 0;
  // The empty value is Java's way to turn the check off. librdkafka rejects it, so there a template has left it.
  if (config.tls && host_check == 1 && is_written_for_librdkafka(reader.entries())) {
    reader.warn(fmt::format("An empty {} turns off the host name check; set it to https or none", kHostCheck));
  }
  std::string_view servers = reader.peek("bootstrap.servers");
  if (!reader.is_set("security.protocol") && (servers.contains("SSL://") || servers.contains("ssl://"))) {
    reader.warn(
        "The connection is not encrypted, because a prefix in bootstrap.servers does not set security.protocol");
  }
}

void read_connection_settings(PropertyReader& reader, std::string_view kind, ClientConfig& config) {
  auto milliseconds = [&](std::string_view name, int64_t& field, int64_t min = 0) {
    field = reader.number(name, field, min, INT64_MAX);
  };
  auto bytes = [&](std::string_view name, int32_t& field, int64_t min) {
    field = static_cast<int32_t>(reader.number(name, field, min));
  };
  bytes("pelton.max.response.bytes", config.max_response_bytes, 1000);
  bytes("send.buffer.bytes", config.send_buffer_bytes, -1);
  bytes("receive.buffer.bytes", config.receive_buffer_bytes, -1);
  config.request_timeout_ms = reader.number("request.timeout.ms", config.request_timeout_ms);
  milliseconds("socket.connection.setup.timeout.ms", config.connection_setup_timeout_ms);
  milliseconds("socket.connection.setup.timeout.max.ms", config.connection_setup_timeout_max_ms);
  if (kind == "adminclient") config.connections_max_idle_ms = 300'000;
  milliseconds("connections.max.idle.ms", config.connections_max_idle_ms, -1);
  milliseconds("reconnect.backoff.ms", config.reconnect_backoff_ms);
  // As in Java, setting only the initial backoff turns the exponential growth off.
  if (reader.is_set("reconnect.backoff.ms")) config.reconnect_backoff_max_ms = config.reconnect_backoff_ms;
  milliseconds("reconnect.backoff.max.ms", config.reconnect_backoff_max_ms);
  milliseconds("retry.backoff.ms", config.retry_backoff_ms);
  milliseconds("retry.backoff.max.ms", config.retry_backoff_max_ms);
  milliseconds("metadata.max.age.ms", config.metadata_max_age_ms);
  config.rebootstrap = reader.choice("metadata.recovery.strategy", {"none", "rebootstrap"}, 1) == 1;
  milliseconds("metadata.recovery.rebootstrap.trigger.ms", config.rebootstrap_trigger_ms);
}

}  // namespace

std::string Endpoint::to_string() const {
  return host.contains(':') ? fmt::format("[{}]:{}", host, port) : fmt::format("{}:{}", host, port);
}

std::shared_ptr<const TlsContext> ClientConfig::current_tls() const {
  return tls_renewal ? tls_renewal->current(*this) : tls;
}

void ClientConfig::log(LogLevel level, std::string_view message) const {
  if (log_sink) log_sink(level, message);
}

ClientConfig read_client_config(PropertyReader& reader, std::string_view kind, LogSink log,
                                TokenCallback token_callback) {
  static std::atomic<uint64_t> unnamed_clients{0};
  ClientConfig config;
  config.log_sink = std::move(log);
  reader = PropertyReader(resolve_librdkafka_meanings(reader.entries()));
  reader.log_to(config.log_sink);
  translate_librdkafka_properties(reader, kind == "producer");
  config.bootstrap_servers = read_bootstrap_servers(reader);
  config.client_id = reader.text("client.id");
  if (config.client_id.empty()) config.client_id = fmt::format("{}-{}", kind, ++unnamed_clients);
  if (config.client_id.size() > INT16_MAX) reader.fail("client.id must not be longer than 32767 bytes");
  config.client_rack = reader.text("client.rack");
  size_t backend = reader.choice("pelton.io.backend", {"auto", "epoll", "io_uring"}, 0);
  if (backend != 0) config.io_backend = backend == 1 ? "epoll" : "io_uring";
  read_security(reader, config, std::move(token_callback));
  read_connection_settings(reader, kind, config);
  reader.ignore({"client.dns.lookup", "enable.metrics.push", "metric.reporters", "metrics.num.samples",
                 "metrics.recording.level", "metrics.sample.window.ms", "auto.include.jmx.reporter",
                 "security.providers", "metadata.cluster.check.enable"});
  return config;
}

uint64_t backoff_ns(int64_t initial_ms, int64_t max_ms, int32_t attempts, uint64_t random) {
  uint64_t max = ns_of_ms(max_ms);
  uint64_t first = ns_of_ms(initial_ms);
  if (first >= max) return max;
  uint64_t delay = backoff_after(attempts, first, max);
  return std::min(max, delay - delay / 5 + random % (2 * (delay / 5) + 1));
}

}  // namespace pelton::client::detail
