// The settings that the producer, the consumer and the admin client have in common.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/config/property_reader.h"
#include "client/config/sasl_config.h"
#include "pelton/properties.h"

namespace pelton {
class TlsContext;
}

namespace pelton::client::detail {

class TlsRenewal;

struct Endpoint {
  std::string host;
  uint16_t port = 0;
  [[nodiscard]] std::string to_string() const;  // "host:9092" or "[::1]:9092"
  friend bool operator==(const Endpoint&, const Endpoint&) = default;
};

struct ClientConfig {
  std::vector<Endpoint> bootstrap_servers;
  std::string client_id;
  std::string client_rack;
  std::string io_backend = "auto";  // pelton.io.backend

  // These settings govern each connection.
  std::shared_ptr<const TlsContext> tls;     // It is null for PLAINTEXT and SASL_PLAINTEXT.
  std::optional<SaslConfig> sasl;            // It is empty for PLAINTEXT and SSL.
  bool verify_host_name = true;              // ssl.endpoint.identification.algorithm
  int32_t max_in_flight = 5;                 // The producer sets it from its own property.
  int32_t max_response_bytes = 104'857'600;  // pelton.max.response.bytes; the consumer raises it to fit its fetches.
  int32_t send_buffer_bytes = -1;
  int32_t receive_buffer_bytes = -1;
  int64_t request_timeout_ms = 30'000;
  int64_t connection_setup_timeout_ms = 10'000;
  int64_t connection_setup_timeout_max_ms = 30'000;
  int64_t connections_max_idle_ms = 540'000;
  int64_t reconnect_backoff_ms = 50;
  int64_t reconnect_backoff_max_ms = 1000;

  // These settings govern metadata and retries.
  int64_t retry_backoff_ms = 100;
  int64_t retry_backoff_max_ms = 1000;
  int64_t metadata_max_age_ms = 300'000;
  bool rebootstrap = true;  // metadata.recovery.strategy
  int64_t rebootstrap_trigger_ms = 300'000;
  bool allow_auto_create_topics = true;  // The consumer and the admin client set it.

  std::shared_ptr<TlsRenewal> tls_renewal{};  // If it is null, `tls` never changes.
  // Returns the context for a new connection, which has the renewed certificates.
  [[nodiscard]] std::shared_ptr<const TlsContext> current_tls() const;

  LogSink log_sink;
  void log(LogLevel level, std::string_view message) const;
};

// `kind` is "producer", "consumer" or "adminclient", and gives the default client.id, such as "producer-1".
ClientConfig read_client_config(PropertyReader& reader, std::string_view kind, LogSink log,
                                TokenCallback token_callback = {});

// Returns an exponential backoff with 20% of jitter. `attempts` is 0 before the first retry.
uint64_t backoff_ns(int64_t initial_ms, int64_t max_ms, int32_t attempts, uint64_t random);

}  // namespace pelton::client::detail
