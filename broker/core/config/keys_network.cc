// Broker keys: listeners, connections and requests.
#include <utility>

#include "broker/core/common/ascii.h"
#include "broker/core/config/key_tables.h"

namespace pelton::broker {
namespace {

using namespace key_words;

void address_limits(BrokerConfig& config, const ConfigValue& value) {
  if (auto limits = parse_address_limits(value.text)) config.connection_limits.of_addresses = std::move(*limits);
}
template <auto Member>
void upper_text(BrokerConfig& config, const ConfigValue& value) {
  config.*Member = ascii_uppercase(value.text);
}

constexpr BrokerKey kNetworkTable[] = {
    acts("advertised.listeners", not_empty(kList), kNull, kHigh, kReadOnly,
         "Addresses advertised to clients. If not set, each client is given the address it connected to."),
    idle(kThreads, "background.threads", at_least(kInt, 1), "10", kHigh, kClusterWide),
    acts("connections.max.idle.ms", any(kLong), "600000", kMedium, kReadOnly,
         "Time after which an idle connection is closed. A client that stops reading its responses also "
         "counts as idle.",
         number<&B::connections_max_idle_ms>),
    idle(kPurgatory, "delete.records.purgatory.purge.interval.requests", any(kInt), "1", kMedium, kReadOnly),
    acts("fetch.max.bytes", at_least(kInt, 1024), "57671680", kMedium, kReadOnly,
         "Maximum size of a Fetch response.",
         number<&B::fetch_max_bytes>),
    idle(kPurgatory, "fetch.purgatory.purge.interval.requests", any(kInt), "1000", kMedium, kReadOnly),
    acts("inter.broker.listener.name", any(kString), kNull, kMedium, kReadOnly,
         "The listener on which the brokers of a cluster reach each other. If there are several listeners, it is "
         "exempt from the broker-wide max.connections and max.connection.creation.rate. If not set, the listener "
         "named by security.inter.broker.protocol.",
         upper_text<&B::inter_broker_listener>),
    acts("listener.security.protocol.map", any(kString),
         "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT", kLow, kPerBroker,
         "Security protocol of each listener name."),
    acts("listeners", not_empty(kList), "PLAINTEXT://:9092", kHigh, kPerBroker,
         "Addresses to listen on: NAME://host:port, separated by commas. An empty host means all interfaces. "
         "If not set, the listeners can be derived from advertised.listeners."),
    acts("max.connection.creation.rate", at_least(kInt, 0), "2147483647", kMedium, kClusterWide,
         "Maximum new connections per second, averaged over the quota windows; further connections wait. Per listener: "
         "listener.name.<listener>.max.connection.creation.rate.",
         limit<&ConnectionLimitsConfig::all, &ListenerLimits::creation_rate>),
    acts("max.connections", at_least(kInt, 0), "2147483647", kMedium, kClusterWide,
         "Maximum number of connections, also bounded by the open file limit; further connections wait. Per listener: "
         "listener.name.<listener>.max.connections.",
         limit<&ConnectionLimitsConfig::all, &ListenerLimits::max_connections>),
    acts("max.connections.per.ip", at_least(kInt, 0), "2147483647", kMedium, kClusterWide,
         "Maximum number of connections from one IP address; further connections are closed.",
         limit<&ConnectionLimitsConfig::max_per_address>),
    acts("max.connections.per.ip.overrides", any(kString), "", kMedium, kClusterWide,
         "Per-address overrides of max.connections.per.ip: address:count, separated by commas.",
         address_limits),
    acts("max.incremental.fetch.session.cache.slots", at_least(kInt, 0), "1000", kMedium, kReadOnly,
         "Maximum number of incremental fetch sessions.",
         number<&B::max_fetch_sessions>),
    acts("max.request.partition.size.limit", at_least(kInt, 1), "2000", kMedium, kReadOnly,
         "Maximum number of partitions in a DescribeTopicPartitions response.",
         number<&B::request_partition_limit>),
    idle(kThreads, "num.io.threads", at_least(kInt, 1), "8", kHigh, kClusterWide),
    idle(kThreads, "num.network.threads", at_least(kInt, 1), "3", kHigh, kClusterWide),
    idle(kPurgatory, "producer.purgatory.purge.interval.requests", any(kInt), "1000", kMedium, kReadOnly),
    acts("queued.max.request.bytes", any(kLong), "-1", kMedium, kReadOnly,
         "Memory for in-flight requests, divided among the shards. The same amount is allowed again for decoded "
         "requests and their responses. -1 = 1/8 of the machine's memory, or of the memory limit if there is one.",
         number<&B::queued_max_request_bytes>),
    idle(kRequestQueue, "queued.max.requests", at_least(kInt, 1), "500", kHigh, kReadOnly),
    idle(kOwnClients, "request.timeout.ms", any(kInt), "30000", kHigh, kReadOnly),
    in_cluster(acts("socket.connection.setup.timeout.max.ms", any(kLong), "30000", kMedium, kReadOnly,
                    "Limit to which socket.connection.setup.timeout.ms grows after failed attempts.")),
    in_cluster(acts("socket.connection.setup.timeout.ms", any(kLong), "10000", kMedium, kReadOnly,
                    "Time to establish a connection to another node. The timeout of a request limits it too.")),
    acts("socket.listen.backlog.size", at_least(kInt, 1), "1024", kMedium, kReadOnly,
         "Maximum number of connections waiting to be accepted (the listen backlog).",
         number<&B::socket_listen_backlog>),
    acts("socket.receive.buffer.bytes", any(kInt), "-1", kHigh, kReadOnly,
         "Socket receive buffer size (SO_RCVBUF), also towards controllers; -1 = kernel autotuning.",
         number<&B::socket_receive_buffer_bytes>),
    acts("socket.request.max.bytes", at_least(kInt, 1), "104857600", kHigh, kReadOnly,
         "Maximum size of a request.",
         number<&B::socket_request_max_bytes>),
    acts("socket.send.buffer.bytes", any(kInt), "-1", kHigh, kReadOnly,
         "Socket send buffer size (SO_SNDBUF); -1 = kernel autotuning.",
         number<&B::socket_send_buffer_bytes>),
};

}  // namespace

std::span<const BrokerKey> network_key_table() { return kNetworkTable; }

}  // namespace pelton::broker
