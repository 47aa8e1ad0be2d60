#include "client/consumer/classic_member.h"

#include <algorithm>
#include <memory>
#include <optional>

#include "client/call/queries.h"
#include "client/config/errors.h"
#include "client/consumer/membership.h"
#include "client/group/topic_pattern.h"
#include "proto/messages/error_code.h"
#include "proto/messages/heartbeat.h"
#include "proto/messages/leave_group.h"
#include "reactor/base/printable.h"

namespace pelton::client::detail {
namespace {

constexpr std::string_view kProtocolType = "consumer";
constexpr auto kMemberIdRequired = static_cast<ErrorCode>(proto::ErrorCode::kMemberIdRequired);

// Replaces the counts of the topics that `counts` lists.
void update_counts(PartitionCounts& counts, const proto::MetadataResponse& reply) {
  for (auto& entry : counts) entry.second = 0;
  for (const TopicReply& topic : reply.topics) {
    auto found = counts.find(std::string(topic.name.value_or("")));
    if (found != counts.end() && topic.error_code == 0) found->second = topic.partitions.size();
  }
}

// The input and the result of a lookup of the subscribed topics and the leader's topics.
struct TopicLookup {
  [[nodiscard]] std::optional<std::vector<std::string>> names() const {
    if (pattern) return std::nullopt;
    std::vector<std::string> result(topics.begin(), topics.end());
    for (const auto& entry : counts) {
      if (!topics.contains(entry.first)) result.push_back(entry.first);
    }
    return result;
  }

  void read(const proto::MetadataResponse& reply) {
    update_counts(counts, reply);
    if (!pattern) denied = find_denied(reply, topics);
    for (const TopicReply& topic : reply.topics) {
      std::string name(topic.name.value_or(""));
      if (!pattern || name.size() > kMaxAssignedNameBytes || (topic.is_internal && exclude_internal)) continue;
      if (pattern->matches(name)) topics.insert(std::move(name));
    }
  }

  std::optional<TopicPattern> pattern;
  bool exclude_internal = true;
  std::set<std::string> topics;
  PartitionCounts counts;
  DeniedTopics denied;
};

}  // namespace

DeniedTopics find_denied(const proto::MetadataResponse& reply, const std::set<std::string>& names) {
  DeniedTopics result;
  for (const TopicReply& topic : reply.topics) {
    if (topic.error_code != proto::wire(proto::ErrorCode::kTopicAuthorizationFailed)) continue;
    std::string name(topic.name.value_or(""));
    if (names.contains(name)) result[name] = broker_error(topic.error_code, "subscribed topic " + printable(name));
  }
  return result;
}

uint64_t ClassicMember::start_requests() {
  if (std::exchange(term_, group_.term) != group_.term) {
    in_flight_ = joining_ = held_ = looking_up_ = false;
    must_join_ = true;
    resolved_version_ = requested_version_ = 0;
    led_.clear();
  }
  // The coordinator gives the partitions of a silent member to others, and cannot tell a member that is cut off.
  if (group_.joined && !held_ && loop().now_ns() >= session_end_ns_) {
    drop_partitions("the coordinator of group " + printable(config_.group_id) +
                    " has not responded within session.timeout.ms");
    return loop().now_ns();
  }
  uint64_t next_ns = start_due_requests();
  return group_.joined && !held_ ? std::min(next_ns, session_end_ns_) : next_ns;
}

void ClassicMember::renew_session() {
  session_end_ns_ = loop().now_ns() + ns_of_ms(config_.group.classic.session_timeout_ms);
}

void ClassicMember::drop_partitions(const std::string& reason) {
  config_.client.log(LogLevel::kWarn, reason + "; the consumer drops its partitions and joins again");
  group_.end_term();
}

uint64_t ClassicMember::start_due_requests() {
  uint64_t now = loop().now_ns();
  if (now < backoff_end_ns_) return backoff_end_ns_;
  if (config_.group.classic.error) {
    on_failure(config_.group.classic.error);
  } else if (!looking_up_ && (now >= next_lookup_ns_ || requested_version_ != group_.subscription_version)) {
    start_lookup();
  }
  if (!group_.active) return now;

  if (!in_flight_) {
    if (must_join_ && resolved_version_ == group_.subscription_version && release_before_join()) {
      start_join();
    } else if (group_.joined && now >= next_heartbeat_ns_) {
      start_heartbeat();
    }
  }
  return std::min(looking_up_ ? UINT64_MAX : next_lookup_ns_,
                  in_flight_ || !group_.joined ? UINT64_MAX : next_heartbeat_ns_);
}

void ClassicMember::step_in_term(uint64_t term, const std::function<void()>& work) {
  step_([&] {
    if (term == group_.term) work();
  });
}

void ClassicMember::start_call(Attempt attempt, std::function<void()> on_success) {
  in_flight_ = true;
  // The rest of the session remains for finding the successor of a frozen coordinator.
  int64_t timeout_ms =
      std::min<int64_t>(config_.client.request_timeout_ms, config_.group.classic.session_timeout_ms / 2);
  caller_.start({.timeout_ms = timeout_ms, .retries = false}, std::move(attempt),
                [this, term = term_, on_success = std::move(on_success)](const Error& error) {
                  step_in_term(term, [&] { error ? on_failure(error) : on_success(); });
                });
}

// Sends a request that the coordinator may hold until the other members are ready.
template <class Request, class Reply, class Write>
void ClassicMember::send_held(Write write, void (ClassicMember::*read)(const Reply&)) {
  auto receive = [this, term = term_, read](Response& response) {
    auto reply = response.decode<Reply>();
    step_in_term(term, [&] {
      held_ = false;
      if (!reply) return on_failure(reply.error());
      if (reply->error_code == 0 || reply->error_code == proto::wire(proto::ErrorCode::kRebalanceInProgress)) {
        renew_session();
      }
      (this->*read)(*reply);
    });
  };
  auto use = [this, term = term_, write = std::move(write), receive](Expected<Connection*> to) {
    step_in_term(term, [&] {
      if (!to) return on_failure(to.error());
      auto version = (*to)->version<Request>();
      if (!version) return on_failure(version.error());
      write(*version, [&](const Request& request) {
        held_ = true;
        (*to)->send(request, *version, receive, {.extra_timeout_ms = config_.group.max_poll_interval_ms});
      });
    });
  };
  uint64_t deadline_ns = loop().now_ns() + ns_of_ms(config_.client.request_timeout_ms);
  caller_.cluster().with_join_connection(coordinator_, deadline_ns, std::move(use));
}

Error ClassicMember::group_error(int16_t code, const std::string& action) const {
  bool inconsistent = code == proto::wire(proto::ErrorCode::kInconsistentGroupProtocol);
  return broker_error(code, action + " group " + printable(config_.group_id) + " failed",
                      inconsistent ? "all members must be consumers with a common partition.assignment.strategy" : "");
}

void ClassicMember::on_failure(const Error& error) {
  // A normal join meets up to three errors: an expired member id, the demand for a new one, and another rebalance.
  constexpr int32_t kImmediateRetries = 3;
  const ClientConfig& client = config_.client;
  in_flight_ = false;
  if (std::exchange(joining_, false)) must_join_ = true;
  ErrorCode code = error.code();
  bool expelled = code == ErrorCode::kUnknownMemberId || code == ErrorCode::kIllegalGeneration;
  bool routine = expelled || code == kRebalanceInProgress || code == kMemberIdRequired;
  if (!routine || failures_ >= kImmediateRetries) {
    backoff_end_ns_ = loop().now_ns() +
                      backoff_ns(client.retry_backoff_ms, client.retry_backoff_max_ms, failures_, loop().io().random());
  }
  failures_ = std::min(failures_ + 1, 64);

  // After FENCED_INSTANCE_ID the id is kept, because a join without it would fence the successor.
  if (code == ErrorCode::kUnknownMemberId) member_id_.clear();
  if (expelled && group_.joined) drop_partitions(error.message());
  if (routine) return;
  if (is_transient(error)) {
    caller_.coordinator = {};
    return client.log(failures_ == kHeartbeatFailuresBeforeWarning ? LogLevel::kWarn : LogLevel::kDebug,
                      error.message() + "; the consumer keeps trying");
  }
  group_.error = error;
  group_.withdraw();
}

void ClassicMember::start_heartbeat() {
  using Request = proto::HeartbeatRequest;
  auto write = [member = group_.identity](int16_t, auto send) {
    send(Request{member.group_id, member.member_epoch, member.member_id, member.instance_id});
  };
  auto attempt = [this, write, term = term_](Call& call) {
    auto read = [this, &call, term](const proto::HeartbeatResponse& reply, int16_t) {
      Error error = group_error(reply.error_code, "the heartbeat for");
      if (!error || term != term_) return;
      if (error.code() != kRebalanceInProgress) return call.fail(error);
      must_join_ = true;
    };
    with_coordinator(call, config_.group_id, [&call, write, read](int32_t broker) {
      call.request<Request, proto::HeartbeatResponse>(broker, Request::kMaxVersion, write, read);
    });
  };
  start_call(attempt, [this] {
    in_flight_ = false;
    failures_ = 0;
    renew_session();
    next_heartbeat_ns_ = loop().now_ns() + ns_of_ms(config_.group.classic.heartbeat_interval_ms);
  });
}

void ClassicMember::send_leave(Call& call) {
  using Request = proto::LeaveGroupRequest;
  auto write = [this](int16_t version, auto send) {
    Request::MemberIdentity member{.member_id = member_id_};
    send(version < 3 ? Request{.group_id = config_.group_id, .member_id = member_id_}
                     : Request{.group_id = config_.group_id, .members = {&member, 1}});
  };
  auto read = [this, &call](const proto::LeaveGroupResponse& reply, int16_t) {
    if (reply.error_code != 0) return call.fail(group_error(reply.error_code, "leaving"));
    member_id_.clear();
  };
  with_coordinator(call, config_.group_id, [&call, write, read](int32_t broker) {
    call.request<Request, proto::LeaveGroupResponse>(broker, Request::kMaxVersion, write, read);
  });
}

// Joining

// Makes poll() revoke the partitions that the member cannot keep during a rebalance, and returns whether it has.
bool ClassicMember::release_before_join() {
  bool cooperative = std::ranges::all_of(config_.group.classic.assignors, &Assignor::cooperative);
  auto must_go = [&](const auto& entry) { return !cooperative || !topics_.contains(entry.first.topic); };
  if (std::erase_if(group_.target, must_go) > 0) group_.rebalance_due = true;
  return std::ranges::all_of(group_.held, [this](const auto& entry) { return group_.target.contains(entry.first); });
}

void ClassicMember::start_join() {
  must_join_ = false;
  joining_ = true;
  led_.clear();
  auto find = [this](Call& call) {
    with_coordinator(call, config_.group_id, [this](int32_t broker) { coordinator_ = broker; });
  };
  start_call(find, [this] { send_join(); });
}

void ClassicMember::send_join() {
  using Request = proto::JoinGroupRequest;
  auto write = [this](int16_t version, auto send) {
    const GroupConfig& config = config_.group;
    if (config.instance_id && version < 5) {
      return on_failure({ErrorCode::kUnsupportedVersion, "group.instance.id needs version 5 of JoinGroup"});
    }
    MemberSubscription subscription;
    subscription.topics = topics_;
    for (const auto& entry : group_.target) subscription.owned[entry.first.topic].push_back(entry.first.partition);
    if (group_.joined) subscription.generation = group_.identity.member_epoch;
    std::vector<std::vector<uint8_t>> buffers;
    std::vector<Request::JoinGroupRequestProtocol> protocols;
    for (const Assignor* assignor : config.classic.assignors) {
      buffers.push_back(encode_member_subscription(subscription, config_.client.client_rack, assignor->cooperative));
      protocols.push_back({assignor->name, buffers.back()});
    }
    send(Request{.group_id = config_.group_id,
                 .session_timeout_ms = config.classic.session_timeout_ms,
                 .rebalance_timeout_ms = config.max_poll_interval_ms,
                 .member_id = member_id_,
                 .group_instance_id = config.instance_id,
                 .protocol_type = kProtocolType,
                 .protocols = protocols});
  };
  send_held<Request>(write, &ClassicMember::on_joined);
}

void ClassicMember::on_joined(const proto::JoinGroupResponse& reply) {
  Error error = group_error(reply.error_code, "joining");
  if (!error || error.code() == kMemberIdRequired) member_id_ = reply.member_id;
  if (error) return on_failure(error);
  const auto& offered = config_.group.classic.assignors;
  auto chosen = std::ranges::find(offered, reply.protocol_name.value_or(""), &Assignor::name);
  if (chosen == offered.end() || member_id_.empty() || reply.generation_id < 0) {
    return on_failure({ErrorCode::kMalformedResponse, "the JoinGroup response is invalid"});
  }
  assignor_ = *chosen;
  group_.identity = {config_.group_id, member_id_, reply.generation_id, config_.group.instance_id};
  group_.joined = true;
  if (reply.leader == member_id_) return lead(reply);
  send_sync({});
}

void ClassicMember::lead(const proto::JoinGroupResponse& reply) {
  struct Plan {
    std::vector<Assignee> members;
    TopicLookup lookup;
  };
  auto plan = std::make_shared<Plan>();
  for (const auto& entry : reply.members) {
    Assignee& member = plan->members.emplace_back();
    member.id = entry.member_id;
    member.instance_id = entry.group_instance_id;
    if (auto subscription = decode_member_subscription(entry.metadata)) {
      member.subscription = std::move(*subscription);
    } else {
      config_.client.log(LogLevel::kWarn, "member " + printable(member.id) + " of group " +
                                              printable(config_.group_id) +
                                              " gets no partitions, because its subscription is malformed");
    }
    for (const std::string& topic : member.subscription.topics) plan->lookup.counts[topic] = 0;
  }
  // A static leader that has restarted must watch the topics, but the assignment stays (KIP-814).
  if (reply.skip_assignment) plan->members.clear();
  auto attempt = [plan, assignor = assignor_](Call& call) {
    query_metadata(call, plan->lookup.names(), false, [plan, assignor](const proto::MetadataResponse& metadata) {
      update_counts(plan->lookup.counts, metadata);
      run_assignor(*assignor, plan->lookup.counts, plan->members);
    });
  };
  start_call(attempt, [this, plan] {
    led_ = std::move(plan->lookup.counts);
    early_lookups_ = 0;
    schedule_lookup();
    send_sync(std::move(plan->members));
  });
}

void ClassicMember::send_sync(std::vector<Assignee> members) {
  using Request = proto::SyncGroupRequest;
  auto write = [this, members = std::move(members)](int16_t, auto send) {
    std::vector<std::vector<uint8_t>> buffers;
    std::vector<Request::SyncGroupRequestAssignment> assignments;
    for (const Assignee& member : members) {
      buffers.push_back(encode_member_assignment(member.assigned));
      assignments.push_back({member.id, buffers.back()});
    }
    send(Request{.group_id = config_.group_id,
                 .generation_id = group_.identity.member_epoch,
                 .member_id = member_id_,
                 .group_instance_id = config_.group.instance_id,
                 .protocol_type = kProtocolType,
                 .protocol_name = assignor_->name,
                 .assignments = assignments});
  };
  send_held<Request>(std::move(write), &ClassicMember::on_synced);
}

void ClassicMember::on_synced(const proto::SyncGroupResponse& reply) {
  if (reply.error_code != 0) return on_failure(group_error(reply.error_code, "joining"));
  Error invalid(ErrorCode::kMalformedResponse, "the assignment from the group's leader is invalid");
  std::optional<PartitionsByTopic> assigned = decode_member_assignment(reply.assignment);
  if (!assigned) return on_failure(invalid);
  GroupPartitions target;
  for (const auto& [topic, indexes] : *assigned) {
    // The subscription has changed meanwhile, or this static member's predecessor had another one.
    if (!indexes.empty() && !topics_.contains(topic)) {
      must_join_ = true;
      backoff_end_ns_ = loop().now_ns() + ns_of_ms(config_.client.retry_backoff_ms);
      continue;
    }
    for (int32_t index : indexes) {
      if (index < 0 || target.size() >= kMaxAssignedPartitions) return on_failure(invalid);
      target.emplace(TopicPartition{topic, index}, Uuid{});
    }
  }
  // The partitions that a cooperative member revokes get their new owners in a second rebalance.
  for (const auto& entry : group_.target) must_join_ = must_join_ || !target.contains(entry.first);
  group_.target = std::move(target);
  group_.rebalance_due = true;
  in_flight_ = joining_ = false;
  failures_ = 0;
  next_heartbeat_ns_ = loop().now_ns() + ns_of_ms(config_.group.classic.heartbeat_interval_ms);
}

// Topics

void ClassicMember::start_lookup() {
  auto lookup = std::make_shared<TopicLookup>();
  if (!group_.wanted.pattern.empty()) {
    Expected<TopicPattern> pattern = TopicPattern::compile(group_.wanted.pattern);
    if (!pattern) return on_failure(pattern.error());
    lookup->pattern = std::move(*pattern);
  }
  lookup->exclude_internal = config_.group.classic.exclude_internal_topics;
  lookup->topics.insert(group_.wanted.topics.begin(), group_.wanted.topics.end());
  lookup->counts = led_;
  looking_up_ = true;
  requested_version_ = group_.subscription_version;
  next_lookup_ns_ = UINT64_MAX;
  auto attempt = [lookup, named = group_.wanted.topics](Call& call) {
    // The list of all topics, which a pattern needs, omits the denied ones.
    if (lookup->pattern && !named.empty()) {
      query_metadata(call, named, false, [lookup, &named](const proto::MetadataResponse& reply) {
        lookup->denied = find_denied(reply, {named.begin(), named.end()});
      });
    }
    query_metadata(call, lookup->names(), false,
                   [lookup](const proto::MetadataResponse& reply) { lookup->read(reply); });
  };
  auto done = [this, term = term_, lookup, led = led_](const Error& error) {
    step_in_term(term, [&] {
      looking_up_ = false;
      if (error) {
        if (!is_transient(error)) return on_failure(error);
        next_lookup_ns_ = loop().now_ns() + ns_of_ms(config_.client.retry_backoff_max_ms);
        return;
      }
      if (requested_version_ != group_.subscription_version) return;
      // Without the denied topics in its subscription, the member leaves them to members that may read them.
      for (const auto& entry : lookup->denied) lookup->topics.erase(entry.first);
      group_.set_denied(std::move(lookup->denied));
      if (group_.all_denied()) return on_failure(group_.denied.begin()->second);
      if (lookup->topics != topics_ || (led == led_ && lookup->counts != led_)) must_join_ = true;
      topics_ = std::move(lookup->topics);
      resolved_version_ = requested_version_;
      schedule_lookup();
    });
  };
  caller_.start({.timeout_ms = config_.client.request_timeout_ms}, attempt, std::move(done));
}

// The leader looks for a missing topic early, because it is often just being created. Every member does the same
// for a denied topic.
void ClassicMember::schedule_lookup() {
  constexpr int64_t kMinWaitMs = 100, kMaxEarlyWaitMs = 5000;
  uint64_t wait_ns = ns_of_ms(std::max(config_.client.metadata_max_age_ms, kMinWaitMs));
  if (!group_.denied.empty() || std::ranges::any_of(led_, [](const auto& entry) { return entry.second == 0; })) {
    wait_ns = std::min(wait_ns, backoff_ns(kMinWaitMs, kMaxEarlyWaitMs, early_lookups_, loop().io().random()));
    early_lookups_ = std::min(early_lookups_ + 1, 64);
  }
  next_lookup_ns_ = std::min(next_lookup_ns_, loop().now_ns() + wait_ns);
}

}  // namespace pelton::client::detail
