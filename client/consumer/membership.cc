#include "client/consumer/membership.h"

#include <algorithm>
#include <memory>
#include <mutex>
#include <utility>

#include "client/config/errors.h"
#include "proto/messages/error_code.h"
#include "reactor/base/printable.h"

namespace pelton::client::detail {
namespace {

constexpr int32_t kStaticLeaveEpoch = -2;  // The coordinator keeps the partitions for the instance's next member.

}  // namespace

void Membership::update_state(const std::function<void()>& work) {
  std::unique_lock lock(assignment_.mutex);
  work();
  if (prefers_classic_ && group_.error) abandon_rejected_classic_protocol();
  lock.unlock();
  assignment_.progress.notify_all();
}

uint64_t Membership::start_member_requests() {
  if (group_.subscription_changed && !checking_topics_) start_topic_check();
  bool may_send = !in_flight() && !group_.lost;
  if (!classic_ && (prefers_classic_ || config_.group.protocol == GroupProtocol::kClassic)) use_classic_protocol();
  if (classic_) return may_send ? classic_->start_requests() : UINT64_MAX;
  if (!checking_access_ && loop().now_ns() >= next_access_check_ns_) start_access_check();
  if (names_due_ && !looking_up_names_ && names_.size() < assigned_.size()) start_name_lookup();
  if (!may_send) return UINT64_MAX;
  if (member_id_.empty()) member_id_ = random_uuid(loop().io()).to_string();
  heartbeat_term_ = group_.term;
  return start_heartbeat_if_due();
}

void Membership::hasten_heartbeat() {
  if (classic_) classic_->hasten_heartbeat();
  HeartbeatLoop::hasten_heartbeat();
}

void Membership::use_classic_protocol() {
  if (!classic_storage_) {
    classic_storage_.emplace(config_, group_, caller_, [this](const std::function<void()>& work) { step(work); });
  }
  classic_ = &*classic_storage_;
}

// The protocol of KIP-848 needs neither the session timeout nor the assignors, and it accepts more patterns.
void Membership::abandon_rejected_classic_protocol() {
  using enum proto::ErrorCode;
  auto is = [this](proto::ErrorCode code) { return group_.error.code() == static_cast<ErrorCode>(code); };
  if (!is(kInvalidSessionTimeout) && !is(kInconsistentGroupProtocol) && !is(kInvalidRegularExpression)) return;
  config_.client.log(LogLevel::kWarn,
                     std::exchange(group_.error, {}).message() + "; the consumer tries the protocol of KIP-848");
  prefers_classic_ = false;
  classic_ = nullptr;
  group_.denied.clear();
}

Membership::Request Membership::base_request(int32_t epoch) const {
  return {.group_id = config_.group_id,
          .member_id = member_id_,
          .member_epoch = epoch,
          .instance_id = config_.group.instance_id};
}

// Heartbeats

void Membership::send_heartbeat(Call& call) {
  // Failing the call runs its completion, which takes the mutex.
  auto write = [this, &call](int16_t version, auto send) {
    std::unique_lock lock(assignment_.mutex);
    if (heartbeat_term_ != group_.term) return;
    RequestArrays arrays;
    Expected<Request> request = build_heartbeat(version, arrays);
    if (request) {
      registered_ = true;
      return send(*request);
    }
    lock.unlock();
    call.fail(request.error());
  };
  auto read = [this, &call](const Reply& reply, int16_t) {
    std::unique_lock lock(assignment_.mutex);
    Error error = heartbeat_term_ == group_.term ? accept(reply) : Error();
    lock.unlock();
    if (error) call.fail(error);
  };
  send_to_coordinator<Request, Reply>(call, write, read);
}

Expected<Membership::Request> Membership::build_heartbeat(int16_t version, RequestArrays& arrays) {
  const Subscription& subscription = group_.wanted;
  if (version < 1 && !subscription.pattern.empty()) {
    return Error(ErrorCode::kUnsupportedVersion, "a pattern needs version 1 of ConsumerGroupHeartbeat");
  }
  Request request = base_request(group_.joined ? group_.identity.member_epoch : kJoinEpoch);
  if (!std::exchange(group_.report_due, false) && group_.joined) return request;

  if (!config_.client.client_rack.empty()) request.rack_id = config_.client.client_rack;
  request.rebalance_timeout_ms = config_.group.max_poll_interval_ms;
  request.server_assignor = config_.group.remote_assignor;
  arrays.topics.assign(subscription.topics.begin(), subscription.topics.end());
  // The coordinator rejects the whole heartbeat if it names a denied topic.
  if (!group_.all_denied()) {
    std::erase_if(arrays.topics, [this](std::string_view name) { return group_.denied.contains(std::string(name)); });
  }
  request.subscribed_topic_names = arrays.topics;
  // An empty pattern removes an earlier one.
  if (version >= 1) request.subscribed_topic_regex = subscription.pattern;

  if (!group_.joined) {
    assigned_.clear();
    names_.clear();
  }
  PartitionsById owned = assigned_;
  for (const auto& [partition, topic_id] : group_.held) owned[topic_id].insert(partition.partition);
  arrays.indexes.reserve(owned.size());
  for (const auto& [topic_id, indexes] : owned) {
    arrays.owned.push_back({topic_id, arrays.indexes.emplace_back(indexes.begin(), indexes.end())});
  }
  request.topic_partitions = arrays.owned;
  return request;
}

Error Membership::accept(const Reply& reply) {
  if (reply.error_code != 0) {
    return broker_error(reply.error_code, "the heartbeat for group " + printable(config_.group_id) + " failed",
                        reply.error_message.value_or(""));
  }
  std::string_view member_id = reply.member_id.value_or("");
  if (!is_valid(reply) || member_id.size() > INT16_MAX) {
    return {ErrorCode::kMalformedResponse, "the ConsumerGroupHeartbeat response is invalid"};
  }
  if (reply.assignment != nullptr) {
    PartitionsById assigned;
    for (const auto& topic : reply.assignment->topic_partitions) {
      for (int32_t index : topic.partitions) assigned[topic.topic_id].insert(index);
    }
    if (assigned != assigned_) {
      assigned_ = std::move(assigned);
      std::erase_if(names_, [this](const auto& entry) { return !assigned_.contains(entry.first); });
      group_.report_due = true;
      publish_target();
    }
  }
  // With version 0, the coordinator may choose the id.
  if (!member_id.empty()) member_id_ = member_id;
  group_.identity = {config_.group_id, member_id_, reply.member_epoch, config_.group.instance_id};
  group_.joined = true;
  // A broker may not know a new topic yet, so each heartbeat repeats the lookup of the missing names.
  names_due_ = true;
  schedule_heartbeat(reply.heartbeat_interval_ms);
  return {};
}

void Membership::on_heartbeat_failure(const Error& error) {
  if (heartbeat_term_ != group_.term) return;
  back_off(error);
  if (is_transient(error)) return;

  const ClientConfig& client = config_.client;
  if (error.code() == ErrorCode::kTopicAuthorizationFailed && !group_.all_denied()) {
    next_access_check_ns_ = 0;
    // The check reports the error with the name of the topic, unless the brokers disagree.
    if (failures() == kHeartbeatFailuresBeforeWarning) group_.error = error;
    return;
  }
  if (is_fenced(error) && group_.joined) {
    client.log(LogLevel::kWarn, error.message() + "; the consumer drops its partitions and joins again");
    // The coordinator may still have the static member, and would then refuse its instance id.
    if (config_.group.instance_id) group_.must_leave = true;
    return group_.end_term();
  }
  // A coordinator responds to a join with GROUP_ID_NOT_FOUND if it cannot convert a classic group.
  bool needs_classic = error.code() == ErrorCode::kUnsupportedVersion || error.code() == ErrorCode::kGroupIdNotFound;
  if (needs_classic && !group_.joined && config_.group.protocol == GroupProtocol::kAutomatic) {
    client.log(LogLevel::kDebug, error.message() + "; the consumer uses the classic group protocol");
    return use_classic_protocol();
  }
  group_.error = error;
  if (error.code() == ErrorCode::kUnsupportedVersion) {
    group_.error = {error.code(),
                    "group.protocol=consumer needs a broker with the protocol of KIP-848 (feature "
                    "group.version=1, and consumer in group.coordinator.rebalance.protocols): " +
                        error.message()};
  } else if (error.code() == ErrorCode::kUnreleasedInstanceId) {
    group_.error = {error.code(), error.message() +
                                      " (a consumer that has crashed keeps its group.instance.id until its session "
                                      "ends, unless you set group.protocol=classic)"};
  }
  group_.withdraw();
}

// Leaving

bool Membership::prepare_leave() { return classic_ ? classic_->should_leave() : std::exchange(registered_, false); }

void Membership::send_leave(Call& call) {
  if (classic_) return classic_->send_leave(call);
  auto write = [this](int16_t, auto send) {
    send(base_request(config_.group.instance_id ? kStaticLeaveEpoch : kLeaveEpoch));
  };
  auto read = [this, &call](const Reply& reply, int16_t) {
    if (reply.error_code != 0) call.fail(broker_error(reply.error_code, "leaving " + printable(config_.group_id)));
  };
  send_to_coordinator<Request, Reply>(call, write, read);
}

// Topics

// The coordinator ignores a topic that does not exist. This creates such a topic if that is allowed, or logs a warning.
void Membership::start_topic_check() {
  group_.subscription_changed = false;
  if (group_.wanted.topics.empty()) return;
  checking_topics_ = true;
  auto warn = [this](const proto::MetadataResponse& reply) {
    for (const TopicReply& topic : reply.topics) {
      Error error = broker_error(topic.error_code, "subscribed topic " + printable(topic.name.value_or("")));
      // A topic that this request has created is reported as unknown or without a leader.
      if (!error || (config_.client.allow_auto_create_topics && is_transient(error))) continue;
      config_.client.log(LogLevel::kWarn, error.message() + "; the consumer waits until the topic is available");
    }
  };
  auto attempt = [this, warn, topics = group_.wanted.topics](Call& call) {
    query_metadata(call, topics, config_.client.allow_auto_create_topics, warn);
  };
  caller_.start({.timeout_ms = config_.api_timeout_ms}, std::move(attempt),
                [this](const Error&) { step([this] { checking_topics_ = false; }); });
}

// Finds the denied topics. While there are any, it is repeated with the heartbeats. It must not create topics, because
// a denied creation has the same error code.
void Membership::start_access_check() {
  checking_access_ = true;
  next_access_check_ns_ = UINT64_MAX;
  auto denied = std::make_shared<DeniedTopics>();
  auto attempt = [denied, topics = group_.wanted.topics](Call& call) {
    query_metadata(call, topics, false, [denied, &topics](const proto::MetadataResponse& reply) {
      *denied = find_denied(reply, {topics.begin(), topics.end()});
    });
  };
  auto done = [this, denied, version = group_.subscription_version](const Error& error) {
    step([&] {
      checking_access_ = false;
      if (!error && version == group_.subscription_version) group_.set_denied(std::move(*denied));
      if (group_.denied.empty()) return;
      next_access_check_ns_ =
          loop().now_ns() + ns_of_ms(std::max<int64_t>(config_.client.retry_backoff_max_ms, kMinHeartbeatIntervalMs));
    });
  };
  caller_.start({.timeout_ms = config_.client.request_timeout_ms}, std::move(attempt), std::move(done));
}

void Membership::start_name_lookup() {
  names_due_ = false;
  looking_up_names_ = true;
  auto done = [this](const Error& error) {
    step([&] {
      looking_up_names_ = false;
      if (!group_.joined || classic_) return;
      if (error && !is_transient(error)) group_.error = error;
      publish_target();
    });
  };
  caller_.start({.timeout_ms = config_.client.request_timeout_ms}, [this](Call& call) { query_names(call); }, done);
}

void Membership::query_names(Call& call) {
  using Query = proto::MetadataRequest;
  auto write = [this, &call](int16_t version, auto send) {
    if (version < 12) {
      return call.fail({ErrorCode::kUnsupportedVersion, "the broker does not support version 12 of Metadata"});
    }
    std::vector<Query::MetadataRequestTopic> topics;
    for (const auto& entry : assigned_) {
      if (!names_.contains(entry.first)) topics.push_back({.topic_id = entry.first, .name = std::nullopt});
    }
    send(Query{.topics = topics, .allow_auto_topic_creation = false});
  };
  auto read = [this, &call](const proto::MetadataResponse& reply, int16_t) {
    Error failure;
    for (const TopicReply& topic : reply.topics) {
      std::string_view name = topic.name.value_or("");
      Error error = broker_error(topic.error_code, "looking up the assigned topic " + topic.topic_id.to_string());
      if (error && !is_transient(error)) failure = error;
      if (error || name.empty() || name.size() > kMaxAssignedNameBytes) continue;
      if (assigned_.contains(topic.topic_id)) names_[topic.topic_id] = name;
    }
    if (failure) call.fail(failure);
  };
  call.request<Query, proto::MetadataResponse>(kAnyBroker, Query::kMaxVersion, write, read);
}

// A topic whose name is not known yet must not delay the other topics.
void Membership::publish_target() {
  group_.target.clear();
  for (const auto& [topic_id, name] : names_) {
    for (int32_t index : assigned_.at(topic_id)) group_.target.emplace(TopicPartition{name, index}, topic_id);
  }
  group_.rebalance_due = true;
}

// Offsets

void Membership::commit(Call& call, CommitStamp stamp, const CommitMap& offsets) {
  std::unique_lock lock(assignment_.mutex);
  GroupMetadata identity = group_.identity;
  bool outdated = stamp.term != group_.term || (!group_.joined && !identity.member_id.empty());
  auto revoked = std::ranges::find_if(offsets, [&](const auto& entry) {
    auto found = group_.revoked_in.find(entry.first);
    return found != group_.revoked_in.end() && found->second > stamp.revocations;
  });
  lock.unlock();
  if (outdated) {
    return call.fail(broker_error(proto::wire(proto::ErrorCode::kUnknownMemberId), "committing offsets",
                                  "the consumer has lost its place in the group; poll() joins it again"));
  }
  // This attempt would carry the new epoch, and overwrite the offset of the partition's next owner.
  if (revoked != offsets.end()) {
    return call.finish({kRebalanceInProgress, "committing offsets: " + partition_name(revoked->first) +
                                                  " was revoked before the commit finished"});
  }
  call.retry_if([this, &offsets](const Error& error) {
    bool stale = error.code() == ErrorCode::kStaleMemberEpoch ||
                 (classic_ && (error.code() == ErrorCode::kIllegalGeneration || error.code() == kRebalanceInProgress));
    if (!stale && error.code() != ErrorCode::kUnknownMemberId) return false;
    // With the new epoch, a commit for a partition that has moved would overwrite the offset of its new owner.
    bool all_held = false;
    step([&] {
      hasten_heartbeat();
      all_held = std::ranges::all_of(offsets, [this](const auto& entry) { return group_.held.contains(entry.first); });
    });
    return stale && all_held;
  });
  commit_offsets(call, config_.group_id, offsets, identity);
}

void Membership::fetch_committed(Call& call, const std::vector<TopicPartition>& partitions, CommitMap& result,
                                 PartitionErrors* failures) {
  std::unique_lock lock(assignment_.mutex);
  GroupMetadata identity = group_.joined && !classic_ ? group_.identity : GroupMetadata{};
  lock.unlock();
  // The next heartbeat either brings the current epoch or ends the membership.
  call.retry_if([this, is_member = !identity.member_id.empty()](const Error& error) {
    bool outdated = error.code() == ErrorCode::kStaleMemberEpoch || error.code() == ErrorCode::kUnknownMemberId;
    if (is_member && outdated) step([this] { hasten_heartbeat(); });
    return is_member && outdated;
  });
  query_committed(call, config_.group_id, &partitions, result, identity, failures);
}

}  // namespace pelton::client::detail
