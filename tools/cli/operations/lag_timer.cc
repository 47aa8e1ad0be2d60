#include "tools/cli/operations/lag_timer.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "tools/cli/base/terminal.h"
#include "tools/cli/base/times.h"
#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/operations/leader_sizes.h"

namespace pelton::cli {
namespace {

// A topic of the same name, or a new permission, is noticed after this time.
constexpr std::chrono::minutes kTimestampLifetime{2};
constexpr std::chrono::milliseconds kPollTimeout{20};

using Retentions = std::map<client::TopicPartition, Retention>;

// A size stays unknown if the user may not describe the cluster, or if Apache Kafka has tiered the partition.
void add_growth(client::Admin& admin, const client::SettingsByTopic& settings, const PartitionNumbers& ends,
                Retentions& retentions) {
  if (std::ranges::none_of(retentions, [](const auto& entry) { return entry.second.bytes >= 0; })) return;
  const auto topics = admin.list_topics();
  if (!topics) return;
  PartitionsByLeader by_leader;
  for (const client::TopicDescription& topic : *topics) {
    for (const client::PartitionInfo& info : topic.partitions) {
      const auto found = retentions.find({topic.name, info.partition});
      if (found != retentions.end() && found->second.bytes >= 0 && info.leader >= 0)
        by_leader[info.leader].push_back(found->first);
    }
  }
  const auto sizes = read_leader_sizes(admin, by_leader);
  if (!sizes) return;
  std::vector<client::TopicPartition> sized;
  for (const auto& entry : *sizes) sized.push_back(entry.first);
  const auto recent = admin.offsets_for_time(sized, wall_clock_ms() - kGrowthWindowMs);
  if (!recent) return;
  for (auto& [id, retention] : retentions) {
    const auto size = sizes->find(id);
    if (size == sizes->end()) continue;
    if (recent->contains(id)) retention.recent_offsets = ends.at(id) - std::max<int64_t>(recent->at(id), 0);
    const auto& values = settings.at(id.topic);
    const bool tiered = values.contains("remote.storage.enable") && values.at("remote.storage.enable") == "true";
    if (!tiered || size->second.remote_bytes >= 0) retention.stored_bytes = stored_bytes(size->second);
  }
}

Expected<Retentions> read_retentions(client::Admin& admin, const PartitionNumbers& partitions) {
  std::vector<std::string> topics;
  for (const auto& [id, end] : partitions) {
    if (topics.empty() || topics.back() != id.topic) topics.push_back(id.topic);
  }
  auto settings =
      admin.topic_settings(topics, {"cleanup.policy", "retention.ms", "retention.bytes", "remote.storage.enable"});
  if (!settings) return explain_denial(settings.error(), "DescribeConfigs on the topics");
  Retentions retentions;
  for (const auto& [id, end] : partitions) {
    const auto found = settings->find(id.topic);
    if (found == settings->end()) continue;
    Retention& retention = retentions[id];
    if (!found->second["cleanup.policy"].contains("delete")) continue;
    retention.ms = parse_integer(found->second["retention.ms"]).value_or(-1);
    retention.bytes = parse_integer(found->second["retention.bytes"]).value_or(-1);
  }
  add_growth(admin, *settings, partitions, retentions);
  return retentions;
}

}  // namespace

LagTimer::LagTimer(Clients clients, std::chrono::milliseconds patience)
    : clients_(std::move(clients)), patience_(patience) {
  clients_.set("allow.auto.create.topics", "false");
  clients_.set("auto.offset.reset", "earliest");
  clients_.set("isolation.level", "read_uncommitted");
  clients_.set("fetch.max.wait.ms", "10");
}

Error LagTimer::read(client::Admin& admin, std::span<GroupProgress> groups) {
  PartitionNumbers lagging;  // It has the end offsets.
  for (const GroupProgress& group : groups) {
    for (const auto& [id, state] : group.partitions) {
      if (state.first_unread()) lagging[id] = state.end.value_or(0);
    }
  }
  if (lagging.empty()) return {};
  // This can wait for a broker that hangs, so it must not hold up other threads.
  const auto retentions = read_retentions(admin, lagging);
  const std::lock_guard lock(mutex_);
  std::erase_if(found_, [now = Clock::now()](const auto& entry) { return entry.second.valid_until < now; });
  Wanted wanted;
  for (const GroupProgress& group : groups) {
    for (const auto& [id, state] : group.partitions) {
      const std::optional<int64_t> offset = state.first_unread();
      if (!offset || found_.contains({id, *offset})) continue;
      Lookups& lookups = wanted[id];
      lookups.end = lagging.at(id);
      if (lookups.open.insert(*offset).second) lookups.queue.push_back(*offset);
    }
  }
  Error failure = fetch(std::move(wanted));
  const int64_t now_ms = wall_clock_ms();
  for (GroupProgress& group : groups) {
    for (auto& [id, state] : group.partitions) {
      const auto found = found_.find({id, state.first_unread().value_or(-1)});
      if (found == found_.end()) continue;
      const auto& timestamp = found->second.timestamp;
      if (!timestamp) {
        failure = explain_denial(timestamp.error(), "Read on the topics");
        continue;
      }
      const bool is_known = retentions && retentions->contains(id);
      state.set_times(*timestamp, now_ms, is_known ? &retentions->at(id) : nullptr);
    }
  }
  return failure ? failure : retentions.error();
}

std::optional<int64_t> LagTimer::settle(Lookups& lookups, const FetchedBatches& batches) {
  const auto valid_until = Clock::now() + kTimestampLifetime;
  // The fetch starts after the queue's first offset if only transaction markers are in between.
  auto next = lookups.open.lower_bound(std::min(lookups.queue.front(), batches.first_offset));
  auto settle_up_to = [&](int64_t last, const Found& found) {
    for (; next != lookups.open.end() && *next <= last; next = lookups.open.erase(next)) {
      found_.insert_or_assign({batches.partition, *next}, found);
    }
  };
  const Error error = fetcher_->read(batches, *next, [&](const client::ConsumerRecord& record) {
    settle_up_to(record.offset, {std::optional(record.timestamp), valid_until});
    return next != lookups.open.end() && *next < batches.next_offset;
  });
  if (error) {
    next = lookups.open.begin();
    settle_up_to(INT64_MAX, {error, valid_until});
  }
  // A record can follow the markers at any time, so this finding is not kept.
  if (batches.next_offset >= lookups.end) settle_up_to(INT64_MAX, {std::optional<int64_t>(), {}});
  if (lookups.open.contains(lookups.queue.front())) return batches.next_offset;
  if (lookups.open.empty()) return std::nullopt;
  while (!lookups.open.contains(lookups.queue.front())) lookups.queue.pop_front();
  return lookups.queue.front();
}

Error LagTimer::await_batches(Wanted& wanted, Clock::time_point deadline) {
  BatchFetcher::Requests requests;
  for (const auto& [id, lookups] : wanted) requests[id].offset = lookups.queue.front();
  while (!wanted.empty()) {
    if (Clock::now() > deadline || interrupted()) {
      return {ErrorCode::kTimedOut,
              fmt::format("records of {}, such as {}, did not arrive in time", count_text(wanted.size(), "partition"),
                          partition_label(wanted.begin()->first))};
    }
    if (Error error = fetcher_->request(std::exchange(requests, {}))) return error;
    const auto results = fetcher_->take(kPollTimeout);
    if (!results) return results.error();
    for (const FetchedBatches& batches : *results) {
      if (const std::optional<int64_t> offset = settle(wanted.at(batches.partition), batches)) {
        requests[batches.partition].offset = *offset;
      } else {
        wanted.erase(batches.partition);
      }
    }
  }
  return {};
}

Error LagTimer::fetch(Wanted wanted) {
  if (wanted.empty()) return {};
  if (!fetcher_) {
    auto created = clients_.batch_fetcher();
    if (!created) return created.error();
    fetcher_ = std::move(*created);
  }
  const Error error = await_batches(wanted, Clock::now() + patience_);
  const Error closing = fetcher_->clear();
  return error ? explain_denial(error, "Read on the topics") : closing;
}

}  // namespace pelton::cli
