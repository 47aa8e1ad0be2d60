#include "tests/sim/cluster/model_controller.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

namespace pelton::sim {

using proto::ErrorCode;

namespace {

constexpr Uuid kUnassignedDirectory{{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1}};

proto::BrokerRegistrationChangeRecord change_of(const Registration& broker) {
  return {.broker_id = broker.record.broker_id, .broker_epoch = broker.record.broker_epoch};
}

}  // namespace

ModelController::ModelController(World& world, const Report& report, QuorumLog& log)
    : world_(world), report_(report), log_(log) {
  image_.features = {{"metadata.version", 33}, {"group.version", 1},       {"share.version", 2},
                     {"streams.version", 1},   {"transaction.version", 2}, {"eligible.leader.replicas.version", 1}};
  image_.broker_configs[""]["min.insync.replicas"] = std::to_string(ClusterImage::kDefaultMinIsr);
  records_ = image_.to_records();
}

void ModelController::flush() {
  if (!records_.empty()) log_.append(std::exchange(records_, {}));
}

// ---------------------------------------------------------------- brokers

bool ModelController::is_active(int32_t broker) const {
  return image_.brokers.contains(broker) && image_.brokers.at(broker).active();
}

Registration* ModelController::find_broker(proto::BrokerId id, int64_t epoch) {
  auto found = image_.brokers.find(id.value);
  return found != image_.brokers.end() && found->second.record.broker_epoch == epoch ? &found->second : nullptr;
}

void ModelController::check_registration(const proto::BrokerRegistrationRequest& request) const {
  if (request.cluster_id != kClusterId || request.log_dirs.empty() || request.listeners.empty()) {
    report_.fail("a registration lacks the cluster id, a log directory or a listener");
  }
  for (const auto& [name, level] : image_.features) {
    auto found = std::ranges::find(request.features, name, &proto::BrokerRegistrationRequest::Feature::name);
    if (found == request.features.end() || level < found->min_supported_version ||
        level > found->max_supported_version) {
      report_.fail("a registration does not support " + name);
    }
  }
}

proto::BrokerRegistrationResponse ModelController::handle(const proto::BrokerRegistrationRequest& request) {
  check_registration(request);
  expire_sessions();
  int32_t id = request.broker_id.value;
  Registration& broker = image_.brokers[id];
  proto::RegisterBrokerRecord& record = broker.record;
  if (record.incarnation_id != request.incarnation_id) {
    if (world_.now_ns() < broker.session_end_ns) return {.error_code = wire(ErrorCode::kDuplicateBrokerRegistration)};
    bool clean = request.previous_broker_epoch == record.broker_epoch;
    record = {.broker_id = request.broker_id, .incarnation_id = request.incarnation_id, .broker_epoch = next_offset()};
    report_.note(fmt::format("broker {} registers with epoch {}, clean: {}", id, record.broker_epoch, clean));
    review_partitions(id, {.crashed = clean ? -1 : id});
  }
  record.rack = request.rack ? std::optional(arena_.copy(*request.rack)) : std::nullopt;
  record.log_dirs = arena_.array<Uuid>(request.log_dirs.size());
  std::ranges::copy(request.log_dirs, record.log_dirs.begin());
  record.end_points = arena_.array<proto::RegisterBrokerRecord::BrokerEndpoint>(request.listeners.size());
  for (size_t i = 0; const auto& listener : request.listeners) {
    record.end_points[i++] = {arena_.copy(listener.name), arena_.copy(listener.host), listener.port,
                              listener.security_protocol};
  }
  broker.record_offset = next_offset();
  records_.add(record);
  return {.broker_epoch = record.broker_epoch};
}

proto::BrokerHeartbeatResponse ModelController::handle(const proto::BrokerHeartbeatRequest& request) {
  if (is_peer_report(request)) world_.count(Fault::kPeerReport);
  Registration* broker = find_broker(request.broker_id, request.broker_epoch);
  if (broker == nullptr) return {.error_code = wire(ErrorCode::kStaleBrokerEpoch)};
  if (request.current_metadata_offset >= log_.high_watermark())
    report_.fail("a broker has applied uncommitted metadata");
  broker->session_end_ns = world_.now_ns() + session_ns;
  broker->reported_offset = request.current_metadata_offset;
  proto::BrokerHeartbeatResponse response{.is_caught_up = broker->reported_offset >= broker->record_offset};
  if (request.want_shut_down || (broker->record.in_controlled_shutdown && !broker->record.fenced)) {
    const bool at_once = request.want_fence && !broker->record.in_controlled_shutdown;
    response.should_shut_down = broker->record.fenced || at_once || may_shut_down(*broker);
    if (response.should_shut_down) set_fenced(*broker, true);
  } else if (request.want_fence || response.is_caught_up) {
    set_fenced(*broker, request.want_fence || request.broker_id.value == held_fenced);
  }
  fail_directories(*broker, request.offline_log_dirs);
  response.is_fenced = broker->record.fenced;
  return response;
}

void ModelController::set_fenced(Registration& broker, bool fenced) {
  if (std::exchange(broker.record.fenced, fenced) == fenced) return;
  report_.note(fmt::format("broker {} is {}", broker.record.broker_id.value, fenced ? "fenced" : "unfenced"));
  auto record = change_of(broker);
  record.fenced = fenced ? int8_t{1} : int8_t{-1};
  if (!fenced) records_.add(record);
  review_partitions(broker.record.broker_id.value);
  if (fenced) records_.add(record);
}

bool ModelController::may_shut_down(Registration& broker) {
  int32_t id = broker.record.broker_id.value;
  if (broker.record.in_controlled_shutdown) {
    return std::ranges::all_of(image_.brokers, [&](const auto& entry) {
      return !entry.second.active() || entry.second.reported_offset >= broker.shutdown_offset;
    });
  }
  auto leads = [&](const auto& entry) {
    return std::ranges::count(entry.second.partitions, id, &PartitionState::leader) > 0;
  };
  if (std::ranges::none_of(image_.topics, leads)) return true;
  world_.count(Fault::kControlledShutdown);
  broker.record.in_controlled_shutdown = true;
  auto record = change_of(broker);
  record.in_controlled_shutdown = 1;
  records_.add(record);
  review_partitions(id);
  broker.shutdown_offset = next_offset() - 1;
  return false;
}

void ModelController::fail_directories(Registration& broker, std::span<const Uuid> offline) {
  std::span<Uuid>& online = broker.record.log_dirs;
  size_t failed = std::ranges::remove_if(online, [&](Uuid id) { return std::ranges::count(offline, id) > 0; }).size();
  if (failed == 0) return;
  report_.note(fmt::format("broker {} reports a failed directory", broker.record.broker_id.value));
  online = online.first(online.size() - failed);
  review_partitions(broker.record.broker_id.value);
  auto record = change_of(broker);
  record.log_dirs = online;
  records_.add(record);
}

void ModelController::expire_sessions() {
  for (auto& [id, broker] : image_.brokers) {
    if (broker.record.fenced || world_.now_ns() < broker.session_end_ns) continue;
    ++expired_sessions_;
    set_fenced(broker, true);
    flush();
  }
}

void ModelController::restart_sessions() {
  for (auto& [id, broker] : image_.brokers)
    broker.session_end_ns = broker.record.fenced ? 0 : world_.now_ns() + session_ns;
}

// The blocks are far smaller than Apache Kafka's, so that brokers exhaust them.
proto::AllocateProducerIdsResponse ModelController::handle(const proto::AllocateProducerIdsRequest& request) {
  constexpr int32_t kBlockSize = 4;
  if (find_broker(request.broker_id, request.broker_epoch) == nullptr)
    return {.error_code = wire(ErrorCode::kStaleBrokerEpoch)};
  proto::ProducerId first{image_.next_producer_id};
  image_.next_producer_id += kBlockSize;
  records_.add(proto::ProducerIdsRecord{request.broker_id, request.broker_epoch, image_.next_producer_id});
  return {.producer_id_start = first, .producer_id_len = kBlockSize};
}

// ---------------------------------------------------------------- partitions

const PartitionState& ModelController::partition(const Route& route) const {
  return image_.topics.at(route.topic).partitions.at(static_cast<size_t>(route.partition));
}

bool ModelController::is_online(const PartitionState& state, int32_t broker) const {
  Uuid directory = has(state.replicas, broker) ? state.directories.at(broker) : kUnassignedDirectory;
  return directory == kUnassignedDirectory || image_.brokers.at(broker).has_directory(directory);
}

void ModelController::assign_default_directories(PartitionState& state) const {
  for (int32_t id : state.replicas) {
    std::span<Uuid> registered = image_.brokers.at(id).record.log_dirs;
    state.directories.try_emplace(id, registered.size() == 1 ? registered[0] : kUnassignedDirectory);
  }
}

void ModelController::review_partitions(int32_t broker, const Election& election) {
  for (auto& [name, topic] : image_.topics) {
    for (int32_t index = 0; PartitionState next : topic.partitions) {
      const Route route{name, index++};
      const bool leaves = has(next.isr, broker) && !(is_active(broker) && is_online(next, broker));
      if (leaves) std::erase(next.isr, broker);
      if (leaves || next.leader < 0 || has(next.elr, election.crashed)) change(route, std::move(next), election);
    }
  }
}

bool ModelController::unclean_by_default() const {
  auto defaults = image_.broker_configs.find("");
  if (defaults == image_.broker_configs.end()) return unclean_in_file;
  auto setting = defaults->second.find("unclean.leader.election.enable");
  return setting == defaults->second.end() ? unclean_in_file : setting->second == "true";
}

bool ModelController::allows_unclean(const std::string& topic) const {
  const Configs& configs = image_.topics.at(topic).configs;
  auto setting = configs.find("unclean.leader.election.enable");
  return setting == configs.end() ? unclean_by_default() : setting->second == "true";
}

void ModelController::change(const Route& route, PartitionState next, const Election& election) {
  TopicState& topic = image_.topics.at(route.topic);
  PartitionState& state = topic.partitions.at(static_cast<size_t>(route.partition));
  auto configured = topic.configs.find("min.insync.replicas");
  size_t min_isr = configured == topic.configs.end() ? ClusterImage::kDefaultMinIsr : std::stoul(configured->second);
  // Apache Kafka takes the replication factor of every partition from the first one.
  min_isr = std::min(min_isr, topic.partitions.front().replicas.size());
  assign_default_directories(next);
  Election allowed = election;
  allowed.any_replica |= allows_unclean(route.topic);
  bool unclean = apply_partition_rules(state, next, min_isr, allowed, [&](int32_t id) {
    // Apache Kafka judges a replica by the directory that it had before this change.
    return has(next.replicas, id) && is_active(id) && is_online(next, id) && is_online(state, id);
  });
  // Apache Kafka rejects a reassignment that would elect a replica which it adds, because that has no directory yet.
  if (next == state || (next.leader >= 0 && !has(state.replicas, next.leader))) return;
  if (has(state.elr, next.leader)) world_.count(Fault::kElrElection);
  if (report_.verbose()) report_.note(fmt::format("{}-{}: {}", route.topic, route.partition, next.to_string()));
  add_change_record(records_, topic, route.partition, next);
  state = std::move(next);
  if (!unclean) return;
  world_.count(Fault::kUncleanElection);
  on_unclean_election(route);
}

ErrorCode ModelController::alter(int32_t sender, const Route& route,
                                 const proto::AlterPartitionRequest::PartitionData& request) {
  const PartitionState& state = partition(route);
  auto require = [&](bool holds, const char* mistake) {
    if (!holds)
      report_.fail(
          fmt::format("AlterPartition of broker {} for {}-{} {}", sender, route.topic, route.partition, mistake));
  };
  require(request.leader_epoch <= state.leader_epoch && request.partition_epoch <= state.partition_epoch,
          "has an epoch from the future");
  if (request.leader_epoch < state.leader_epoch) return ErrorCode::kFencedLeaderEpoch;
  require(sender == state.leader, "does not come from the leader");
  if (request.partition_epoch < state.partition_epoch) return ErrorCode::kInvalidUpdateVersion;
  PartitionState next = state;
  next.recovering = request.leader_recovery_state;
  next.isr.clear();
  for (const auto& member : request.new_isr_with_epochs) {
    int32_t id = member.broker_id.value;
    require(has(state.replicas, id) && !has(next.isr, id), "has an invalid ISR");
    bool replaced = member.broker_epoch != -1 && find_broker(member.broker_id, member.broker_epoch) == nullptr;
    if (!is_active(id) || replaced) return ErrorCode::kIneligibleReplica;
    next.isr.push_back(id);
  }
  require(has(next.isr, sender), "omits the leader");
  require(next.recovering == 0 || (state.recovering != 0 && next.isr.size() == 1), "has an invalid recovery state");
  if (next.isr.size() < state.isr.size()) world_.count(Fault::kIsrShrink);
  change(route, std::move(next));
  return state.leader == sender ? ErrorCode::kNone : ErrorCode::kNewLeaderElected;
}

proto::AlterPartitionResponse ModelController::handle(const proto::AlterPartitionRequest& request) {
  using Response = proto::AlterPartitionResponse;
  if (find_broker(request.broker_id, request.broker_epoch) == nullptr)
    return {.error_code = wire(ErrorCode::kStaleBrokerEpoch)};
  Response response{.topics = arena_.array<Response::TopicData>(request.topics.size())};
  for (size_t t = 0; const auto& requested : request.topics) {
    auto results = arena_.array<Response::PartitionData>(requested.partitions.size());
    response.topics[t++] = {requested.topic_id, results};
    const TopicState* topic = find_topic(requested.topic_id);
    for (size_t p = 0; const auto& proposal : requested.partitions) {
      int32_t index = proposal.partition_index;
      ErrorCode error = topic == nullptr ? ErrorCode::kUnknownTopicId
                                         : alter(request.broker_id.value, {topic->name, index}, proposal);
      if (error != ErrorCode::kNone) {
        world_.count(Fault::kRejectedIsrChange);
        results[p++] = {index, wire(error)};
        continue;
      }
      const PartitionState& state = partition({topic->name, index});
      results[p++] = {index,
                      0,
                      request.broker_id,
                      state.leader_epoch,
                      wire_ids(state.isr, arena_),
                      state.recovering,
                      state.partition_epoch};
    }
  }
  return response;
}

proto::AssignReplicasToDirsResponse ModelController::handle(const proto::AssignReplicasToDirsRequest& request) {
  using Response = proto::AssignReplicasToDirsResponse;
  if (find_broker(request.broker_id, request.broker_epoch) == nullptr)
    return {.error_code = wire(ErrorCode::kStaleBrokerEpoch)};
  auto assign = [this, id = request.broker_id.value](const TopicState* topic, int32_t index, Uuid directory) {
    if (topic == nullptr) return ErrorCode::kUnknownTopicId;
    const Route route{topic->name, index};
    if (!has(partition(route).replicas, id)) return ErrorCode::kNotLeaderOrFollower;
    // Apache Kafka completes a reassignment with the ISR that the partition had before the request.
    if (partition(route).reassigning()) change(route, partition(route));
    PartitionState next = partition(route);
    if (!has(next.replicas, id)) return ErrorCode::kNone;
    const bool has_led = next.leader == id;
    next.directories[id] = directory;
    if (!is_online(next, id)) std::erase(next.isr, id);
    change(route, std::move(next));
    if (has_led && partition(route).leader != id) on_leader_withdrawn(route, id);
    return ErrorCode::kNone;
  };
  Response response{.directories = arena_.array<Response::DirectoryData>(request.directories.size())};
  for (size_t d = 0; const auto& directory : request.directories) {
    auto topics = arena_.array<Response::TopicData>(directory.topics.size());
    response.directories[d++] = {directory.id, topics};
    for (size_t t = 0; const auto& topic : directory.topics) {
      auto results = arena_.array<Response::PartitionData>(topic.partitions.size());
      topics[t++] = {topic.topic_id, results};
      for (size_t p = 0; const auto& [index] : topic.partitions) {
        results[p++] = {index, wire(assign(find_topic(topic.topic_id), index, directory.id))};
      }
    }
  }
  return response;
}

void ModelController::elect(const Route& route, const Election& election) { change(route, partition(route), election); }

void ModelController::reassign(const Route& route, const BrokerIds& target) {
  PartitionState next = partition(route);
  CHECK(!next.reassigning());
  world_.count(Fault::kReassignment);
  next.adding = without(target, next.replicas);
  next.removing = without(next.replicas, target);
  next.replicas = united(target, next.removing);
  change(route, std::move(next));
}

void ModelController::reorder(const Route& route, const BrokerIds& replicas) {
  PartitionState next = partition(route);
  CHECK(std::ranges::is_permutation(next.replicas, replicas));
  next.replicas = replicas;
  change(route, std::move(next));
}

// As in Apache Kafka, a cancellation that would need an unclean election is refused.
void ModelController::cancel_reassignment(const Route& route) {
  PartitionState next = partition(route);
  next.isr = without(next.isr, next.adding);
  if (!next.reassigning() || next.isr.empty()) return;
  world_.count(Fault::kCancelledReassignment);
  next.replicas = without(next.replicas, std::exchange(next.adding, {}));
  next.removing.clear();
  change(route, std::move(next));
}

// ---------------------------------------------------------------- topics

const TopicState* ModelController::find_topic(Uuid id) const {
  auto found = std::ranges::find_if(image_.topics, [&](const auto& entry) { return entry.second.id == id; });
  return found == image_.topics.end() ? nullptr : &found->second;
}

void ModelController::create_topic(const std::string& name, const std::vector<BrokerIds>& assignment, Configs configs) {
  uint64_t high_bits = world_.random();
  TopicState topic{name, Uuid::from_random(high_bits, world_.random()), std::move(configs)};
  for (const BrokerIds& replicas : assignment) {
    PartitionState state{.replicas = replicas, .isr = replicas};
    std::erase_if(state.isr, [this](int32_t id) { return !is_active(id); });
    state.leader = state.isr.at(0);
    assign_default_directories(state);
    report_.note(fmt::format("{}-{} is created: {}", name, topic.partitions.size(), state.to_string()));
    topic.partitions.push_back(std::move(state));
  }
  add_topic_records(records_, topic);
  image_.topics[name] = std::move(topic);
}

// Brokers send this request only for their internal topics, which get a replica on every broker.
proto::CreateTopicsResponse ModelController::handle(const proto::CreateTopicsRequest& request) {
  auto create = [this](const proto::CreateTopicsRequest::CreatableTopic& topic) {
    if (image_.topics.contains(std::string(topic.name))) return ErrorCode::kTopicAlreadyExists;
    BrokerIds replicas;
    for (const auto& [id, broker] : image_.brokers) {
      if (broker.active()) replicas.push_back(id);
    }
    if (topic.replication_factor != std::ssize(replicas)) return ErrorCode::kInvalidReplicationFactor;
    std::vector<BrokerIds> assignment;
    while (std::ssize(assignment) < topic.num_partitions) {
      assignment.push_back(replicas);
      std::ranges::rotate(replicas, replicas.begin() + 1);
    }
    Configs configs;
    for (const auto& config : topic.configs) configs.emplace(config.name, config.value.value_or(""));
    create_topic(std::string(topic.name), assignment, std::move(configs));
    return ErrorCode::kNone;
  };
  auto results = arena_.array<proto::CreateTopicsResponse::CreatableTopicResult>(request.topics.size());
  for (size_t i = 0; const auto& topic : request.topics)
    results[i++] = {.name = topic.name, .error_code = wire(create(topic))};
  return {.topics = results};
}

void ModelController::delete_topic(const std::string& name) {
  report_.note(name + " is deleted");
  records_.add(proto::RemoveTopicRecord{image_.topics.at(name).id});
  image_.topics.erase(name);
}

void ModelController::configure(ConfigOwner owner, const std::string& name, const Configs& configs) {
  auto& others = owner == ConfigOwner::kGroup ? image_.group_configs : image_.broker_configs;
  Configs& stored = owner == ConfigOwner::kTopic ? image_.topics.at(name).configs : others[name];
  for (const auto& [key, value] : configs) stored[key] = value;
  add_config_records(records_, owner, name, configs);
}

}  // namespace pelton::sim
