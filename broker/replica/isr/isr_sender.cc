#include "broker/replica/isr/isr_sender.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <ranges>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/isr/isr_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "reactor/base/backoff.h"
#include "reactor/base/duration.h"
#include "reactor/base/event_log.h"

namespace pelton::broker {
namespace {

using proto::AlterPartitionRequest;
using proto::AlterPartitionResponse;

// The controller handles a request in one step, during which it processes no heartbeat.
constexpr size_t kMaxProposalsPerRequest = 1000;
constexpr uint64_t kMinBackoffNs = 50'000'000;
constexpr uint64_t kMaxBackoffNs = 1'000'000'000;

constinit EventKind isr_expanded("isr_expanded", "Added a replica to the ISR");
constinit EventKind isr_shrunk("isr_shrunk", "Removed lagging replicas from the ISR");
constinit EventKind follower_stalled("follower_stalled", "Removed a follower that held back a commit from the ISR");

void log_stall_removal(const Partition& partition, const StallRemoval& removal) {
  if (!follower_stalled.admit()) return;
  follower_stalled.log({{"topic", partition.id().topic},
                        {"partition", partition.id().partition},
                        {"follower", removal.follower},
                        {"delay_ms", removal.delay_ns / ns_of_ms(1)}});
}

void log_isr_change(EventKind& kind, const Partition& partition, const std::vector<int32_t>& isr) {
  if (!kind.admit()) return;
  kind.log({{"topic", partition.id().topic},
            {"partition", partition.id().partition},
            {"isr", fmt::format("{}", fmt::join(isr, ","))},
            {"high_watermark", partition.high_watermark().offset}});
}

// The members need no broker epoch, because they are in the ISR already.
std::vector<IsrMember> reversed_members(std::span<const int32_t> isr) {
  std::vector<IsrMember> members;
  members.reserve(isr.size());
  for (const int32_t id : std::views::reverse(isr)) members.push_back({.id = id});
  return members;
}

}  // namespace

IsrSender::IsrSender(BrokerShard& here, PeerShard& peers, IsrCounters& counters)
    : here_(here),
      counters_(counters),
      controller_(peers, Peer::kActiveController, here.config.cluster.controller_timeout_ms),
      rejected_(here.shard.loop(), LogLevel::kInfo, "ISR changes of this shard were not accepted") {}

void IsrSender::submit(const Partition& partition) {
  queued_.emplace(partition.topic_id(), partition.id().partition);
  if (!retry_.active()) send();
}

Partition* IsrSender::find_pending(const Key& key) const {
  Partition* partition = here_.partitions->find(key.first, key.second);
  const IsrState* state = partition == nullptr ? nullptr : partition->replica()->isr_state();
  return state != nullptr && !state->proposal().empty() ? partition : nullptr;
}

void IsrSender::send() {
  if (calling_ || queued_.empty()) return;
  calling_ = controller_.call<AlterPartitionRequest, AlterPartitionResponse>(
      [this](AlterPartitionRequest& request, proto::Arena& arena, int16_t) { build(request, arena); },
      [this](const PeerResult<AlterPartitionResponse>& result) { on_response(result); });
}

void IsrSender::build(AlterPartitionRequest& request, proto::Arena& arena) {
  request.broker_id = proto::BrokerId(here_.config.node_id);
  request.broker_epoch = here_.broker_epoch;
  auto rows = arena.array<AlterPartitionRequest::PartitionData>(std::min(queued_.size(), kMaxProposalsPerRequest));
  auto topics = arena.array<AlterPartitionRequest::TopicData>(rows.size());
  size_t topic_count = 0;
  while (!queued_.empty() && sent_.size() < rows.size()) {
    const Key key = queued_.extract(queued_.begin()).value();
    const Partition* partition = find_pending(key);
    if (partition == nullptr) {
      unanswered_.erase(key);
      continue;
    }
    const IsrState& state = *partition->replica()->isr_state();
    if (topic_count == 0 || topics[topic_count - 1].topic_id != key.first) {
      topics[topic_count++] = {.topic_id = key.first, .partitions = rows.subspan(sent_.size(), 0)};
    }
    auto& of_topic = topics[topic_count - 1].partitions;
    of_topic = {of_topic.data(), of_topic.size() + 1};
    of_topic.back().partition_index = key.second;
    if (is_withdrawing(key, state.version())) {
      fill(state.version(), reversed_members(state.isr()), of_topic.back(), arena);
      sent_.emplace(key, Sent{.version = state.version()});
      continue;
    }
    fill(state.version(), state.proposal(), of_topic.back(), arena);
    sent_.emplace(
        key, Sent{state.version(), std::ssize(state.proposal()) - std::ssize(state.isr()), state.pending_removal()});
  }
  request.topics = topics.first(topic_count);
}

void IsrSender::fill(IsrVersion version, std::span<const IsrMember> members, AlterPartitionRequest::PartitionData& row,
                     proto::Arena& arena) const {
  row.leader_epoch = version.leader_epoch;
  row.partition_epoch = version.partition_epoch;
  row.new_isr_with_epochs = arena.array<AlterPartitionRequest::BrokerState>(members.size());
  std::ranges::transform(members, row.new_isr_with_epochs.begin(), [this](const IsrMember& member) {
    const int64_t epoch = member.id == here_.config.node_id ? here_.broker_epoch : member.broker_epoch;
    return AlterPartitionRequest::BrokerState{proto::BrokerId(member.id), epoch};
  });
}

bool IsrSender::is_withdrawing(const Key& key, IsrVersion version) const {
  const auto found = unanswered_.find(key);
  return found != unanswered_.end() && found->second.version == version && found->second.withdrawing;
}

bool IsrSender::begin_withdrawal(const Key& key, IsrVersion version, proto::ErrorCode error) {
  if (error != proto::ErrorCode::kIneligibleReplica && error != proto::ErrorCode::kOperationNotAttempted) return false;
  const auto found = unanswered_.find(key);
  return found != unanswered_.end() && found->second.version == version &&
         !std::exchange(found->second.withdrawing, true);
}

void IsrSender::on_response(const PeerResult<AlterPartitionResponse>& result) {
  const proto::ErrorCode error{result.message.error_code};
  if (error != proto::ErrorCode::kNone) {
    rejected_.tell("The controller responded to ISR changes with {}; retrying", proto::name(error));
  } else {
    for (const auto& topic : result.message.topics) {
      for (const auto& row : topic.partitions) {
        auto sent = sent_.find({topic.topic_id, row.partition_index});
        if (sent == sent_.end() || !settle(sent->first, sent->second, row)) continue;
        unanswered_.erase(sent->first);
        sent_.erase(sent);
      }
    }
  }
  const bool failed = result.error || !sent_.empty();
  for (const auto& [key, sent] : std::exchange(sent_, {})) {
    queued_.insert(key);
    if (sent.growth > 0 && !is_withdrawing(key, sent.version)) unanswered_[key] = {.version = sent.version};
  }
  calling_ = false;
  backoff_ns_ = failed ? next_backoff(backoff_ns_, kMinBackoffNs, kMaxBackoffNs) : 0;
  if (!failed) return send();
  here_.start_timer(retry_, backoff_ns_);
}

bool IsrSender::settle(const Key& key, const Sent& sent, const AlterPartitionResponse::PartitionData& row) {
  Partition* partition = here_.partitions->find(key.first, key.second);
  if (partition == nullptr) return true;
  const proto::ErrorCode error{row.error_code};
  std::vector<int32_t> isr(row.isr.size());
  std::ranges::transform(row.isr, isr.begin(), &proto::BrokerId::value);
  if (error == proto::ErrorCode::kNone && sent.growth != 0) {
    ++(sent.growth > 0 ? counters_.expands : counters_.shrinks);
    log_isr_change(sent.growth > 0 ? isr_expanded : isr_shrunk, *partition, isr);
    if (sent.removal) {
      ++counters_.stall_removals;
      log_stall_removal(*partition, *sent.removal);
    }
  } else if (error != proto::ErrorCode::kNone && error != proto::ErrorCode::kNewLeaderElected) {
    ++counters_.failed_updates;
    rejected_.tell("The controller did not accept the ISR change of {}: {}", partition->id().directory_name(),
                   proto::name(error));
  }
  // The metadata may have overtaken the response.
  IsrState* state = partition->replica()->isr_state();
  if (state == nullptr || state->proposal().empty() || state->version() != sent.version) return true;
  if (begin_withdrawal(key, sent.version, error)) return false;
  const auto outcome = state->on_response(error, isr, row.partition_epoch, here_.shard.loop().now_ns());
  partition->replica()->update();
  return outcome != IsrState::Outcome::kRetry;
}

}  // namespace pelton::broker
