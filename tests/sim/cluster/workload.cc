#include "tests/sim/cluster/workload.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition.h"
#include "tests/sim/client/committed_reader.h"
#include "tests/sim/client/committer.h"
#include "tests/sim/client/consumer.h"
#include "tests/sim/client/member.h"
#include "tests/sim/client/producer.h"
#include "tests/sim/client/records.h"
#include "tests/sim/client/transactional_producer.h"
#include "tests/sim/client/verifier.h"

namespace pelton::sim {

using proto::ErrorCode;

namespace {

// The model's topics start with the synced ones, followed by one page-cache topic.
constexpr size_t kSyncedTopics = 2;
constexpr size_t kPlainTopics = 3;

std::vector<TopicSpec> modeled_topics() {
  return {{.name = "synced-a"},
          {.name = "synced-b"},
          {.name = "page-cache", .synced = false},
          {.name = "transactional", .partitions = 2, .transactional = true}};
}

class ControllerAdmin final : public TopicAdmin {
 public:
  explicit ControllerAdmin(Cluster& cluster) : cluster_(cluster), controller_(cluster.controller) {}

  TransactionRequest create(const std::string& name, const Configs& configs) override {
    BrokerIds replicas(kBrokerIds.begin(), kBrokerIds.end());
    std::swap(replicas[0], replicas[cluster_.world.below(replicas.size())]);
    return when_available([=, this] { controller_.create_topic(name, {replicas}, configs); });
  }
  TransactionRequest configure(const std::string& name, const Configs& configs) override {
    return when_available([=, this] {
      cluster_.report.note(fmt::format("{} gets {}", name, configs));
      controller_.configure(ConfigOwner::kTopic, name, configs);
    });
  }
  TransactionRequest remove(const std::string& name) override {
    return when_available([=, this] { controller_.delete_topic(name); });
  }

 private:
  TransactionRequest when_available(const std::function<void()>& change) {
    return [=, this](Link&, const TransactionHandler& handler) {
      const auto active = std::ranges::count_if(kBrokerIds, [this](int32_t id) { return controller_.is_active(id); });
      if (!cluster_.quorum.available() || active < 2) return handler({.error = ErrorCode::kNotController});
      change();
      controller_.flush();
      handler({});
    };
  }

  Cluster& cluster_;
  ModelController& controller_;
};

}  // namespace

BrokerIds draw_replicas(World& world) {
  BrokerIds ids(kBrokerIds.begin(), kBrokerIds.end());
  for (size_t i = 1; i < ids.size(); ++i) std::swap(ids[i], ids[world.below(i + 1)]);
  if (world.chance(0.3)) ids.pop_back();
  return ids;
}

Workload::Workload(Cluster& cluster)
    : cluster_(cluster),
      world_(cluster.world),
      model_(
          world_, modeled_topics(),
          [this](const std::string& what) { cluster_.report.fail(what, model_.broken() ? kPromiseBroken : kFailed); }),
      context_{.world = world_,
               .network = cluster.network,
               .model = model_,
               .trouble = *this,
               .port = 0,
               .routes = &routes_,
               .bucket = cluster.tiered ? &cluster.bucket : nullptr} {
  model_.groups().writes_may_fail();
  cluster_.controller.on_unclean_election = [this](const Route& route) { on_unclean_election(route); };
  for (const TopicSpec& topic : model_.topics()) {
    create_topic(topic.name, topic.partitions, topic.synced);
    context_.topic_ids.push_back(cluster_.controller.image().topics.at(topic.name).id);
  }
  create_topic("compacted", 1, true,
               {{"cleanup.policy", "compact"}, {"delete.retention.ms", "2500"}, {"internal.segment.bytes", "1024"}});
  recreate_scratch_topic();
  caller_.create_internal_topics();
  add_clients();
  if (cluster.tiered) tiered_.emplace(context_, cluster.processes(), std::make_unique<ControllerAdmin>(cluster));
  for (const Route& route : cluster_.partitions()) {
    const PartitionState& state = cluster_.controller.partition(route);
    learn(route, state.leader_epoch, state.leader);
  }
  tick();
}

void Workload::create_topic(const std::string& name, int32_t partitions, bool synced, Configs configs) {
  // Only the topics of the model get large batches.
  configs.try_emplace("internal.segment.bytes", std::to_string((configs.empty() ? 32'768 : 4'096) << world_.below(2)));
  if (cluster_.tiered && !configs.contains("cleanup.policy")) configs.merge(draw_tiered_configs(world_));
  if (!synced) configs["flush.messages"] = std::to_string(INT64_MAX);
  std::vector<BrokerIds> assignment(static_cast<size_t>(partitions));
  for (BrokerIds& replicas : assignment) replicas = draw_replicas(world_);
  cluster_.controller.create_topic(name, assignment, std::move(configs));
}

void Workload::recreate_scratch_topic() {
  ModelController& controller = cluster_.controller;
  if (std::ranges::count_if(kBrokerIds, [&](int32_t id) { return controller.is_active(id); }) < 2) return;
  if (controller.image().topics.contains("scratch")) controller.delete_topic("scratch");
  create_topic("scratch", 1, world_.chance(0.5), {{"retention.bytes", "8192"}, {"file.delete.delay.ms", "500"}});
}

template <class Kind, class... Args>
Kind& Workload::add(const Route& route, Args&&... args) {
  Client& client = *clients_.emplace_back(std::make_unique<Kind>(context_, std::forward<Args>(args)...));
  client.set_route(route);
  client.start();
  return static_cast<Kind&>(client);
}

void Workload::add_clients() {
  for (size_t topic = 0; topic < kPlainTopics; ++topic) {
    const std::string& name = model_.topics()[topic].name;
    add<Producer>({name}, "lazy-producer-" + name, topic);
    eager_clients_.push_back(&add<Producer>({name}, "producer-" + name, topic));
    eager_clients_.push_back(&add<Consumer>({name}, "consumer-" + name, topic));
  }
  add<Committer>(group_route("group-a"), "group-a", size_t{0});
  eager_clients_.push_back(&add<Committer>(group_route("group-b"), "group-b", size_t{0}));
  for (const char* name : {"member-a", "member-b"}) {
    if (!cluster_.tiered) eager_clients_.push_back(&add<Member>(group_route("members"), name, "members", false));
  }
  auto& delayed = add<DelayedRequests>({});
  for (const char* name : {"transactional-a", "transactional-b"}) {
    eager_clients_.push_back(&add<TransactionalProducer>(transaction_route(name), name, delayed, true));
  }
  eager_clients_.push_back(&add<CommittedReader>({}, false));
}

void Workload::add_share_groups(ShareFault fault) {
  const ShareTopicSpec transactional{.name = "transactional"};
  ShareWorkload::Topics topics{.uncommitted = {{.name = "synced-a"},
                                               {.name = "compacted", .shrinks = true},
                                               {.name = "scratch", .synced = false, .shrinks = true},
                                               transactional},
                               .committed = {transactional, {.name = "page-cache", .synced = false}}};
  for (auto* subscription : {&topics.uncommitted, &topics.committed}) {
    for (ShareTopicSpec& topic : *subscription) topic.replicated = true;
  }
  shares_.emplace(context_, topics, std::bind_front(&Workload::leader_term, this), fault);
  for (const auto& [group, configs] : shares_->group_configs()) {
    cluster_.controller.configure(ConfigOwner::kGroup, group, configs);
  }
  create_topic(kDeadLetterTopic, kDeadLetterPartitions, true, {{"errors.deadletterqueue.group.enable", "true"}});
  cluster_.await_healthy();
  shares_->start();
}

uint64_t Workload::leader_term(uint16_t port, const SharePartition& partition) {
  const Route route{partition.topic->name, partition.index};
  const int32_t id = port - broker_port(0);
  if (cluster_.controller.image().topics.at(route.topic).id != partition.topic_id) return 0;
  const int32_t epoch = cluster_.controller.partition(route).leader_epoch;
  const broker::Partition* replica = cluster_.replica(id, route);
  if (replica == nullptr || !replica->is_leader() || replica->leader_epoch() != epoch) return 0;
  return static_cast<uint64_t>(epoch) * 1'000 + cluster_.machine(id).process.starts();
}

bool Workload::tolerates_damage(const std::string& topic) const {
  if (topic == "synced-b" || topic == "__consumer_offsets" || topic == "__transaction_state") return true;
  return !shares_ && (topic == "synced-a" || topic == "transactional" || topic == "compacted");
}

bool Workload::explains(ErrorCode error) const {
  switch (error) {
    case ErrorCode::kNotLeaderOrFollower:
    case ErrorCode::kNotEnoughReplicas:
    case ErrorCode::kNotEnoughReplicasAfterAppend:
    case ErrorCode::kOffsetNotAvailable:
      return true;
    default:
      return error == ErrorCode::kKafkaStorageError && disks_failed;
  }
}

bool Workload::uses_deposed_coordinator(uint16_t port, std::string_view transactional_id) const {
  const Route route = transaction_route(transactional_id);
  BrokerProcess& process = cluster_.machine(port - broker_port(0)).process;
  for (ShardId shard = 0; process.ready() && shard < process.shard_count(); ++shard) {
    const auto* known = process.shard(shard).catalog->find_partition(route.topic, route.partition);
    if (known == nullptr || known->leader < 0) continue;
    const broker::Partition* coordinator = cluster_.replica(known->leader, route);
    if (coordinator != nullptr && coordinator->is_leader() &&
        coordinator->leader_epoch() < cluster_.controller.partition(route).leader_epoch) {
      return true;
    }
  }
  return false;
}

void Workload::tick() {
  // A tiered run ends with a long, idle wait for late writes.
  const uint64_t slowdown = tiered_ && !context_.producing ? 8 : 1;
  world_.after(world_.between(20 * kMilli, 100 * kMilli) * slowdown, [this] { tick(); });
  commits_.check();
  if (world_.chance(0.4)) refresh_routes();
  if (!context_.producing) return;
  if (world_.chance(0.5)) check_latest(world_.below(kPlainTopics));
  if (world_.chance(0.3)) read_from_any_replica(world_.below(kSyncedTopics));
  if (world_.chance(0.7)) write_unmodeled();
}

void Workload::refresh_routes() {
  caller_.send(cluster_.any_broker(), metadata_request([this](const proto::MetadataResponse& response) {
                 for (const auto& topic : response.topics) {
                   for (const auto& partition : topic.partitions) {
                     learn({std::string(*topic.name), partition.partition_index}, partition.leader_epoch,
                           partition.leader_id.value);
                   }
                 }
               }));
}

void Workload::learn(const Route& route, int32_t leader_epoch, int32_t leader) {
  if (leader < 0 || !routes_.learn(route, leader_epoch, broker_port(leader))) return;
  for (Client* client : eager_clients_) client->leave_former_leader();
}

int32_t Workload::known_leader(const Route& route) const { return routes_.port(route) - broker_port(0); }

// The last known leader has every committed record of a synced topic, so only a page-cache topic may lose records.
void Workload::on_unclean_election(const Route& route) {
  if (cluster_.controller.image().topics.at(route.topic).always_synced()) return;
  commits_.allow_loss(route);
  if (route.topic == "scratch") return model_.shares().power_lost();
  model_.crashed(CrashKind::kPowerLoss);
  const PartitionState& state = cluster_.controller.partition(route);
  learn(route, state.leader_epoch, state.leader);
}

void Workload::check_latest(size_t topic) {
  Route route{model_.topics()[topic].name};
  Model::Moment sent = model_.moment(topic, 0);
  // A deposed leader cannot know the records that read_from_any_replica() has seen at its successor.
  if (known_leader(route) == cluster_.controller.partition(route).leader)
    sent.high_watermark = model_.known_end(topic, 0);
  caller_.send(known_leader(route), latest_offset_request(route),
               [this, topic, sent](const TransactionResponse& response) {
                 if (response.error == ErrorCode::kNone)
                   return model_.saw_high_watermark(topic, 0, response.offset, sent);
                 if (response.error != ErrorCode::kNetworkException && !explains(response.error)) {
                   cluster_.report.fail(fmt::format("ListOffsets: unexpected error {}", wire(response.error)));
                 }
               });
}

// Followers and deposed leaders may be behind, but every record that they serve must be committed.
void Workload::read_from_any_replica(size_t topic) {
  int64_t offset = std::max<int64_t>(model_.known_end(topic, 0) - static_cast<int64_t>(world_.latency(3, 60)), 0);
  if (tiered_ && world_.chance(0.5)) offset = static_cast<int64_t>(world_.below(static_cast<uint64_t>(offset)));
  caller_.send(cluster_.any_broker(), read_request({model_.topics()[topic].name}, offset, [this, topic](Bytes bytes) {
                 auto batches = read_batches(intact_prefix(bytes));
                 if (!batches) cluster_.report.fail(batches.error());
                 for (const FetchedBatch& batch : *batches) {
                   for (int64_t at = batch.base_offset; const RecordId& id : batch.records)
                     model_.saw(topic, 0, at++, id, {});
                 }
               }));
}

// Writes with acks=1 to a deposed leader leave tails that it has to truncate later.
void Workload::write_unmodeled() {
  Route route{world_.chance(0.5) ? "scratch" : "compacted"};
  int32_t broker = cluster_.controller.partition(route).leader;
  if (broker < 0 || world_.chance(0.4)) broker = cluster_.any_broker();
  if (route.topic == "scratch" && world_.chance(0.03)) return caller_.send(broker, delete_records_request(route, -1));
  proto::BatchBuilder builder;
  for (uint64_t left = world_.between(1, 4); left > 0; --left) {
    // The keys drift, so that the last record of a key is often a tombstone.
    std::string key = std::to_string(world_.now_ns() / kSecond + world_.below(6));
    const auto value = record_value({.number = world_.random()}, route.topic == "scratch" ? 300 : 150);
    builder.append(world_.wall_ms(), as_bytes(key), world_.chance(0.3) ? std::nullopt : std::optional<Bytes>(value));
  }
  std::vector<uint8_t> batch;
  CHECK(builder.build(batch).has_value());
  caller_.send(broker, append_request(route, batch, 1));
}

// Every topic with a steady producer must commit a record that is written from now on.
void Workload::await_commits() {
  const auto leader_of = [this](const Route& route) {
    const int32_t leader = cluster_.controller.partition(route).leader;
    return leader < 0 ? nullptr : cluster_.replica(leader, route);
  };
  std::map<Route, int64_t> ends;
  for (const char* topic : {"synced-a", "synced-b", "page-cache", "compacted", "scratch"}) {
    const Route route{topic};
    ends[route] = leader_of(route)->log().next_offset();
  }
  for (const auto& end : ends) {
    cluster_.await("a commit in " + end.first.topic, [&] {
      const broker::Partition* leader = leader_of(end.first);
      return leader != nullptr && leader->high_watermark().offset > end.second;
    });
  }
}

std::string Workload::finish() {
  cluster_.await_healthy();
  const auto has_progress = [this, records = model_.records_acked(), offsets = model_.commits_acked(),
                             transactions = model_.transactions_committed()] {
    return model_.records_acked() > records && model_.commits_acked() > offsets &&
           model_.transactions_committed() > transactions;
  };
  await_commits();
  cluster_.await("new records, offsets and transactions", has_progress);
  context_.producing = false;
  for (const auto& client : clients_) cluster_.await(client->name(), [&] { return client->settled(); });
  for (const auto& client : clients_) client->stop();
  if (tiered_) cluster_.await("the readers of the trimmed topics", [this] { return tiered_->settled(); });
  // A leader whose clock jumps forward can remove a tombstone at once.
  compare_replicas(cluster_, /*tombstones_lasted=*/!clocks_jumped);
  if (tiered_) tiered_->verify([this](uint64_t duration_ns) { cluster_.run_for(duration_ns); });
  for (const Route& route : cluster_.partitions()) {
    if (route.topic == "scratch") continue;
    cluster_.await("current metadata",
                   [&] { return known_leader(route) == cluster_.controller.partition(route).leader; });
  }
  damage().forget_flips();
  Client& plain = add<Verifier>({});
  Client& committed = add<CommittedReader>({}, true);
  cluster_.await("the final readers", [&] { return plain.settled() && committed.settled(); });
  if (shares_) {
    shares_->verifier().start();
    cluster_.await("the share verifier", [&] { return shares_->verifier().settled(); });
  }
  return fmt::format("{} records acknowledged, {} seen, {} commits, {} assignments, {} transactions{}",
                     model_.records_acked(), model_.records_seen(), model_.commits_acked(), model_.assignments(),
                     model_.transactions_committed(), shares_ ? ", " + shares_->summary() : "");
}

}  // namespace pelton::sim
