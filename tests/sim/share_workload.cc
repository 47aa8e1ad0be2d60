#include "tests/sim/share_workload.h"

#include <fmt/format.h>

#include <utility>

namespace pelton::sim {

void add_share_overrides(std::vector<std::string>& overrides) {
  const std::vector<std::string> settings = {
      "group.share.min.heartbeat.interval.ms=300",
      "group.share.heartbeat.interval.ms=300",
      "group.share.min.session.timeout.ms=1000",
      fmt::format("group.share.session.timeout.ms={}", ShareMember::kSessionTimeoutMs),
      "group.share.assignment.interval.ms=200",
      "group.share.initialize.retry.interval.ms=2000",
      "group.share.min.record.lock.duration.ms=1000",
      fmt::format("share.coordinator.state.topic.num.partitions={}", kOffsetsPartitions),
      "share.coordinator.state.topic.segment.bytes=4096",
      "share.coordinator.state.topic.prune.interval.ms=700",
      "share.coordinator.cold.partition.snapshot.interval.ms=1500",
      "share.coordinator.snapshot.update.records.per.snapshot=6",
      "share.coordinator.write.timeout.ms=2000",
  };
  overrides.insert(overrides.end(), settings.begin(), settings.end());
}

ShareWorkload::ShareWorkload(Context& context, const Topics& topics, const LeaderTerm& leader_term, ShareFault fault)
    : context_(context),
      groups_{{{.id = "shares", .topics = topics.uncommitted},
               {.id = "committed-shares", .topics = topics.committed, .read_committed = true}}} {
  for (ShareGroupSpec& group : groups_) {
    draw_settings(group, fault);
    for (int number = group.read_committed ? 2 : 3; number > 0; --number) {
      auto member = std::make_unique<ShareMember>(context, fmt::format("{}-{}", group.id, number), group, topics_);
      auto consumer =
          std::make_unique<ShareConsumer>(context, *member, topics_, leader_term, fault == ShareFault::kLostAccepts);
      member->set_route(group_route(group.id));
      consumer->set_route(group_route(group.id));
      clients_.push_back(std::move(member));
      clients_.push_back(std::move(consumer));
    }
  }
}

void ShareWorkload::draw_settings(ShareGroupSpec& group, ShareFault fault) {
  World& world = context_.world;
  group.has_dead_letters = world.chance(0.6) || fault != ShareFault::kNone;
  group.copies_dead_letters = world.chance(0.5);
  group.delivery_limit = static_cast<int16_t>(world.between(2, 6));
  group.lock_ms = static_cast<int32_t>(world.between(1'000, 2'000));
  bool read_committed = group.read_committed && fault != ShareFault::kAbortedRecords;
  auto& configs = configs_[group.id];
  configs["share.auto.offset.reset"] = fault == ShareFault::kSkippedRecords ? "latest" : "earliest";
  configs["share.isolation.level"] = read_committed ? "read_committed" : "read_uncommitted";
  configs["share.delivery.count.limit"] = std::to_string(group.delivery_limit);
  configs["share.record.lock.duration.ms"] = std::to_string(group.lock_ms);
  configs["share.partition.max.record.locks"] = world.chance(0.5) ? "100" : "2000";
  if (!group.has_dead_letters || fault == ShareFault::kNoDeadLetters) return;
  configs["errors.deadletterqueue.topic.name"] = kDeadLetterTopic;
  configs["errors.deadletterqueue.copy.record.enable"] = group.copies_dead_letters ? "true" : "false";
}

void ShareWorkload::start() {
  for (const auto& client : clients_) client->start();
}

std::string ShareWorkload::summary() const {
  const ShareModel& shares = context_.model.shares();
  return fmt::format("{} share deliveries, {} confirmed", shares.deliveries(), shares.confirmations());
}

}  // namespace pelton::sim
