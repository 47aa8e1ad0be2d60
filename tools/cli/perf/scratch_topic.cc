#include "tools/cli/perf/scratch_topic.h"

#include <fmt/format.h>

#include <random>
#include <thread>

#include "tools/cli/base/terminal.h"
#include "tools/cli/connection/clients.h"

namespace pelton::cli::perf {
namespace {

Expected<client::TopicDescription> await_leaders(client::Admin& admin, const client::NewTopic& topic, Time deadline) {
  std::vector<client::TopicPartition> partitions;
  partitions.reserve(static_cast<size_t>(topic.partitions));
  for (int32_t i = 0; i < topic.partitions; ++i) partitions.push_back({topic.name, i});
  for (;; std::this_thread::sleep_for(kWaitSlice)) {
    auto offsets = admin.end_offsets(partitions);
    auto result = offsets ? admin.describe_topic(topic.name) : offsets.error();
    if (result || !result.error().retriable() || interrupted() || PerfClock::now() > deadline) return result;
  }
}

}  // namespace

Error with_scratch_topic(client::Admin& admin, const Load& load,
                         const std::function<Error(const client::TopicDescription&)>& use) {
  if (interrupted()) return {};
  client::NewTopic topic = load.topic;
  std::random_device random;
  topic.name += fmt::format("{:08x}{:08x}", random(), random());
  Error failure = explain_denial(admin.create_topic(topic), "Create, Write, Read and Delete on its topics");
  // After a timeout or a lost connection, the topic may exist.
  if (failure && !failure.retriable() && failure.code() != ErrorCode::kTimedOut) return failure;
  if (!failure) {
    auto description = await_leaders(admin, topic, PerfClock::now() + load.timeout);
    if (!interrupted()) failure = description ? use(*description) : description.error();
  }
  const Error deletion = admin.delete_topic(topic.name);
  if (!deletion || deletion.code() == ErrorCode::kUnknownTopicOrPartition) return failure;
  report(fmt::format("warning: topic '{}' may remain; remove it with 'pelton-cli topic delete'", topic.name));
  return failure ? failure : deletion;
}

}  // namespace pelton::cli::perf
