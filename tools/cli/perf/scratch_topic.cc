#include "tools/cli/perf/scratch_topic.h"

#include <fmt/format.h>

#include <algorithm>
#include <random>
#include <thread>

#include "tools/cli/base/terminal.h"
#include "tools/cli/connection/clients.h"

namespace pelton::cli::perf {
namespace {

struct ReadyTopic {
  client::TopicDescription description;
  bool is_new = false;  // It has the requested number of partitions, and has never had a record.
};

Expected<ReadyTopic> await_leaders(client::Admin& admin, const client::NewTopic& topic, Time deadline) {
  std::vector<client::TopicPartition> partitions;
  partitions.reserve(static_cast<size_t>(topic.partitions));
  for (int32_t i = 0; i < topic.partitions; ++i) partitions.push_back({topic.name, i});
  for (;; std::this_thread::sleep_for(kWaitSlice)) {
    auto offsets = admin.end_offsets(partitions);
    auto result = offsets ? admin.describe_topic(topic.name) : offsets.error();
    if (result) {
      const bool empty = std::ranges::all_of(*offsets, [](const auto& entry) { return entry.second == 0; });
      return ReadyTopic{*result, empty && result->partitions.size() == partitions.size()};
    }
    if (!result.error().retriable() || interrupted() || PerfClock::now() > deadline) return result.error();
  }
}

// Without the delay, the files of earlier rounds do not add up on the brokers' disks.
Error create_without_delete_delay(client::Admin& admin, const client::NewTopic& topic) {
  client::NewTopic preferred = topic;
  const bool added = preferred.configs.emplace("file.delete.delay.ms", "0").second;
  Error error = admin.create_topic(preferred);
  // A managed service may forbid the setting.
  const bool refused = error.code() == ErrorCode::kPolicyViolation || error.code() == ErrorCode::kInvalidConfig;
  return added && refused ? admin.create_topic(topic) : error;
}

void warn_of_remaining(const std::string& topic) {
  report(fmt::format("warning: topic '{}' may remain; remove it with 'pelton-cli topic delete'", topic));
}

}  // namespace

Error with_scratch_topic(client::Admin& admin, const Load& load,
                         const std::function<Error(const client::TopicDescription&)>& use) {
  if (interrupted()) return {};
  client::NewTopic topic = load.topic;
  std::random_device random;
  topic.name += fmt::format("{:08x}{:08x}", random(), random());
  Error failure =
      explain_denial(create_without_delete_delay(admin, topic), "Create, Write, Read and Delete on its topics");
  if (failure.code() == ErrorCode::kTopicAlreadyExists) {
    // The client or a forwarding broker may repeat a request whose response was lost. The name has 64 random bits,
    // so a new topic with that name is the result of the first attempt.
    auto existing = await_leaders(admin, topic, PerfClock::now() + load.timeout);
    if (!existing) warn_of_remaining(topic.name);
    if (!existing || !existing->is_new) return failure;
    failure = {};
  }
  // After a timeout or a lost connection, the topic may exist.
  if (failure && !failure.retriable() && failure.code() != ErrorCode::kTimedOut) return failure;
  if (!failure) {
    auto ready = await_leaders(admin, topic, PerfClock::now() + load.timeout);
    if (!interrupted()) failure = ready ? use(ready->description) : ready.error();
  }
  if (interrupted()) report(fmt::format("deleting topic '{}'; press Ctrl-C to quit without waiting", topic.name));
  const Error deletion = admin.delete_topic(topic.name);
  if (!deletion || deletion.code() == ErrorCode::kUnknownTopicOrPartition) return failure;
  warn_of_remaining(topic.name);
  return failure ? failure : deletion;
}

}  // namespace pelton::cli::perf
