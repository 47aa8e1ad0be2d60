#include "broker/replica/recovery/copy_queries.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/follower/follower_session.h"
#include "broker/replica/partition/replica.h"
#include "proto/messages/fetch.h"
#include "proto/messages/list_offsets.h"
#include "proto/messages/offset_for_leader_epoch.h"
#include "reactor/base/backoff.h"

namespace pelton::broker {
namespace {

constexpr size_t kMaxCopiesPerRequest = 1000;
constexpr int32_t kCopyQueryTimeoutMs = 5'000;
constexpr uint64_t kCloseIdleLinksNs = 10'000'000'000;
constexpr uint64_t kFirstSurveyRetryNs = 20'000'000;
constexpr uint64_t kLastSurveyRetryNs = 500'000'000;

CopyReport decode_copy_report(const proto::OffsetForLeaderEpochResponse::EpochEndOffset& row) {
  if (row.copy_state <= 0 || row.copy_state > std::to_underlying(CopyState::kBusy)) {
    return {.state = CopyState::kUnknown};
  }
  return {.state = static_cast<CopyState>(row.copy_state),
          .end = {row.last_epoch, row.log_end_offset},
          .high_watermark = std::min(row.high_watermark, row.log_end_offset),
          .common = {row.leader_epoch, row.end_offset},
          .intact = row.intact,
          .has_damage = row.has_damage,
          .has_offline_directory = row.has_offline_directory};
}

}  // namespace

void CopyQueries::query(int32_t broker, Partition& partition, Done done) {
  links_[broker].waiting.push_back({.key = {partition.topic_id(), partition.id().partition},
                                    .topic = partition.id().topic,
                                    .leader_epoch = partition.leader_epoch(),
                                    .own = partition.log().failed() ? LogEnd{} : log_end_of(partition.log()),
                                    .done = std::move(done)});
  if (!send_.active()) here_.start_timer(send_, 0);
}

void CopyQueries::query(int32_t broker, const ReplicaKey& key, const std::string& topic, Done done) {
  links_[broker].waiting.push_back({.key = key, .topic = topic, .done = std::move(done)});
  if (!send_.active()) here_.start_timer(send_, 0);
}

void CopyQueries::send_waiting() {
  if (here_.stopping) return;
  for (auto& [broker, link] : links_) {
    if (!link.sent.empty() || link.waiting.empty()) continue;
    for (; !link.waiting.empty() && link.sent.size() < kMaxCopiesPerRequest; link.waiting.pop_front()) {
      link.sent.push_back(std::move(link.waiting.front()));
    }
    std::ranges::stable_sort(link.sent, {}, &Query::key);
    if (!link.peer) link.peer = std::make_unique<Peer>(peers_, broker, kCopyQueryTimeoutMs);
    request_reports(link);
  }
  here_.start_timer(idle_, kCloseIdleLinksNs);
}

void CopyQueries::request_reports(Link& link) {
  using Body = proto::OffsetForLeaderEpochRequest;
  using Response = proto::OffsetForLeaderEpochResponse;
  const auto build = [&link](Body& request, proto::Arena& arena, int16_t /*version*/) {
    request.describe_copies = true;
    request.topics = group_by_topic<Body::OffsetForLeaderTopic>(
        arena, link.sent, [](const Query& each) { return each.key.topic_id; },
        [](const Query& each, Body::OffsetForLeaderTopic& topic, Body::OffsetForLeaderPartition& row) {
          topic.topic = each.topic;
          row = {each.key.index, each.leader_epoch, each.own.epoch};
        });
  };
  link.peer->call<Body, Response>(build, [this, &link](const PeerResult<Response>& result) {
    std::map<std::pair<std::string_view, int32_t>, CopyReport> reports;
    for (const auto& topic : result.message.topics) {
      for (const auto& row : topic.partitions) reports[{topic.topic, row.partition}] = decode_copy_report(row);
    }
    for (Query& each : link.sent) each.report = reports[{each.topic, each.key.index}];
    const auto is_unknown = [](const Query& each) { return each.report.state == CopyState::kUnknown; };
    if (std::ranges::all_of(link.sent, is_unknown)) return request_high_watermarks(link);
    finish(link);
  });
}

// Apache Kafka reports nothing, but its followers serve a consumer, and check its last epoch.
void CopyQueries::request_high_watermarks(Link& link) {
  using Body = proto::FetchRequest;
  const auto build = [&link](Body& request, proto::Arena& arena, int16_t /*version*/) {
    request.max_bytes = 0;
    request.topics = group_by_topic<Body::FetchTopic>(
        arena, link.sent, [](const Query& each) { return each.key.topic_id; },
        [](const Query& each, Body::FetchTopic& topic, Body::FetchPartition& row) {
          topic.topic_id = each.key.topic_id;
          row.partition = each.key.index;
          row.fetch_offset = std::max<int64_t>(each.own.offset, 0);
          row.last_fetched_epoch = each.own.epoch;
        });
  };
  link.peer->call<Body, proto::FetchResponse>(build, [this, &link](const PeerResult<proto::FetchResponse>& result) {
    for (const auto& topic : result.message.responses) {
      for (const auto& row : topic.partitions) {
        if (row.error_code != 0) continue;
        const ReplicaKey key{topic.topic_id, row.partition_index};
        for (Query& each : std::ranges::equal_range(link.sent, key, {}, &Query::key)) {
          if (row.diverging_epoch.epoch < 0) {
            each.report.high_watermark = row.high_watermark;
          } else {
            each.report.supersedes = row.high_watermark > row.diverging_epoch.end_offset;
          }
        }
      }
    }
    request_log_starts(link);
  });
}

// A fetch below the log start fails, and then has no high watermark.
void CopyQueries::request_log_starts(Link& link) {
  using Body = proto::ListOffsetsRequest;
  using Response = proto::ListOffsetsResponse;
  const auto build = [&link](Body& request, proto::Arena& arena, int16_t /*version*/) {
    constexpr int32_t kAnyReplica = -2;
    constexpr int64_t kLogStart = -2;
    request.replica_id = proto::BrokerId{kAnyReplica};
    request.topics = group_by_topic<Body::ListOffsetsTopic>(
        arena, link.sent, [](const Query& each) { return each.key.topic_id; },
        [](const Query& each, Body::ListOffsetsTopic& topic, Body::ListOffsetsPartition& row) {
          topic.name = each.topic;
          row = {each.key.index, -1, kLogStart};
        });
  };
  link.peer->call<Body, Response>(build, [this, &link](const PeerResult<Response>& result) {
    std::map<std::pair<std::string_view, int32_t>, LogEnd> starts;
    for (const auto& topic : result.message.topics) {
      for (const auto& row : topic.partitions) {
        if (row.error_code == 0) starts[{topic.name, row.partition_index}] = {row.leader_epoch, row.offset};
      }
    }
    for (Query& each : link.sent) {
      const LogEnd start = starts[{each.topic, each.key.index}];
      if (start.offset > each.own.offset && start.epoch >= each.own.epoch) each.report.supersedes = true;
    }
    finish(link);
  });
}

void CopyQueries::finish(Link& link) {
  here_.start_timer(send_, 0);
  for (Query& each : std::exchange(link.sent, {})) each.done(each.report);
}

void CopyQueries::close_idle() {
  std::erase_if(links_, [](const auto& entry) { return entry.second.sent.empty() && entry.second.waiting.empty(); });
}

void CopySurvey::advance(const BrokerShard& here, CopyQueries& queries, Partition& partition,
                         const PartitionInfo& info) {
  Loop& loop = here.shard.loop();
  if (loop.now_ns() < retry_ns_) return;
  for (const int32_t id : info.replicas) {
    if (id == here.config.node_id || reports_.contains(id) || !is_active_broker(here, id)) continue;
    if (!pending_.insert(id).second) continue;
    queries.query(id, partition, lifetime_.guard([this, &loop, id](const CopyReport& report) {
      pending_.erase(id);
      if (report.state != CopyState::kBusy) {
        reports_[id] = report;
        return;
      }
      backoff_ns_ = next_backoff(backoff_ns_, kFirstSurveyRetryNs, kLastSurveyRetryNs);
      retry_ns_ = loop.now_ns() + backoff_ns_;
    }));
  }
}

}  // namespace pelton::broker
