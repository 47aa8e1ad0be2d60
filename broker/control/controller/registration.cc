#include "broker/control/controller/registration.h"

#include "broker/core/config/features.h"
#include "proto/messages/metadata_records.h"

namespace pelton::broker {
namespace {

using Address = BrokerRegistration::Endpoint;

// Returns Apache Kafka's id of the listener's security protocol.
int16_t security_protocol_id(const ListenerConfig& listener) {
  constexpr int16_t kPlaintext = 0, kSsl = 1, kSaslPlaintext = 2, kSaslSsl = 3;
  if (listener.sasl) return listener.tls ? kSaslSsl : kSaslPlaintext;
  return listener.tls ? kSsl : kPlaintext;
}

bool up_to_date(const BrokerRegistration& registered, const BrokerShard& here,
                const std::vector<Address>& now) {
  return !registered.fenced && registered.endpoints == now && registered.log_dirs == here.log_dirs.ids() &&
         registered.rack.value_or("") == here.config.rack && registrant_of(registered) == Registrant::kPelton;
}

}  // namespace

// Where a listener without an advertised address can be reached is known to its clients only; the
// record wants a host, so it gets the one that is bound.
std::vector<Address> registered_endpoints(const BrokerConfig& config) {
  std::vector<Address> all;
  for (const ListenerConfig& listener : config.listeners) {
    bool advertised = !listener.advertised_host.empty();
    const std::string& host = advertised ? listener.advertised_host : listener.bind.host;
    all.push_back({listener.name, host.empty() ? "localhost" : host,
                   advertised && listener.advertised_port != 0 ? listener.advertised_port : listener.bind.port,
                   security_protocol_id(listener)});
  }
  return all;
}

void plan_registration(const CatalogReplay& state, const BrokerShard& here, int64_t epoch,
                       MetadataRecords& records) {
  using Record = proto::RegisterBrokerRecord;
  std::vector<Address> now = registered_endpoints(here.config);
  const BrokerRegistration* registered = state.broker(here.config.node_id);
  if (registered != nullptr && up_to_date(*registered, here, now)) return;

  std::vector<Record::BrokerEndpoint> endpoints;
  for (const Address& address : now) {
    endpoints.push_back({.name = address.name, .host = address.host, .port = address.port,
                         .security_protocol = address.security_protocol});
  }
  std::vector<Record::BrokerFeature> features{{kMetadataVersionFeature, kMinMetadataVersion, kMetadataVersion}};
  for (const Feature& feature : kFeatures) {
    if (feature.basic) features.push_back({feature.name, 0, feature.max_level});
  }
  std::vector<Uuid> directories = here.log_dirs.ids();
  Record record;
  record.broker_id = proto::BrokerId(here.config.node_id);
  record.incarnation_id = random_uuid(here.shard.io());
  record.broker_epoch = epoch;
  record.end_points = endpoints;
  record.features = features;
  record.rack = std::nullopt;
  if (!here.config.rack.empty()) record.rack = here.config.rack;
  record.fenced = false;
  record.log_dirs = directories;
  // Levels below 15 and 4.4's own did not have these fields; the newest level has them all.
  auto level = state.features().find(kMetadataVersionFeature);
  bool newest = level == state.features().end() || level->second >= kMetadataVersion;
  constexpr int16_t kWithCordonedDirs = 4, kWithLogDirs = 3;
  records.add(record, newest ? kWithCordonedDirs : kWithLogDirs);
}

}  // namespace pelton::broker
