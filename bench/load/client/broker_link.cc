#include "bench/load/client/broker_link.h"

#include <fmt/core.h>

#include <utility>

#include "client/config/property_reader.h"

namespace pelton::bench {
namespace {

client::detail::ClientConfig link_config(const Endpoint& endpoint) {
  client::Properties properties{{"bootstrap.servers", fmt::format("{}:{}", endpoint.host, endpoint.port)},
                                {"client.id", "bench"},
                                {"request.timeout.ms", "150000"},
                                // The kernel tears a ring down asynchronously, which could disturb the load after it.
                                {"pelton.io.backend", "epoll"}};
  if (endpoint.tls) {
    properties.set("security.protocol", "SSL")
        .set("ssl.truststore.type", "PEM")
        .set("ssl.truststore.location", endpoint.tls_ca)
        .set("ssl.endpoint.identification.algorithm", "");
  }
  client::detail::PropertyReader reader(properties);
  client::detail::ClientConfig config = client::detail::read_client_config(reader, "bench", {});
  const client::Error error = reader.finish();
  require(!error, error.message());
  return config;
}

std::unique_ptr<client::detail::Runtime> link_runtime(const client::detail::ClientConfig& config) {
  auto runtime = client::detail::Runtime::create(config, /*has_thread=*/false);
  require(!runtime.error(), runtime.error().message());
  return *std::move(runtime);
}

}  // namespace

BrokerLink::BrokerLink(const Endpoint& endpoint)
    : config_(link_config(endpoint)),
      runtime_(link_runtime(config_)),
      connection_(runtime_->loop(), config_, config_.bootstrap_servers.front(), *this) {
  connection_.connect();
  run_until_ready();
}

BrokerLink::~BrokerLink() {
  connection_.close();
  while (!connection_.idle()) runtime_->loop().run_turn(true);
}

void BrokerLink::run_until_ready() {
  while (connection_.in_flight() > 0 || !connection_.can_send()) runtime_->loop().run_turn(true);
}

void BrokerLink::on_disconnected(client::detail::Connection& /*connection*/, const client::Error& error) {
  require(false, error ? error.message() : "the connection was closed for being idle");
}

}  // namespace pelton::bench
