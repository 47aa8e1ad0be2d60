#include "broker/monitoring/metrics/shard_sample.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "broker/api/problems/remote_problems.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/coordinator/share_state/share_state_shard.h"
#include "broker/coordinator/transaction/transaction_shard.h"
#include "broker/core/config/resources.h"
#include "broker/core/metadata/snapshot.h"
#include "broker/data/fetch/fetch_session.h"
#include "broker/data/share/share_shard.h"
#include "broker/network/net/connection_set.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/remote/remote_tier.h"
#include "broker/replica/tiering/tiering_shard.h"
#include "broker/replica/verifier/log_verifier.h"
#include "broker/security/quota/quota_shard.h"
#include "storage/log/core/log_findings.h"
#include "storage/producer/producer_budget.h"

namespace pelton::broker {
namespace {

constexpr size_t kPartitionSampleCost = 2;
constexpr size_t kSegmentsPerUnit = 4;

}  // namespace

ShardSampler::ShardSampler(const SampleLimits& limits, std::shared_ptr<const CatalogSnapshot> catalog)
    : limits_(limits), topic_(catalog->topics().begin()) {
  sample_.catalog = std::move(catalog);
}

void ShardSampler::begin(BrokerShard& here) {
  const LoopCounters& loop = here.shard.loop().counters();
  sample_.shard = here.shard.id();
  sample_.counters = here.counters;
  sample_.storage = storage::counters(here.storage);
  sample_.messages_sent = here.shard.messages_sent();
  sample_.turns = loop.turns;
  sample_.stalled_turns = loop.stalled_turns + here.shard.loop().monitor().late_starts();
  sample_.longest_turn_ns = loop.longest_turn_ns;
  sample_.busy_poll_ns = loop.busy_poll_ns;
  sample_.open_connections = here.services->connections.open_connections();
  sample_.requests_in_flight = here.requests_in_flight;
  sample_.unsent_bytes = here.unsent_bytes;
  sample_.request_memory_used = here.services->connections.memory().used_bytes();
  sample_.request_memory_limit = here.services->connections.memory().limit_bytes();
  if (sample_.shard == kCatalogShard) {
    sample_.listeners = here.services->catalog_shard->connection_limits.listener_counts();
    sample_.connections_most = here.services->catalog_shard->connection_limits.most();
    sample_.connections_waited = here.services->catalog_shard->connection_limits.waited();
  }
  sample_.tls_connections = here.services->connections.tls_connections();
  if (sample_.shard == kCatalogShard) sample_.tls_listeners = here.services->catalog_shard->tls_watch.facts();
  sample_.buffer_bytes_used = here.services->connections.buffer_bytes();
  sample_.buffer_bytes_limit = here.services->connections.buffer_limit_bytes();
  const MemoryGauge& group_memory = here.services->groups.memory();
  sample_.group_memory_used = group_memory.used();
  sample_.group_memory_limit = group_memory.limit();
  sample_.group_requests_turned_away = group_memory.turned_away();
  const MemoryGauge& memory = here.services->transactions.memory();
  sample_.transactions = here.services->transactions.counters();
  sample_.transaction_memory_used = memory.used();
  sample_.transaction_memory_limit = memory.limit();
  sample_.transaction_requests_rejected = memory.turned_away();
  sample_.shares = here.services->shares.counters();
  const MemoryGauge& share_memory = here.services->share_states.memory();
  sample_.share_state_memory_used = share_memory.used();
  sample_.share_state_memory_limit = share_memory.limit();
  sample_.share_state_requests_rejected = share_memory.turned_away();
  // The prefix is omitted below the warning level, so that a healthy broker keeps the same series.
  const auto fill_of = [](std::string_view budget, const MemoryGauge& gauge) {
    const double fill = gauge.fill();
    return MemoryFillSample{budget, fill, fill < MemoryGauge::kWarningFill ? "" : gauge.largest_prefix().text};
  };
  sample_.memory_fills = {fill_of("groups", group_memory), fill_of("transactions", memory),
                          fill_of("share_state", share_memory)};
  if (sample_.shard == kCatalogShard) take_process(here);
  sample_.delayed_fetches = here.delayed_fetches;
  sample_.delayed_produces = here.delayed_produces;
  sample_.fetch_watches = here.fetch_watches;
  sample_.produce_watches = here.produce_watches;
  sample_.fetch_sessions = here.services->sessions.size();
  sample_.fetch_session_partitions = here.services->sessions.partitions();
  sample_.fetch_session_bytes = here.services->sessions.bytes();
  sample_.fetch_session_evictions = here.services->sessions.evictions();
  sample_.partition_count = here.partitions->size();
  sample_.offline_partitions = here.partitions->uncreated();
  sample_.traffic = here.partitions->total_traffic();
  sample_.requests = here.request_metrics.sample();
  sample_.errors = here.request_metrics.errors();
  sample_.throttled = here.services->quotas.throttled();
  sample_.membership = MembershipSample::of(here);
  sample_.isr = here.services->isr.counters();
  sample_.follower_counters = here.services->followers.counters();
  sample_.pipeline_depths = here.services->followers.pipeline_depths();
  if (here.services->remote != nullptr) {
    sample_.remote = here.services->remote->health.report();
    sample_.remote_losses = count_remote_losses(here);
  }
  partitions_.start(here);
}

void ShardSampler::take_process(BrokerShard& here) {
  ProcessSample& process = sample_.process.emplace();
  process.configs = here.catalog->config_totals();
  const storage::ProducerBudget& producers = *here.storage.producer_budget;
  process.producer_memory_used = producers.used() * storage::ProducerBudget::kBytesPerProducer;
  process.producer_memory_limit = producers.limit() * storage::ProducerBudget::kBytesPerProducer;
  for (const auto& place : here.log_dirs.places()) process.offline_log_directories += place.online() ? 0 : 1;
  process.verifier = here.services->catalog_shard->verifier.status();
  for (const auto& place : here.log_dirs.places()) {
    if (!place.directory || place.directory->scheduler->directory() != place.directory->path()) continue;
    const storage::DiskScheduler& disk = *place.directory->scheduler;
    DiskWorkSample& sample = process.disks.emplace_back(disk.directory(), disk.pacing(here.shard.loop().now_ns()));
    for (size_t kind = 0; kind < sample.work.size(); ++kind) {
      sample.work[kind] = disk.totals(static_cast<storage::DiskWork>(kind));
    }
  }
  const HostLimits& host = host_limits();
  process.memory_limit = memory_budgets(here.config, here.shard.count(), host).memory;
  process.cpu_limit = std::min<double>(host.cores, host.cpu_quota.value_or(host.cores));
  if (here.helpers == nullptr) return;
  process.helpers = here.helpers->usage();
  process.helper_bytes_limit = here.helpers->byte_limit();
}

bool ShardSampler::take_some(BrokerShard& here) {
  WorkStep step(here.shard.loop().budget());
  return take_topics(here, step) && take_transactions(here, step) && take_partitions(here, step) &&
         take_share_partitions(here, step);
}

bool ShardSampler::take_groups(BrokerShard& here) {
  WorkStep step(here.shard.loop().budget());
  return groups_.take_some(here, step);
}

bool ShardSampler::take_topics(BrokerShard& here, WorkStep& step) {
  for (const size_t count = std::min(limits_.topics, sample_.catalog->topics().size()); sample_.topics.size() < count;
       ++topic_) {
    if (step.must_yield()) return false;
    Uuid id = topic_->second->id;
    std::optional<TopicTraffic>& traffic = sample_.topics.emplace_back();
    if (here.catalog->find(id) != nullptr) traffic = here.partitions->traffic(id);
  }
  return true;
}

bool ShardSampler::take_transactions(BrokerShard& here, WorkStep& step) {
  if (sample_.transactions.open == 0) return true;
  const int64_t now_ms = here.shard.loop().wall_ms();
  auto visit = [&](std::string_view, const transaction::TransactionMetadata& each) {
    if (step.must_yield()) return false;
    if (each.open() && each.start_ms >= 0)
      sample_.oldest_transaction_ms = std::max(sample_.oldest_transaction_ms, now_ms - each.start_ms);
    return true;
  };
  for (; transaction_coordinator_ >= 0; ++transaction_coordinator_) {
    auto found = here.services->transactions.list_from(transaction_coordinator_);
    if (found.index != std::exchange(transaction_coordinator_, found.index)) next_transactional_id_.clear();
    if (found.index < 0) break;
    std::optional<std::string> next;
    if (found.coordinator != nullptr) next = found.coordinator->visit_from(next_transactional_id_, visit);
    next_transactional_id_ = next.value_or("");
    if (next) return false;
  }
  return true;
}

bool ShardSampler::take_partitions(BrokerShard& here, WorkStep& step) {
  partitions_.step(here, step, kPartitionSampleCost, [&](Partition& each) { take_partition(here, each, step); });
  return partitions_.finished();
}

void ShardSampler::take_partition(const BrokerShard& here, Partition& partition, WorkStep& step) {
  sample_.led.add(partition, here.shard.loop().now_ns());
  here.services->followers.add_status(partition, sample_.followed);
  const storage::Log& log = partition.log();
  if (log.unopened()) {
    ++sample_.unopened_partitions;
    return;
  }
  if (sample_.impaired.add(partition) || log.failed()) ++sample_.offline_partitions;
  sample_.damaged_partitions += log.findings().damage().empty() ? 0 : 1;
  for (const auto& range : log.findings().damage())
    sample_.damaged_offsets += static_cast<uint64_t>(range.end - range.begin);
  const TieringShard* tiering = here.services->tiering;
  if (tiering != nullptr && tiering->is_loading(partition)) ++sample_.tiered_loading;
  if (sample_.partitions.size() == limits_.partitions) {
    ++sample_.left_out;
    return;
  }
  if (auto status = tiering != nullptr ? tiering->status(partition) : std::nullopt)
    sample_.tiered.emplace_back(sample_.partitions.size(), std::move(*status));
  sample_.partitions.push_back({.topic = partition.id().topic,
                                .index = partition.id().partition,
                                .log_start = log.log_start_offset(),
                                .log_end = log.written_end().offset,
                                .high_watermark = partition.high_watermark().offset,
                                .last_stable = partition.last_stable().offset,
                                .listed_end = std::max(partition.listed_end(), log.log_start_offset()),
                                .records_end = std::min(log.records_end(), partition.high_watermark().offset),
                                .bytes = log.size_bytes(),
                                .leads = partition.is_leader(),
                                .current = has_current_offsets(here, partition),
                                .topic_id = partition.topic_id(),
                                .monotonic_ms = static_cast<int64_t>(here.shard.loop().now_ns() / 1'000'000),
                                .wall_ms = here.shard.loop().wall_ms(),
                                .outline = {}});
  PartitionSample& added = sample_.partitions.back();
  if (added.current) added.outline = LogOutline::of(here, partition);
  step.add_cost(added.outline.appended / kSegmentsPerUnit);
}

bool ShardSampler::take_share_partitions(BrokerShard& here, WorkStep& step) {
  for (;; ++share_coordinator_, next_share_key_ = {}) {
    const auto listed = here.services->share_states.list_from(share_coordinator_);
    if (listed.index < 0) return true;
    if (listed.index != std::exchange(share_coordinator_, listed.index)) next_share_key_ = {};
    if (listed.coordinator == nullptr) continue;
    const auto& states = listed.coordinator->table().states();
    for (const auto& [key, state] : std::ranges::subrange(states.lower_bound(next_share_key_), states.end())) {
      if (step.must_yield()) {
        next_share_key_ = key;
        return false;
      }
      take_share_partition(key, {state.start_offset, state.delivery_complete_count});
    }
  }
}

void ShardSampler::take_share_partition(const share::ShareKey& key, share::ShareProgress progress) {
  // The state of a deleted topic stays until its coordinator has cleaned up.
  const TopicInfo* topic = sample_.catalog->find(key.topic_id);
  if (topic == nullptr || !progress.known()) return;
  if (sample_.share_partitions.size() == limits_.offsets || key.group_id.size() > limits_.group_name_bytes) {
    ++sample_.left_out;
    return;
  }
  limits_.group_name_bytes -= key.group_id.size();
  sample_.share_partitions.push_back({key.group_id, topic->name, key.partition, progress});
}

}  // namespace pelton::broker
