// Warns of static settings that have no effect, because the metadata log stores another value: a dynamic setting of the
// broker, or a property of an internal topic that already exists.
#pragma once

#include <string>
#include <vector>

#include "broker/core/shard/metadata_listener.h"

namespace pelton::broker {

struct BrokerConfig;
struct TopicInfo;

// Each warning names the way out. It contains no secret, and no value that a config provider has supplied.
std::vector<std::string> dynamic_override_warnings(const BrokerConfig& config);
std::vector<std::string> internal_topic_warnings(const BrokerConfig& config, const TopicInfo& topic);

// Logs the warnings at startup, and the new ones after each change of the configuration. The server owns it, and it
// belongs to kCatalogShard.
class OverrideWarnings final : public MetadataListener {
 public:
  explicit OverrideWarnings(const BrokerShard& here) : here_(here) { log_new(); }

  void on_config_changed() override { log_new(); }

 private:
  void log_new();

  const BrokerShard& here_;
  std::vector<std::string> logged_;
};

}  // namespace pelton::broker
