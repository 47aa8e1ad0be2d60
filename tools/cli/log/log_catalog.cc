#include "tools/cli/log/log_catalog.h"

#include "broker/core/metadata/metadata_files.h"
#include "broker/core/metadata/registrant.h"
#include "broker/core/metadata/replay.h"

namespace pelton::cli::logs {

Outcome<Catalog> read_catalog(const std::string& path, int32_t node_id) {
  broker::BrokerConfig config;
  config.node_id = node_id;
  broker::CatalogReplay replay(1, config);
  const auto read = broker::replay_metadata_files(files(), path, {}, replay);
  if (!read) return std::unexpected(read.error());
  Catalog catalog{.removed = replay.removed_topics(), .end_offset = replay.end_offset(), .damage = read->damage};
  replay.snapshot();  // It resolves the settings of the topics, and resets the list of removed ones.
  for (const auto& [name, topic] : replay.topics()) {
    catalog.topics[name] = {topic->id, topic->log_config.compact_policy, topic->log_config.remote_topic};
  }
  const broker::BrokerRegistration* registration = replay.broker(node_id);
  if (registration != nullptr && broker::registrant_of(*registration) == broker::Registrant::kApacheKafka) {
    catalog.kafka_epoch = registration->epoch;
  }
  return catalog;
}

}  // namespace pelton::cli::logs
