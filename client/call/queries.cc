#include "client/call/queries.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <set>
#include <span>
#include <utility>

#include "client/call/topic_array.h"
#include "client/config/errors.h"
#include "proto/messages/error_code.h"
#include "proto/messages/find_coordinator.h"
#include "proto/messages/list_offsets.h"
#include "proto/messages/offset_commit.h"
#include "proto/messages/offset_fetch.h"
#include "reactor/base/printable.h"

namespace pelton::client::detail {
namespace {

// Version 10 of OffsetCommit and OffsetFetch replaces topic names with ids.
constexpr int16_t kLastOffsetVersionWithNames = 9;
// These are the key types of FindCoordinator.
constexpr int8_t kGroupKey = 0;
constexpr int8_t kTransactionKey = 1;

template <class Topic>
auto indexes_by_topic(const std::vector<TopicPartition>* partitions) {
  TopicArray<Topic, int32_t, &Topic::partition_indexes> array(partitions ? partitions->size() : 0);
  if (partitions) {
    for (const TopicPartition& partition : *partitions) array.add(partition.topic, partition.partition);
  }
  return array;
}

// Returns whether the error code of a partition describes the coordinator or the member, and so all partitions.
bool concerns_whole_group(int16_t code) {
  using enum proto::ErrorCode;
  constexpr std::array kCodes{kNotCoordinator,      kCoordinatorNotAvailable, kCoordinatorLoadInProgress,
                              kRequestTimedOut,     kIllegalGeneration,       kUnknownMemberId,
                              kRebalanceInProgress, kStaleMemberEpoch,        kFencedInstanceId};
  return std::ranges::any_of(kCodes, [code](proto::ErrorCode one) { return proto::wire(one) == code; });
}

template <class Topics>
void read_committed_offsets(Call& call, const std::string& group, int16_t error_code, const Topics& topics,
                            CommitMap& result, PartitionErrors* failures) {
  // Some brokers report a group that does not exist, while others report that it has no offsets.
  if (error_code == proto::wire(proto::ErrorCode::kGroupIdNotFound)) return;
  if (error_code != 0) return call.fail(broker_error(error_code, "fetching the offsets of group " + group));
  for (const auto& topic : topics) {
    for (const auto& entry : topic.partitions) {
      TopicPartition partition{std::string(topic.name), entry.partition_index};
      if (entry.error_code != 0) {
        Error error = broker_error(entry.error_code, "fetching the offset of " + partition_name(partition));
        if (failures == nullptr || concerns_whole_group(entry.error_code)) return call.fail(error);
        (*failures)[partition] = std::move(error);
        continue;
      }
      if (entry.committed_offset < 0) continue;
      result[partition] = {entry.committed_offset, std::string(entry.metadata.value_or("")),
                           entry.committed_leader_epoch};
    }
  }
}

struct Leader {
  int32_t broker = -1;
  int32_t epoch = -1;
};

// The cache of a consumer may know a later leader than the broker that has responded.
Leader latest_leader(const TopicMetadata* cached, const TopicReply& topic,
                     const proto::MetadataResponse::MetadataResponsePartition& entry) {
  auto index = static_cast<size_t>(entry.partition_index);
  if (cached != nullptr && cached->id == topic.topic_id && index < cached->partitions.size()) {
    const PartitionInfo& known = cached->partitions[index];
    if (known.leader_epoch > entry.leader_epoch) return {known.leader, known.leader_epoch};
  }
  return {entry.leader_id.value, std::max(entry.leader_epoch, -1)};
}

// Fails the attempt for each partition that has no leader.
std::map<int32_t, OffsetQueries> group_by_leader(Call& call, const proto::MetadataResponse& metadata,
                                                 const OffsetMap& timestamps) {
  std::map<std::string_view, int16_t> errors;
  std::map<std::pair<std::string_view, int32_t>, Leader> leaders;
  for (const TopicReply& topic : metadata.topics) {
    std::string_view name = topic.name.value_or("");
    errors[name] = topic.error_code;
    const TopicMetadata* cached = call.caller().cluster().topic(name);
    for (const auto& entry : topic.partitions)
      leaders[{name, entry.partition_index}] = latest_leader(cached, topic, entry);
  }
  std::map<int32_t, OffsetQueries> result;
  for (const auto& [partition, timestamp] : timestamps) {
    auto leader = leaders.find({partition.topic, partition.partition});
    int16_t code = errors[partition.topic];
    if (code == 0 && leader == leaders.end()) code = proto::wire(proto::ErrorCode::kUnknownTopicOrPartition);
    if (code == 0 && leader->second.broker < 0) code = proto::wire(proto::ErrorCode::kLeaderNotAvailable);
    if (code == 0) {
      result[leader->second.broker][partition] = {timestamp, leader->second.epoch};
    } else {
      call.fail(broker_error(code, "finding the leader of " + partition_name(partition)));
    }
  }
  return result;
}

void find_coordinator(Call& call, int8_t type, const std::string& id, std::move_only_function<void(int32_t)> then) {
  using Request = proto::FindCoordinatorRequest;
  auto write = [&id, type](int16_t version, auto send) {
    std::string_view key = id;
    send(version < 4 ? Request{.key = key, .key_type = type}
                     : Request{.key_type = type, .coordinator_keys = {&key, 1}});
  };
  auto read = [&call, &id, type, then = std::move(then)](const proto::FindCoordinatorResponse& reply,
                                                         int16_t version) mutable {
    auto use = [&](const auto& found) {
      if (found.error_code != 0) {
        std::string subject = (type == kGroupKey ? "group " : "transactional id ") + id;
        return call.fail(
            broker_error(found.error_code, "finding the coordinator of " + subject, found.error_message.value_or("")));
      }
      int32_t broker = found.node_id.value;
      if (broker < 0) return call.fail(incomplete_response("FindCoordinator"));
      call.caller().cluster().add_broker(broker, found.host, found.port);
      if (type == kGroupKey) call.caller().coordinator = {id, broker};
      then(broker);
    };
    if (version < 4) return use(reply);
    if (reply.coordinators.size() != 1) return call.fail(incomplete_response("FindCoordinator"));
    use(reply.coordinators[0]);
  };
  call.request<Request, proto::FindCoordinatorResponse>(kAnyBroker, Request::kMaxVersion, write, std::move(read));
}

}  // namespace

std::string partition_name(const TopicPartition& partition) {
  return printable(partition.topic) + "-" + std::to_string(partition.partition);
}

Error check_name(std::string_view kind, std::string_view name) {
  if (!name.empty() && name.size() <= INT16_MAX) return {};
  return {ErrorCode::kInvalidArgument, "a " + std::string(kind) + " must have between 1 and 32767 bytes"};
}

Error check_partition(const TopicPartition& partition) {
  if (partition.partition < 0) return {ErrorCode::kInvalidArgument, "a partition number must not be negative"};
  return check_name("topic name", partition.topic);
}

Error incomplete_response(std::string_view api) {
  return {ErrorCode::kMalformedResponse, "the " + std::string(api) + " response lacks a requested result"};
}

void query_metadata(Call& call, std::optional<std::vector<std::string>> topics, bool auto_create,
                    std::move_only_function<void(const proto::MetadataResponse&)> then) {
  using Request = proto::MetadataRequest;
  auto write = [&call, topics = std::move(topics), auto_create](int16_t version, auto send) {
    if (version < 4) {
      return call.fail({ErrorCode::kUnsupportedVersion, "the broker does not support version 4 of Metadata"});
    }
    Request request;
    std::vector<Request::MetadataRequestTopic> names;
    request.topics.reset();
    if (topics) {
      for (const std::string& name : *topics) names.emplace_back().name = name;
      request.topics = names;
    }
    request.allow_auto_topic_creation = auto_create;
    send(request);
  };
  auto read = [&call, then = std::move(then)](const proto::MetadataResponse& reply, int16_t) mutable {
    if (reply.error_code != 0) {
      return call.fail({ErrorCode::kNetwork, broker_error(reply.error_code, "fetching metadata").message()});
    }
    for (const auto& broker : reply.brokers) {
      call.caller().cluster().add_broker(broker.node_id.value, broker.host, broker.port);
    }
    call.caller().must_discover_brokers = false;
    then(reply);
  };
  call.request<Request, proto::MetadataResponse>(kAnyBroker, Request::kMaxVersion, std::move(write), std::move(read));
}

void query_topic(Call& call, const std::string& topic, bool auto_create,
                 std::move_only_function<void(const TopicReply&)> then) {
  query_metadata(call, std::vector{topic}, auto_create,
                 [&call, &topic, then = std::move(then)](const proto::MetadataResponse& reply) mutable {
                   if (reply.topics.size() != 1) return call.fail(incomplete_response("Metadata"));
                   int16_t code = reply.topics[0].error_code;
                   if (code != 0) return call.fail(broker_error(code, "topic " + topic));
                   then(reply.topics[0]);
                 });
}

std::vector<PartitionInfo> partitions_of(const TopicReply& topic) {
  std::vector<PartitionInfo> result;
  for (const auto& entry : topic.partitions) {
    PartitionInfo& info = result.emplace_back(entry.partition_index, entry.leader_id.value, entry.leader_epoch);
    for (proto::BrokerId broker : entry.replica_nodes) info.replicas.push_back(broker.value);
    for (proto::BrokerId broker : entry.isr_nodes) info.in_sync_replicas.push_back(broker.value);
  }
  std::ranges::sort(result, {}, &PartitionInfo::partition);
  return result;
}

void with_leaders(Call& call, const std::set<TopicPartition>& partitions,
                  std::move_only_function<void(int32_t, const std::vector<TopicPartition>&)> each) {
  OffsetMap wanted;
  std::vector<std::string> topics;
  for (const TopicPartition& partition : partitions) {
    wanted.emplace(partition, kLatestOffset);
    if (topics.empty() || topics.back() != partition.topic) topics.push_back(partition.topic);
  }
  if (topics.empty()) return;
  auto split = [&call, wanted = std::move(wanted),
                each = std::move(each)](const proto::MetadataResponse& reply) mutable {
    for (const auto& [leader, queries] : group_by_leader(call, reply, wanted)) {
      std::vector<TopicPartition> led;
      for (const auto& entry : queries) led.push_back(entry.first);
      each(leader, led);
    }
  };
  query_metadata(call, std::move(topics), false, std::move(split));
}

void query_offsets(Call& call, int32_t leader, OffsetQueries queries, bool read_committed,
                   std::move_only_function<void(const TopicPartition&, const Expected<OffsetAndTimestamp>&)> each) {
  using Request = proto::ListOffsetsRequest;
  using Topic = Request::ListOffsetsTopic;
  auto wanted = std::make_shared<OffsetQueries>(std::move(queries));
  auto write = [&call, wanted, read_committed](int16_t, auto send) {
    TopicArray<Topic, Request::ListOffsetsPartition, &Topic::partitions> array(wanted->size());
    for (const auto& [partition, query] : *wanted) {
      array.add(partition.topic, {.partition_index = partition.partition,
                                  .current_leader_epoch = query.leader_epoch,
                                  .timestamp = query.timestamp});
    }
    send(Request{.replica_id = proto::BrokerId{-1},
                 .isolation_level = static_cast<int8_t>(read_committed),
                 .topics = array.topics(),
                 .timeout_ms = call.remaining_ms()});
  };
  auto read = [wanted, each = std::move(each)](const proto::ListOffsetsResponse& reply, int16_t) mutable {
    for (const auto& topic : reply.topics) {
      for (const auto& entry : topic.partitions) {
        auto asked = wanted->extract({std::string(topic.name), entry.partition_index});
        if (!asked) continue;
        const TopicPartition& partition = asked.key();
        if (entry.error_code != 0) {
          each(partition, broker_error(entry.error_code, "listing the offsets of " + partition_name(partition)));
        } else if (entry.offset < 0 && asked.mapped().timestamp < 0) {
          each(partition, incomplete_response("ListOffsets"));
        } else {
          each(partition, OffsetAndTimestamp{std::max<int64_t>(entry.offset, -1), entry.timestamp, entry.leader_epoch});
        }
      }
    }
    for (const auto& missing : *wanted) each(missing.first, incomplete_response("ListOffsets"));
  };
  call.request<Request, proto::ListOffsetsResponse>(leader, Request::kMaxVersion, std::move(write), std::move(read));
}

Expected<Consumer::TimedOffsets> list_offsets(Caller& caller, int64_t timeout_ms, OffsetMap timestamps,
                                              bool read_committed) {
  for (const auto& entry : timestamps) {
    if (Error error = check_partition(entry.first)) return error;
  }
  Consumer::TimedOffsets result;
  Error error = caller.run({timeout_ms}, [&](Call& call) {
    std::set<std::string> topics;
    for (const auto& entry : timestamps) topics.insert(entry.first.topic);
    if (topics.empty()) return;
    auto note = [&](const TopicPartition& partition, const Expected<OffsetAndTimestamp>& offset) {
      if (!offset) return call.fail(offset.error());
      if (offset->offset >= 0) result[partition] = *offset;
      timestamps.erase(partition);
    };
    query_metadata(call, std::vector(topics.begin(), topics.end()), false, [&, note](const auto& metadata) {
      for (auto& [leader, share] : group_by_leader(call, metadata, timestamps)) {
        query_offsets(call, leader, std::move(share), read_committed, note);
      }
    });
  });
  if (error) return error;
  return result;
}

Expected<OffsetMap> list_offsets(Caller& caller, int64_t timeout_ms, const std::vector<TopicPartition>& partitions,
                                 int64_t which, bool read_committed) {
  OffsetMap result;
  for (const TopicPartition& partition : partitions) result.emplace(partition, which);
  auto found = list_offsets(caller, timeout_ms, result, read_committed);
  if (!found) return found.error();
  for (const auto& [partition, entry] : *found) result[partition] = entry.offset;
  return result;
}

void with_coordinator(Call& call, const std::string& group, std::move_only_function<void(int32_t)> then) {
  const Caller::Coordinator& known = call.caller().coordinator;
  if (known.broker >= 0 && known.group == group) return then(known.broker);
  find_coordinator(call, kGroupKey, group, std::move(then));
}

void with_transaction_coordinator(Call& call, const std::string& id, std::move_only_function<void(int32_t)> then) {
  find_coordinator(call, kTransactionKey, id, std::move(then));
}

void query_committed(Call& call, const std::string& group, const std::vector<TopicPartition>* partitions,
                     CommitMap& result, const GroupMetadata& member, PartitionErrors* failures) {
  if (failures != nullptr) failures->clear();
  using Request = proto::OffsetFetchRequest;
  auto write = [&group, partitions, member](int16_t version, auto send) {
    Request request;
    // A consumer must not start from an offset that an open transaction is about to replace.
    request.require_stable = version >= 7 && partitions != nullptr;
    if (version < 8) {
      auto array = indexes_by_topic<Request::OffsetFetchRequestTopic>(partitions);
      request.group_id = group;
      request.topics = partitions || version < 2 ? std::optional(array.topics()) : std::nullopt;
      return send(request);
    }
    auto array = indexes_by_topic<Request::OffsetFetchRequestTopics>(partitions);
    Request::OffsetFetchRequestGroup entry{.group_id = group,
                                           .topics = partitions ? std::optional(array.topics()) : std::nullopt};
    if (!member.member_id.empty()) {
      entry.member_id = member.member_id;
      entry.member_epoch = member.member_epoch;
    }
    request.groups = {&entry, 1};
    send(request);
  };
  auto read = [&call, &group, &result, failures](const proto::OffsetFetchResponse& reply, int16_t version) {
    if (version < 8) return read_committed_offsets(call, group, reply.error_code, reply.topics, result, failures);
    if (reply.groups.size() != 1) return call.fail(incomplete_response("OffsetFetch"));
    read_committed_offsets(call, group, reply.groups[0].error_code, reply.groups[0].topics, result, failures);
  };
  with_coordinator(call, group, [&call, write, read](int32_t broker) {
    call.request<Request, proto::OffsetFetchResponse>(broker, kLastOffsetVersionWithNames, write, read);
  });
}

void commit_offsets(Call& call, const std::string& group, const CommitMap& offsets, const GroupMetadata& member) {
  using Request = proto::OffsetCommitRequest;
  using Topic = Request::OffsetCommitRequestTopic;
  auto write = [&group, &offsets, member](int16_t, auto send) {
    TopicArray<Topic, Request::OffsetCommitRequestPartition, &Topic::partitions> array(offsets.size());
    for (const auto& [partition, commit] : offsets) {
      array.add(partition.topic, {partition.partition, commit.offset, commit.leader_epoch, commit.metadata});
    }
    send(Request{.group_id = group,
                 .generation_id_or_member_epoch = member.member_epoch,
                 .member_id = member.member_id,
                 .group_instance_id = member.instance_id,
                 .topics = array.topics()});
  };
  auto read = [&call, &offsets](const proto::OffsetCommitResponse& reply, int16_t) {
    size_t committed = 0;
    // A denied or deleted topic must not hide an error after which the other offsets have to be sent again.
    Error failure;
    for (const auto& topic : reply.topics) {
      for (const auto& entry : topic.partitions) {
        TopicPartition partition{std::string(topic.name), entry.partition_index};
        if (entry.error_code != 0) {
          Error error = broker_error(entry.error_code, "committing the offset of " + partition_name(partition));
          if (concerns_whole_group(entry.error_code)) return call.fail(error);
          if (!failure) failure = std::move(error);
        }
        committed += offsets.count(partition);
      }
    }
    if (failure) return call.fail(failure);
    if (committed != offsets.size()) call.fail(incomplete_response("OffsetCommit"));
  };
  with_coordinator(call, group, [&call, write, read](int32_t broker) {
    call.request<Request, proto::OffsetCommitResponse>(broker, kLastOffsetVersionWithNames, write, read);
  });
}

}  // namespace pelton::client::detail
