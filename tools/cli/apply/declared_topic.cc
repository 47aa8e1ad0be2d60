#include "tools/cli/apply/declared_topic.h"

#include <cstdint>

#include "broker/core/config/topic_keys.h"
#include "broker/core/metadata/well_known.h"

namespace pelton::cli {

bool is_created_by_brokers(std::string_view topic) {
  return broker::is_internal_topic(topic) || topic == broker::kRemoteMetadataTopic;
}

DeclaredTopic read_declared_topic(YamlFields& fields, std::string_view name_key, std::string_view factor_key) {
  DeclaredTopic topic;
  topic.request = {fields.text(name_key), static_cast<int32_t>(fields.count("partitions", INT32_MAX).value_or(-1)),
                   static_cast<int16_t>(fields.count(factor_key, INT16_MAX).value_or(-1))};
  topic.settings = fields.settings("config", type_of_key<broker::find_topic_key>);
  for (const auto& [key, setting] : topic.settings) topic.request.configs[key] = setting.value;
  topic.line = fields.line(name_key);
  topic.partitions_line = fields.line("partitions");
  topic.replication_factor_line = fields.line(factor_key);
  return topic;
}

}  // namespace pelton::cli
