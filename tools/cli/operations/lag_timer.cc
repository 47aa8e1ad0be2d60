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
  clients_.set("max.partition.fetch.bytes", "32768");
}

Error LagTimer::read(client::Admin& admin, std::span<GroupProgress> groups) {
  Wanted wanted;
  PartitionNumbers lagging;  // It has the end offsets.
  for (const GroupProgress& group : groups) {
    for (const auto& [id, state] : group.partitions) {
      const std::optional<int64_t> offset = state.first_unread();
      if (!offset) continue;
      lagging[id] = state.end.value_or(0);
      wanted[id].insert(*offset);
    }
  }
  if (lagging.empty()) return {};
  // This can wait for a broker that hangs, so it must not hold up other threads.
  const auto retentions = read_retentions(admin, lagging);
  const std::lock_guard lock(mutex_);
  std::erase_if(found_, [now = Clock::now()](const auto& entry) { return entry.second.valid_until < now; });
  for (auto& entry : wanted)
    std::erase_if(entry.second, [&](int64_t offset) { return found_.contains({entry.first, offset}); });
  std::erase_if(wanted, [](const auto& entry) { return entry.second.empty(); });
  Error failure = fetch(std::move(wanted), lagging);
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

void LagTimer::settle(Wanted& wanted, const client::TopicPartition& partition, int64_t last, const Found& found) {
  const auto entry = wanted.find(partition);
  if (entry == wanted.end()) return;
  for (std::set<int64_t>& offsets = entry->second; !offsets.empty() && *offsets.begin() <= last;) {
    found_.insert_or_assign({partition, offsets.extract(offsets.begin()).value()}, found);
  }
}

Error LagTimer::poll(Wanted& wanted, const PartitionNumbers& ends, client::Consumer::Partitions& moved) {
  std::optional<client::TopicPartition> failed;
  const auto records = consumer_->poll(kPollTimeout, failed);
  const auto valid_until = Clock::now() + kTimestampLifetime;
  auto note = [&](const client::TopicPartition& id, int64_t last, const Found& found) {
    settle(wanted, id, last, found);
    if (moved.empty() || moved.back() != id) moved.push_back(id);
  };
  if (!records && !failed) return records.error();
  if (!records) {
    note(*failed, INT64_MAX, {records.error(), valid_until});
    return {};
  }
  for (const client::ConsumerRecord& record : *records) {
    note({std::string(record.topic), record.partition}, record.offset, {std::optional(record.timestamp), valid_until});
  }
  if (!records->empty()) return {};
  for (const auto& entry : wanted) {
    // A record can follow the markers at any time, so this finding is not kept.
    const auto position = consumer_->position(entry.first);
    if (position && *position >= ends.at(entry.first)) note(entry.first, INT64_MAX, {std::optional<int64_t>(), {}});
  }
  return {};
}

// Each partition is read at its wanted offsets in ascending order, so one batch can serve several groups.
Error LagTimer::fetch(Wanted wanted, const PartitionNumbers& ends) {
  if (wanted.empty()) return {};
  if (!consumer_) {
    auto created = clients_.consumer();
    if (!created) return created.error();
    consumer_ = std::move(*created);
  }
  client::Consumer::Partitions moved;
  for (const auto& entry : wanted) moved.push_back(entry.first);
  Error error = consumer_->assign(moved);
  for (const auto deadline = Clock::now() + patience_; !error;) {
    for (const client::TopicPartition& id : std::exchange(moved, {})) {
      const auto entry = wanted.find(id);
      if (entry == wanted.end() || error) continue;
      error = entry->second.empty() ? consumer_->pause({id}) : consumer_->seek(id, *entry->second.begin());
      if (entry->second.empty()) wanted.erase(entry);
    }
    if (wanted.empty() || error) break;
    if (Clock::now() > deadline || interrupted()) {
      error = {ErrorCode::kTimedOut,
               fmt::format("records of {}, such as {}, did not arrive in time", count_text(wanted.size(), "partition"),
                           partition_label(wanted.begin()->first))};
      break;
    }
    error = poll(wanted, ends, moved);
  }
  const Error closing = consumer_->unsubscribe();
  return error ? explain_denial(error, "Read on the topics") : closing;
}

}  // namespace pelton::cli
