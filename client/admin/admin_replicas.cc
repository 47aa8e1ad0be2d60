// The admin client's operations on replicas: reassignments, elections and log directories.
#include <algorithm>
#include <cstddef>
#include <deque>
#include <future>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/admin/admin_core.h"
#include "client/admin/admin_results.h"
#include "client/admin/replica_requests.h"
#include "client/call/queries.h"
#include "pelton/admin.h"
#include "proto/messages/alter_partition_reassignments.h"
#include "proto/messages/alter_replica_log_dirs.h"
#include "proto/messages/describe_log_dirs.h"
#include "proto/messages/elect_leaders.h"
#include "proto/messages/list_offsets.h"
#include "proto/messages/list_partition_reassignments.h"
#include "proto/messages/offset_for_leader_epoch.h"

namespace pelton::client {
namespace {

using detail::check_replica_broker;
using detail::EntriesByTopic;

// Each requested partition counts as failed until the response has reported its success.
class PartitionOutcomes {
 public:
  explicit PartitionOutcomes(std::string_view api) : missing_(detail::incomplete_response(api)) {}

  void expect(const TopicPartition& partition) { errors_[partition] = missing_; }
  void record(std::string_view topic, int32_t index, int16_t code, std::optional<std::string_view> message = {}) {
    auto found = errors_.find({std::string(topic), index});
    if (found == errors_.end()) return;
    found->second = detail::broker_error(code, detail::partition_name(found->first), message.value_or(""));
    if (!found->second) errors_.erase(found);
  }
  Expected<PartitionErrors> result(const Error& failure) {
    if (failure) return failure;
    return std::move(errors_);
  }

 private:
  Error missing_;
  PartitionErrors errors_;
};

std::vector<int32_t> plain_broker_ids(std::span<const proto::BrokerId> ids) {
  std::vector<int32_t> result;
  for (proto::BrokerId id : ids) result.push_back(id.value);
  return result;
}

Expected<std::vector<LogDirDescription>> log_dirs_of(const proto::DescribeLogDirsResponse& reply, int16_t version) {
  // Before version 3, the response has no error code, and a denial is an empty list.
  bool denied = version < 3 && reply.results.empty();
  int16_t code = denied ? static_cast<int16_t>(ErrorCode::kClusterAuthorizationFailed) : reply.error_code;
  if (code != 0) return detail::broker_error(code, "describing the log directories");
  std::vector<LogDirDescription> result;
  for (const auto& entry : reply.results) {
    result.push_back({std::string(entry.log_dir), entry.error_code == 0, entry.is_cordoned,
                      std::max<int64_t>(entry.total_bytes, -1), std::max<int64_t>(entry.usable_bytes, -1)});
    for (const auto& topic : entry.topics) {
      if (topic.name.size() > detail::kMaxTopicNameBytes) return detail::incomplete_response("DescribeLogDirs");
      for (const auto& row : topic.partitions) {
        result.back().replicas.push_back({{std::string(topic.name), row.partition_index},
                                          std::max<int64_t>(row.partition_size, 0),
                                          row.offset_lag,
                                          row.is_future_key});
      }
    }
  }
  return result;
}

BrokerDetails details_of(const proto::DescribeLogDirsResponse& reply) {
  if (reply.software_name.empty()) return {};
  BrokerDetails details{std::string(reply.software_name), std::string(reply.software_version)};
  for (const auto& entry : reply.results) {
    if (entry.error_code != 0) continue;
    details.kept_files[std::string(entry.log_dir)] = {std::max<int64_t>(entry.stray_bytes, -1),
                                                      std::max<int64_t>(entry.cut_bytes, -1)};
  }
  return details;
}

Error add_tiered_replicas(const proto::DescribeLogDirsResponse& reply, std::map<TopicPartition, TieredReplica>& all) {
  for (const auto& directory : reply.results) {
    for (const auto& topic : directory.topics) {
      if (topic.name.size() > detail::kMaxTopicNameBytes) return detail::incomplete_response("DescribeLogDirs");
      for (const auto& row : topic.partitions) {
        if (row.is_future_key) continue;
        all[{std::string(topic.name), row.partition_index}] = {
            std::max<int64_t>(row.partition_size, 0),    std::max<int64_t>(row.remote_bytes, -1),
            std::max<int64_t>(row.copy_lag_bytes, 0),    std::string(row.remote_error),
            std::max<int64_t>(row.local_only_bytes, -1), std::max<int64_t>(row.restore_loss_offsets, -1)};
      }
    }
  }
  return detail::broker_error(reply.error_code, "describing the log directories");
}

using ReplicaCopies = std::map<TopicPartition, ReplicaCopy>;

constexpr int32_t kAnyReplicaResponds = -2;
constexpr int64_t kCopyEndQuery = -1;
constexpr int64_t kNewestRecordQuery = -3;
constexpr int16_t kFirstVersionWithNewestRecord = 7;

// A broker that reports no copies still lists offsets. Its newest record has the last epoch if it is also the last one.
void list_unreported_copies(detail::Call& call, int32_t broker, ReplicaCopies& copies, int64_t timestamp) {
  using Request = proto::ListOffsetsRequest;
  auto write = [&call, &copies, timestamp](int16_t, auto send) {
    EntriesByTopic<Request::ListOffsetsTopic, Request::ListOffsetsPartition> entries;
    for (const auto& [id, copy] : copies) {
      if (Error error = entries.add(id, {id.partition, -1, timestamp})) return call.fail(error);
    }
    send(Request{.replica_id = proto::BrokerId{kAnyReplicaResponds}, .topics = entries.topics()});
  };
  auto read = [&call, &copies, broker, timestamp](const proto::ListOffsetsResponse& reply, int16_t version) {
    for (const auto& topic : reply.topics) {
      TopicPartition id{std::string(topic.name)};
      for (const auto& row : topic.partitions) {
        id.partition = row.partition_index;
        const auto found = copies.find(id);
        if (found == copies.end() || row.error_code != 0 || row.offset < 0) continue;
        if (timestamp == kCopyEndQuery) found->second.end_offset = row.offset;
        if (row.offset == found->second.end_offset - 1) found->second.last_epoch = std::max(row.leader_epoch, -1);
      }
    }
    if (timestamp == kCopyEndQuery && version >= kFirstVersionWithNewestRecord) {
      list_unreported_copies(call, broker, copies, kNewestRecordQuery);
    }
  };
  call.request<Request, proto::ListOffsetsResponse>(broker, Request::kMaxVersion, write, read);
}

Error read_copies(const proto::OffsetForLeaderEpochResponse& reply, ReplicaCopies& copies) {
  for (const auto& topic : reply.topics) {
    TopicPartition id{std::string(topic.topic)};
    for (const auto& row : topic.partitions) {
      id.partition = row.partition;
      const auto found = copies.find(id);
      if (found == copies.end()) continue;
      const auto code = static_cast<ErrorCode>(row.error_code);
      if (code == ErrorCode::kClusterAuthorizationFailed || code == ErrorCode::kTopicAuthorizationFailed) {
        return detail::broker_error(row.error_code, detail::partition_name(id));
      }
      if (row.copy_state <= 0 || row.copy_state > static_cast<int8_t>(CopyState::kBusy)) continue;
      found->second = {static_cast<CopyState>(row.copy_state), std::max(row.last_epoch, -1),
                       std::max<int64_t>(row.log_end_offset, -1), row.has_offline_directory};
    }
  }
  return {};
}

}  // namespace

Expected<std::map<TopicPartition, Reassignment>> Admin::list_reassignments() {
  using Request = proto::ListPartitionReassignmentsRequest;
  using Reply = proto::ListPartitionReassignmentsResponse;
  using Reassignments = std::map<TopicPartition, Reassignment>;
  return core_->query<Reassignments>([](detail::Call& call, Reassignments& result) {
    auto write = [&](int16_t, auto send) { send(Request{.timeout_ms = call.remaining_ms(), .topics = std::nullopt}); };
    auto read = [&](const Reply& reply, int16_t) {
      if (Error error = detail::result_error(reply, "listing the reassignments")) return call.fail(error);
      for (const auto& topic : reply.topics) {
        if (topic.name.size() > detail::kMaxTopicNameBytes) {
          return call.fail(detail::incomplete_response("ListPartitionReassignments"));
        }
        for (const auto& row : topic.partitions) {
          result[{std::string(topic.name), row.partition_index}] = {plain_broker_ids(row.replicas),
                                                                    plain_broker_ids(row.adding_replicas),
                                                                    plain_broker_ids(row.removing_replicas)};
        }
      }
    };
    call.request<Request, Reply>(detail::kAnyBroker, Request::kMaxVersion, write, read);
  });
}

Expected<PartitionErrors> Admin::alter_reassignments(const ReassignmentChanges& changes) {
  using Request = proto::AlterPartitionReassignmentsRequest;
  using Reply = proto::AlterPartitionReassignmentsResponse;
  if (changes.empty()) return PartitionErrors();
  EntriesByTopic<Request::ReassignableTopic, Request::ReassignablePartition> entries;
  std::deque<std::vector<proto::BrokerId>> lists;
  PartitionOutcomes outcomes("AlterPartitionReassignments");
  for (const auto& [partition, replicas] : changes) {
    Request::ReassignablePartition entry{partition.partition, std::nullopt};
    if (replicas) entry.replicas = lists.emplace_back(replicas->begin(), replicas->end());
    if (Error error = entries.add(partition, entry)) return error;
    outcomes.expect(partition);
  }
  return outcomes.result(core_->change([&](detail::Call& call) {
    auto write = [&](int16_t, auto send) {
      send(Request{.timeout_ms = call.remaining_ms(), .topics = entries.topics()});
    };
    auto read = [&](const Reply& reply, int16_t) {
      if (Error error = detail::result_error(reply, "reassigning partitions")) return call.fail(error);
      for (const auto& topic : reply.responses) {
        for (const auto& row : topic.partitions) {
          outcomes.record(topic.name, row.partition_index, row.error_code, row.error_message);
        }
      }
    };
    call.request<Request, Reply>(detail::kAnyBroker, Request::kMaxVersion, write, read);
  }));
}

Expected<PartitionErrors> Admin::elect_leaders(ElectionType type, const std::vector<TopicPartition>& partitions) {
  using Request = proto::ElectLeadersRequest;
  if (partitions.empty()) return PartitionErrors();
  EntriesByTopic<Request::TopicPartitions> entries;
  PartitionOutcomes outcomes("ElectLeaders");
  for (const TopicPartition& partition : partitions) {
    if (Error error = entries.add(partition, partition.partition)) return error;
    outcomes.expect(partition);
  }
  return outcomes.result(core_->change([&](detail::Call& call) {
    auto write = [&](int16_t version, auto send) {
      if (version == 0 && type != ElectionType::kPreferred) {
        return call.fail({ErrorCode::kUnsupportedVersion, "the broker supports only preferred elections"});
      }
      send(Request{static_cast<int8_t>(type), entries.topics(), call.remaining_ms()});
    };
    auto read = [&](const proto::ElectLeadersResponse& reply, int16_t) {
      if (reply.error_code != 0) return call.fail(detail::broker_error(reply.error_code, "electing leaders"));
      for (const auto& topic : reply.replica_election_results) {
        for (const auto& row : topic.partition_result) {
          outcomes.record(topic.topic, row.partition_id, row.error_code, row.error_message);
        }
      }
    };
    call.request<Request, proto::ElectLeadersResponse>(detail::kAnyBroker, Request::kMaxVersion, write, read);
  }));
}

Expected<LogDirsByBroker> Admin::describe_log_dirs(const std::vector<int32_t>& brokers,
                                                   const std::optional<std::vector<TopicPartition>>& partitions) {
  using Request = proto::DescribeLogDirsRequest;
  using Reply = proto::DescribeLogDirsResponse;
  EntriesByTopic<Request::DescribableLogDirTopic> entries;
  Request request{.topics = std::nullopt};
  if (partitions) {
    for (const TopicPartition& partition : *partitions) {
      if (Error error = entries.add(partition, partition.partition)) return error;
    }
    request.topics = entries.topics();
  }
  LogDirsByBroker result;
  for (int32_t broker : brokers) {
    if (Error error = check_replica_broker(broker)) return error;
    result.emplace(broker, std::vector<LogDirDescription>());
  }
  // This empty call fails wherever the client cannot wait, such as on its own thread or after fork().
  if (Error error = core_->caller().run({core_->timeout_ms()}, [](detail::Call&) {})) return error;
  // Each broker has a call of its own, so that it fails alone.
  std::vector<std::future<void>> pending;
  for (auto& entry : result) {
    auto attempt = [&](detail::Call& call) {
      auto write = [&](int16_t, auto send) { send(request); };
      auto read = [&](const Reply& reply, int16_t version) { entry.second = log_dirs_of(reply, version); };
      call.request<Request, Reply>(entry.first, Request::kMaxVersion, write, read);
    };
    std::promise<void> ended;
    pending.push_back(ended.get_future());
    core_->caller().post({.timeout_ms = core_->timeout_ms(), .retries = false}, attempt,
                         [&entry, ended = std::move(ended)](const Error& error) mutable {
                           if (error) entry.second = error;
                           ended.set_value();
                         });
  }
  for (const std::future<void>& call : pending) call.wait();
  return result;
}

Expected<std::map<TopicPartition, TieredReplica>> Admin::describe_tiering(
    int32_t broker, const std::vector<TopicPartition>& partitions) {
  using Request = proto::DescribeLogDirsRequest;
  using Reply = proto::DescribeLogDirsResponse;
  if (Error error = check_replica_broker(broker)) return error;
  EntriesByTopic<Request::DescribableLogDirTopic> entries;
  for (const TopicPartition& partition : partitions) {
    if (Error error = entries.add(partition, partition.partition)) return error;
  }
  std::map<TopicPartition, TieredReplica> result;
  Error error = core_->caller().run({.timeout_ms = core_->timeout_ms(), .retries = false}, [&](detail::Call& call) {
    auto write = [&](int16_t, auto send) { send(Request{.topics = entries.topics()}); };
    auto read = [&](const Reply& reply, int16_t) {
      if (Error failure = add_tiered_replicas(reply, result)) call.fail(failure);
    };
    call.request<Request, Reply>(broker, Request::kMaxVersion, write, read);
  });
  if (error) return error;
  return result;
}

Expected<BrokerDetails> Admin::describe_broker(int32_t broker) {
  using Request = proto::DescribeLogDirsRequest;
  using Reply = proto::DescribeLogDirsResponse;
  if (Error error = check_replica_broker(broker)) return error;
  EntriesByTopic<Request::DescribableLogDirTopic> no_topics;
  BrokerDetails details;
  Error error = core_->caller().run({.timeout_ms = core_->timeout_ms(), .retries = false}, [&](detail::Call& call) {
    auto write = [&](int16_t, auto send) { send(Request{.topics = no_topics.topics(), .describe_details = true}); };
    auto read = [&](const Reply& reply, int16_t) {
      if (reply.error_code != 0) return call.fail(detail::broker_error(reply.error_code, "describing the broker"));
      details = details_of(reply);
    };
    call.request<Request, Reply>(broker, Request::kMaxVersion, write, read);
  });
  if (error) return error;
  return details;
}

Expected<ReplicaCopies> Admin::describe_copies(int32_t broker, const std::vector<TopicPartition>& partitions) {
  std::map<TopicPartition, CopyState> none;
  for (const TopicPartition& partition : partitions) none[partition] = CopyState::kUnknown;
  return accept_copies(broker, none);
}

Expected<ReplicaCopies> Admin::accept_copies(int32_t broker, const std::map<TopicPartition, CopyState>& copies) {
  using Request = proto::OffsetForLeaderEpochRequest;
  using Reply = proto::OffsetForLeaderEpochResponse;
  if (Error error = check_replica_broker(broker)) return error;
  EntriesByTopic<Request::OffsetForLeaderTopic, Request::OffsetForLeaderPartition> entries;
  ReplicaCopies result;
  for (const auto& [id, state] : copies) {
    if (Error error = entries.add(id, {id.partition, -1, -1, static_cast<int8_t>(state)})) return error;
    result.try_emplace(id);
  }
  if (result.empty()) return result;
  Error error = core_->caller().run({.timeout_ms = core_->timeout_ms(), .retries = false}, [&](detail::Call& call) {
    auto write = [&](int16_t, auto send) { send(Request{.topics = entries.topics(), .describe_copies = true}); };
    auto read = [&](const Reply& reply, int16_t) {
      if (Error failure = read_copies(reply, result)) return call.fail(failure);
      const auto is_unreported = [](const auto& entry) { return entry.second.state == CopyState::kUnknown; };
      if (std::ranges::all_of(result, is_unreported)) list_unreported_copies(call, broker, result, kCopyEndQuery);
    };
    call.request<Request, Reply>(broker, Request::kMaxVersion, write, read);
  });
  if (error) return error;
  return result;
}

Expected<PartitionErrors> Admin::alter_replica_log_dirs(int32_t broker,
                                                        const std::map<TopicPartition, std::string>& paths) {
  using Request = proto::AlterReplicaLogDirsRequest;
  if (Error error = check_replica_broker(broker)) return error;
  if (paths.empty()) return PartitionErrors();
  std::map<std::string_view, EntriesByTopic<Request::AlterReplicaLogDirTopic>> entries;
  PartitionOutcomes outcomes("AlterReplicaLogDirs");
  for (const auto& [partition, path] : paths) {
    if (Error error = detail::check_name("log directory", path)) return error;
    if (Error error = entries[path].add(partition, partition.partition)) return error;
    outcomes.expect(partition);
  }
  std::vector<Request::AlterReplicaLogDir> directories;
  directories.reserve(entries.size());
  for (auto& [path, topics] : entries) directories.push_back({path, topics.topics()});
  return outcomes.result(core_->change([&](detail::Call& call) {
    auto write = [&](int16_t, auto send) { send(Request{.dirs = directories}); };
    auto read = [&](const proto::AlterReplicaLogDirsResponse& reply, int16_t) {
      for (const auto& topic : reply.results) {
        for (const auto& row : topic.partitions) outcomes.record(topic.topic_name, row.partition_index, row.error_code);
      }
    };
    call.request<Request, proto::AlterReplicaLogDirsResponse>(broker, Request::kMaxVersion, write, read);
  }));
}

}  // namespace pelton::client
