#include "broker/data/dead_letter/dead_letter_topic.h"

#include "broker/core/metadata/topic_name.h"
#include "reactor/base/java_values.h"

namespace pelton::broker::share {

std::string_view check_dead_letter_topic(const CatalogSnapshot& catalog, std::string_view name) {
  const ShareGroupConfig& config = catalog.broker_config()->share_groups;
  if (name.starts_with("__") || !check_topic_name(name).empty()) return "its name is not allowed";
  if (!name.starts_with(config.dead_letter_prefix)) {
    return "its name does not begin with errors.deadletterqueue.topic.name.prefix";
  }
  const TopicInfo* topic = catalog.find(name);
  if (topic == nullptr) return config.create_dead_letter_topics ? "" : "it does not exist";
  auto enabled = topic->config.find(kDeadLetterTopicConfig);
  if (enabled != topic->config.end() && parse_java_boolean(enabled->second).value_or(false)) return {};
  return "it does not have errors.deadletterqueue.group.enable=true";
}

}  // namespace pelton::broker::share
