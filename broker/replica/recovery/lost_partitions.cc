#include "broker/replica/recovery/lost_partitions.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "broker/core/config/keys.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "proto/messages/describe_configs.h"

namespace pelton::broker {
namespace {

constexpr std::string_view kAllowUncleanKey = "unclean.leader.election.enable";
constexpr uint64_t kLostCheckNs = 1'000'000'000;
constexpr uint64_t kDefaultRequestIntervalNs = 5'000'000'000;
constexpr int32_t kDefaultRequestTimeoutMs = 5'000;
constexpr int8_t kSetOnTopic = 1;
constexpr size_t kLostCheckCost = 4;

// Returns nothing if the controller's own configuration decides.
std::optional<bool> unclean_setting(const CatalogSnapshot& catalog, const Partition& partition) {
  const ConfigTexts* own = &catalog.find(partition.topic_id())->config;
  for (const ConfigTexts* texts : {own, catalog.find_config(ConfigResourceType::kBroker, "")}) {
    if (texts == nullptr || !texts->contains(kAllowUncleanKey)) continue;
    const auto value = parse_value(find_broker_key(kAllowUncleanKey)->rule, texts->find(kAllowUncleanKey)->second);
    return value && value->flag;
  }
  return std::nullopt;
}

// The controller elects this broker as soon as its directory is online, and others only every 5 minutes.
int32_t first_candidate(const PartitionInfo& info) {
  if (!info.isr.empty()) return info.isr.front();
  if (info.extra) {
    for (const auto* ids : {&info.extra->eligible_leader_replicas, &info.extra->last_known_elr}) {
      const auto found = std::ranges::find_first_of(*ids, info.replicas);
      if (found != ids->end()) return *found;
    }
  }
  return info.replicas.empty() ? -1 : info.replicas.front();
}

}  // namespace

bool LostPartitions::may_be_lost(Partition& partition) const {
  if (partition.leader_id() >= 0) return false;
  const PartitionInfo* info = metadata_of(here_, partition);
  return info != nullptr && first_candidate(*info) == here_.config.node_id &&
         report_copy(here_, partition).has_nothing();
}

void LostPartitions::watch(Partition& partition) {
  if (!may_be_lost(partition)) return;
  watched_.try_emplace({partition.topic_id(), partition.id().partition});
  if (!timer_.active() && !sweep_.in_progress()) here_.start_timer(timer_, 0);
}

void LostPartitions::check() {
  if (here_.stopping) return;
  rest_.cancel();
  WorkBudget& budget = here_.shard.loop().budget();
  WorkStep step(budget);
  const bool finished = sweep_.step(watched_, step, kLostCheckCost, [this](auto& entry) {
    Partition* partition = here_.partitions->find_current(entry.first.topic_id, entry.first.index);
    if (partition == nullptr || !may_be_lost(*partition)) return true;
    advance(*partition, entry.second);
    return false;
  });
  if (!finished) return budget.defer(rest_);
  if (!watched_.empty()) return here_.start_timer(timer_, kLostCheckNs);
  controller_.reset();
  allowed_by_default_ = false;
}

void LostPartitions::advance(Partition& partition, Watched& watched) {
  const PartitionInfo& info = *metadata_of(here_, partition);
  const std::optional<bool> setting = unclean_setting(*here_.catalog, partition);
  const bool all_active = std::ranges::all_of(info.replicas, [&](int32_t id) { return is_active_broker(here_, id); });
  if (all_active && !setting) request_default(partition.id().topic);
  if (!all_active || !setting.value_or(allowed_by_default_)) return watched.survey.reset();
  if (std::exchange(watched.partition_epoch, info.partition_epoch) == info.partition_epoch && watched.survey) {
    if (watched.survey->in_flight()) return;
    const auto is_empty = [](const auto& entry) { return entry.second.has_nothing(); };
    if (std::ranges::count_if(watched.survey->reports(), is_empty) + 1 == std::ssize(info.replicas)) {
      acceptor_.accept(partition, report_copy(here_, partition).state);
    }
  }
  // An operator may be restoring a copy, so each decision uses new reports.
  watched.survey = std::make_unique<CopySurvey>();
  watched.survey->advance(here_, queries_, partition, info);
}

// The controller describes a topic with the defaults of its own file, which the metadata does not show.
void LostPartitions::request_default(const std::string& topic) {
  using Body = proto::DescribeConfigsRequest;
  using Response = proto::DescribeConfigsResponse;
  if (!controller_) controller_ = std::make_unique<Peer>(peers_, Peer::kActiveController, kDefaultRequestTimeoutMs);
  const uint64_t now_ns = here_.shard.loop().now_ns();
  if (controller_->pending() > 0 || now_ns < next_request_ns_) return;
  next_request_ns_ = now_ns + kDefaultRequestIntervalNs;
  auto build = [name = topic](Body& request, proto::Arena& arena, int16_t /*version*/) {
    const auto keys = arena.array<std::string_view>(1);
    keys[0] = kAllowUncleanKey;
    request.resources = arena.array<Body::DescribeConfigsResource>(1);
    request.resources[0] = {static_cast<int8_t>(ConfigResourceType::kTopic), name, keys};
  };
  controller_->call<Body, Response>(std::move(build), [this](const PeerResult<Response>& result) {
    allowed_by_default_ = false;
    for (const auto& resource : result.message.results) {
      for (const auto& config : resource.configs) {
        if (resource.error_code != 0 || config.name != kAllowUncleanKey) continue;
        allowed_by_default_ = config.config_source != kSetOnTopic && config.value == "true";
      }
    }
  });
}

}  // namespace pelton::broker
