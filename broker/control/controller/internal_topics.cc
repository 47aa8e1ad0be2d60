#include "broker/control/controller/internal_topics.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/control/controller/topic_changes.h"
#include "broker/control/controller/writer.h"
#include "broker/control/forward/forward_request.h"
#include "broker/core/shard/broker_shard.h"

namespace pelton::broker {
namespace {

struct Ensure {
  std::string_view name;
  ShardId back;
  Request::Continue next;
  void* state;  // the caller's
};

void go_back(Request& request) {
  auto* ensure = static_cast<Ensure*>(request.state);
  request.state = ensure->state;
  request.hop(ensure->back, ensure->next);
}

class CreateInternalTopic final : public CatalogChange {
 public:
  CreateInternalTopic(BrokerShard& here, Request& request) : here_(here), request_(request) {}

  void plan(const CatalogReplay& state, MetadataRecords& records) override {
    std::string_view name = static_cast<Ensure*>(request_.state)->name;
    if (state.find(name) != nullptr) return;
    TopicOutcome outcome =
        plan_create_topic(state, here_.config, replica_home(here_), internal_topic(name, here_.config),
                          random_uuid(here_.shard.io()), records);
    if (outcome.error != proto::ErrorCode::kNone) {
      here_.notices.internal_topic.tell("cannot create {}: {}", name, outcome.message);
    }
  }
  void done(proto::ErrorCode) override { go_back(request_); }
  const Request* origin() const override { return &request_; }

 private:
  BrokerShard& here_;
  Request& request_;
};

void create_on_catalog_shard(BrokerShard& here, Request& request) {
  auto change = std::make_unique<CreateInternalTopic>(here, request);
  if (auto left = here.catalog_writer->submit(std::move(change))) go_back(request);
}

}  // namespace

NewTopic internal_topic(std::string_view name, const BrokerConfig& config) {
  NewTopic topic;
  topic.name = name;
  topic.configs = {{"cleanup.policy", "compact"}, {"compression.type", "producer"}};
  auto set_segment_bytes = [&](int32_t bytes) {
    constexpr int32_t kLeastSegment = 1 << 20;  // what segment.bytes may be
    topic.configs.emplace_back(bytes < kLeastSegment ? "internal.segment.bytes" : "segment.bytes",
                               std::to_string(bytes));
  };
  const ClusterConfig& cluster = config.cluster;
  if (cluster.enabled) {
    topic.replication_factor = static_cast<int16_t>(name == kOffsetsTopic ? cluster.offsets_replication_factor
                                                                          : cluster.transaction_replication_factor);
  }
  if (name == kOffsetsTopic) {
    topic.partitions = config.offsets_topic_num_partitions;
    set_segment_bytes(config.offsets_topic_segment_bytes);
  } else if (name == kTransactionsTopic) {
    topic.partitions = config.transactions.log_partitions;
    topic.configs = {{"cleanup.policy", "compact"},
                     {"compression.type", "uncompressed"},
                     {"min.insync.replicas", std::to_string(cluster.enabled ? cluster.transaction_min_isr : 1)},
                     {"unclean.leader.election.enable", "false"}};
    set_segment_bytes(config.transactions.log_segment_bytes);
  }
  return topic;
}

void create_in_cluster(BrokerShard& here, const std::set<std::string_view>& names, const Request* origin) {
  using proto::CreateTopicsRequest;
  const BrokerConfig& config = here.config;
  proto::Arena arena(proto::Arena::limit_for(0));
  std::vector<CreateTopicsRequest::CreatableTopic> topics;
  for (std::string_view name : names) {
    NewTopic topic;
    if (name == kOffsetsTopic || name == kTransactionsTopic) {
      topic = internal_topic(name, config);
    } else {
      // As in Apache Kafka, the controller's defaults apply unless the broker sets these keys.
      if (config.layers.from_files.contains("num.partitions")) topic.partitions = config.num_partitions;
      topic.replication_factor = static_cast<int16_t>(std::min(config.cluster.default_replication_factor, INT16_MAX));
    }
    auto configs = arena.array<CreateTopicsRequest::CreatableTopicConfig>(topic.configs.size());
    for (size_t i = 0; i < configs.size(); ++i) {
      const auto& [key, value] = topic.configs[i];
      configs[i] = {arena.copy(std::string_view(key)), arena.copy(std::string_view(*value))};
    }
    topics.push_back({.name = name,
                      .num_partitions = topic.partitions,
                      .replication_factor = topic.replication_factor,
                      .configs = configs});
  }
  std::optional<ForwardedClient> client;
  if (origin != nullptr) client = client_of(*origin);
  here.forwarder->create_topics(std::move(topics), std::move(client));
}

void ensure_internal_topic(BrokerShard& here, Request& request, std::string_view name,
                           Request::Continue next) {
  if (here.catalog->find(name) != nullptr) return next(here, request);
  if (here.forwarder != nullptr) {
    create_in_cluster(here, {name}, nullptr);
    return next(here, request);
  }
  Ensure* ensure = request.arena().make<Ensure>();
  *ensure = {name, here.shard.id(), next, request.state};
  request.state = ensure;
  request.hop(kCatalogShard, create_on_catalog_shard);
}

}  // namespace pelton::broker
