// The admin client's operations on faults: the problems of a broker, and copies that lack records. They use tagged
// fields, which other brokers ignore.
#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "client/admin/admin_core.h"
#include "client/admin/admin_results.h"
#include "client/admin/replica_requests.h"
#include "pelton/admin.h"
#include "proto/messages/describe_log_dirs.h"
#include "proto/messages/offset_for_leader_epoch.h"

namespace pelton::client {
namespace {

using IntegrityByPartition = std::map<TopicPartition, CopyIntegrity>;
using IntegrityQuery = proto::OffsetForLeaderEpochRequest::OffsetForLeaderPartition;
using IntegrityQueries = std::map<TopicPartition, IntegrityQuery>;

IntegrityQuery integrity_query(const TopicPartition& id) { return {id.partition, -1, -1}; }

CopyIntegrity integrity_of(const TopicPartition& id, const proto::OffsetForLeaderEpochResponse::EpochEndOffset& row) {
  CopyIntegrity copy{.intact = row.intact, .has_damage = row.has_damage, .can_accept_loss = row.can_accept_loss};
  if (row.copy_state > 0 && row.copy_state <= static_cast<int8_t>(CopyState::kBusy)) {
    copy.state = static_cast<CopyState>(row.copy_state);
  }
  if (row.lack_begin >= 0 && row.lack_end > row.lack_begin) {
    copy.lack = {row.lack_begin, row.lack_end};
    copy.lack_offsets = std::clamp<int64_t>(row.lack_offsets, 1, row.lack_end - row.lack_begin);
  }
  copy.error = detail::broker_error(row.error_code, detail::partition_name(id));
  return copy;
}

Expected<IntegrityByPartition> query_integrity(detail::AdminCore& core, int32_t broker,
                                               const IntegrityQueries& queries) {
  using Request = proto::OffsetForLeaderEpochRequest;
  using Reply = proto::OffsetForLeaderEpochResponse;
  if (Error error = detail::check_replica_broker(broker)) return error;
  detail::EntriesByTopic<Request::OffsetForLeaderTopic, IntegrityQuery> entries;
  for (const auto& [id, query] : queries) {
    if (Error error = entries.add(id, query)) return error;
  }
  IntegrityByPartition result;
  if (queries.empty()) return result;
  Error error = core.caller().run({.timeout_ms = core.timeout_ms(), .retries = false}, [&](detail::Call& call) {
    auto write = [&](int16_t, auto send) { send(Request{.topics = entries.topics(), .describe_copies = true}); };
    auto read = [&](const Reply& reply, int16_t) {
      for (const auto& topic : reply.topics) {
        TopicPartition id{std::string(topic.topic)};
        for (const auto& row : topic.partitions) {
          id.partition = row.partition;
          if (queries.contains(id)) result[id] = integrity_of(id, row);
        }
      }
      if (result.size() < queries.size()) call.fail(detail::incomplete_response("OffsetForLeaderEpoch"));
    };
    call.request<Request, Reply>(broker, Request::kMaxVersion, write, read);
  });
  if (error) return error;
  return result;
}

}  // namespace

Expected<IntegrityByPartition> Admin::describe_integrity(int32_t broker,
                                                         const std::vector<TopicPartition>& partitions) {
  IntegrityQueries queries;
  for (const TopicPartition& id : partitions) queries[id] = integrity_query(id);
  return query_integrity(*core_, broker, queries);
}

Expected<std::vector<TopicPartition>> Admin::list_damaged_copies(int32_t broker,
                                                                 const std::vector<TopicPartition>& partitions) {
  const auto copies = describe_integrity(broker, partitions);
  if (!copies) return copies.error();
  std::vector<TopicPartition> damaged;
  for (const auto& [id, copy] : *copies) {
    if (copy.has_damage) damaged.push_back(id);
  }
  return damaged;
}

Expected<IntegrityByPartition> Admin::accept_loss(int32_t broker, const std::map<TopicPartition, OffsetRange>& ranges) {
  IntegrityQueries queries;
  for (const auto& [id, range] : ranges) {
    if (range.begin < 0 || range.end <= range.begin) {
      return Error(ErrorCode::kInvalidArgument, "the range of " + detail::partition_name(id) + " has no offsets");
    }
    IntegrityQuery& query = queries[id] = integrity_query(id);
    query.accept_loss = true;
    query.loss_begin = range.begin;
    query.loss_end = range.end;
  }
  return query_integrity(*core_, broker, queries);
}

Expected<PartitionErrors> Admin::hand_over(int32_t leader, const std::vector<TopicPartition>& partitions) {
  IntegrityQueries queries;
  for (const TopicPartition& id : partitions) (queries[id] = integrity_query(id)).hand_over = true;
  const auto copies = query_integrity(*core_, leader, queries);
  if (!copies) return copies.error();
  PartitionErrors errors;
  for (const auto& [id, copy] : *copies) {
    if (copy.error) {
      errors[id] = copy.error;
    } else if (!copy.can_accept_loss) {
      errors[id] = Error(ErrorCode::kUnsupportedVersion, "the broker cannot hand partitions over");
    }
  }
  return errors;
}

Expected<std::vector<BrokerProblem>> Admin::list_problems(int32_t broker) {
  using Request = proto::DescribeLogDirsRequest;
  using Reply = proto::DescribeLogDirsResponse;
  if (Error error = detail::check_replica_broker(broker)) return error;
  detail::EntriesByTopic<Request::DescribableLogDirTopic> no_topics;
  std::vector<BrokerProblem> problems;
  Error error = core_->caller().run({.timeout_ms = core_->timeout_ms(), .retries = false}, [&](detail::Call& call) {
    auto write = [&](int16_t, auto send) { send(Request{.topics = no_topics.topics(), .describe_problems = true}); };
    auto read = [&](const Reply& reply, int16_t) {
      if (reply.error_code != 0) return call.fail(detail::broker_error(reply.error_code, "listing the problems"));
      if (!reply.lists_problems) return call.fail({ErrorCode::kUnsupportedVersion, "the broker lists no problems"});
      for (const auto& row : reply.problems) {
        problems.push_back({std::string(row.kind), row.severe, std::string(row.text)});
      }
    };
    call.request<Request, Reply>(broker, Request::kMaxVersion, write, read);
  });
  if (error) return error;
  return problems;
}

}  // namespace pelton::client
