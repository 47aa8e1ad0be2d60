#include "tools/cli/operations/topic_selection.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <set>
#include <string_view>

#include "tools/cli/connection/clients.h"

namespace pelton::cli {

using client::TopicPartition;

std::vector<SelectedTopic> read_selected_topics(Arguments& arguments) {
  std::vector<SelectedTopic> topics;
  for (const std::string& text : arguments.texts("--topic")) {
    size_t colon = text.find(':');
    SelectedTopic& topic = topics.emplace_back(text.substr(0, colon));
    if (colon == std::string::npos) continue;
    for (auto word : std::views::split(std::string_view(text).substr(colon + 1), ',')) {
      int64_t number = parse_integer(std::string_view(word)).value_or(-1);
      topic.partitions.push_back(number > INT32_MAX ? -1 : static_cast<int32_t>(std::max<int64_t>(number, -1)));
    }
    if (topic.name.empty() || topic.partitions.empty() || std::ranges::min(topic.partitions) < 0) {
      arguments.fail(fmt::format("--topic needs the form TOPIC or TOPIC:0,1,2, not '{}'", text));
    }
  }
  return topics;
}

Error no_such_selected_topic(const std::string& name) {
  Error error = no_such_topic(name);
  const size_t dash = name.rfind('-');
  if (dash == std::string::npos || dash == 0) return error;
  const auto index = parse_integer(std::string_view(name).substr(dash + 1));
  if (!index) return error;
  return {error.code(), fmt::format("{0}; to select partition {2} of topic '{1}', write '{1}:{2}'", error.message(),
                                    name.substr(0, dash), *index)};
}

Expected<std::vector<TopicPartition>> selected_partitions(client::Admin& admin,
                                                          const std::vector<SelectedTopic>& topics) {
  std::set<TopicPartition> selected;
  for (const auto& [name, numbers] : topics) {
    auto topic = admin.describe_topic(name);
    if (topic.error().code() == ErrorCode::kUnknownTopicOrPartition) return no_such_selected_topic(name);
    if (!topic) return topic.error();
    for (int32_t number : numbers) {
      if (!std::ranges::binary_search(topic->partitions, number, {}, &client::PartitionInfo::partition)) {
        return Error(ErrorCode::kUnknownTopicOrPartition, fmt::format("topic '{}' has no partition {}", name, number));
      }
      selected.insert({name, number});
    }
    if (!numbers.empty()) continue;
    for (const client::PartitionInfo& info : topic->partitions) selected.insert({name, info.partition});
  }
  return std::vector(selected.begin(), selected.end());
}

}  // namespace pelton::cli
