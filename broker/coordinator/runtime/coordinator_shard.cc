#include "broker/coordinator/runtime/coordinator_shard.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "broker/coordinator/runtime/coordinator_lookup.h"
#include "broker/coordinator/runtime/partition_log.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/lacking_replicas.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "reactor/base/backoff.h"
#include "reactor/base/duration.h"
#include "reactor/base/log.h"

namespace pelton::broker::coordinator {

using proto::ErrorCode;

namespace {

constexpr size_t kMaxLoadBufferBytes = size_t{1} << 20;
constexpr uint64_t kFirstLoadRetryNs = 1'000'000'000;
constexpr uint64_t kMaxLoadRetryNs = 60'000'000'000;

CoordinatorShard::Found found_unless(CoordinatorPartition* runtime,
                                     ErrorCode (CoordinatorPartition::*error_of)() const) {
  ErrorCode error = runtime == nullptr ? ErrorCode::kNotCoordinator : (runtime->*error_of)();
  if (error != ErrorCode::kNone) return {.error = error};
  return {.machine = &runtime->machine(), .writer = runtime};
}

// A load past missing or damaged batches would bring back old state, so it waits while another replica may have them.
// A refused load counts as a waiting reader, which can make the leader hand over.
bool admit_load(Partition& source) {
  if (!source.is_replicated() || !source.replica()->awaits_repair()) return true;
  source.replica()->condition().gaps().on_reader_refused();
  return false;
}

}  // namespace

CoordinatorShard::Hosted::Hosted(CoordinatorShard& shard, Partition& partition, int32_t leader_epoch)
    : host(shard),
      topic_id(partition.topic_id()),
      log_generation(partition.log_generation()),
      runtime(shard, shard.environment_, shard.factory_, std::make_unique<PartitionLog>(partition, leader_epoch),
              shard.options_.write) {
  log_committed.owner = this;
  log_committed.done = [](void* self, ErrorCode error) { static_cast<Hosted*>(self)->on_log_committed(error); };
}

// A new leader's high watermark may be below records that its predecessor has acknowledged, and the end of its log may
// never be committed. The load therefore begins when the high watermark has reached that end.
void CoordinatorShard::Hosted::load() {
  if (!host.here_.config.cluster.has_other_brokers()) return on_log_committed(ErrorCode::kNone);
  Partition* partition = host.here_.partitions->find(topic_id, runtime.partition_index());
  if (host.stopped_ || log_committed.is_linked() || partition == nullptr || partition->log().failed()) return;
  log_committed.offset = partition->log().next_offset();
  partition->wait_committed(log_committed);
}

void CoordinatorShard::Hosted::on_log_committed(ErrorCode error) {
  if (host.stopped_ || runtime.state() != CoordinatorPartition::State::kNotLoaded) return;
  if (error != ErrorCode::kNone) {
    return host.environment_.timers().start(reload, host.environment_.now_ns() + kFirstLoadRetryNs);
  }
  if (std::ranges::find(host.to_load_, &runtime) == host.to_load_.end()) host.to_load_.push_back(&runtime);
  host.load_more();
}

CoordinatorShard::CoordinatorShard(BrokerShard& here, const Options& options, StateMachineFactory& factory)
    : here_(here),
      options_(options),
      factory_(factory),
      environment_(here),
      prefetches_(here.storage, [this](const storage::LogHome*) { load_more(); }) {
  here.partitions->add_listener(*this);
}

// The waiters of one coordinator may look up another, so all are unloaded before the first is destroyed.
CoordinatorShard::~CoordinatorShard() { stop(); }

void CoordinatorShard::elected(int32_t index, int32_t leader_epoch) {
  if (stopped_) return;
  if (const CoordinatorPartition* current = runtime_of(index)) {
    if (leader_epoch <= current->leader_epoch()) return;
    resigned(index);
  }
  const TopicInfo* topic = here_.catalog->find(options_.topic);
  Partition* partition = topic == nullptr ? nullptr : here_.partitions->find(topic->id, index);
  if (partition == nullptr || !partition->is_leader() || partition->log().offline()) return;
  coordinators_.try_emplace(index, *this, *partition, leader_epoch).first->second.load();
}

void CoordinatorShard::resigned(int32_t index) {
  logged_failures_.erase(index);
  drop(index);
}

void CoordinatorShard::on_replica_removed(Partition& partition) {
  auto found = coordinators_.find(partition.id().partition);
  if (found != coordinators_.end() && found->second.topic_id == partition.topic_id()) resigned(found->first);
}

// A repair or an accepted loss ends the backoff of a load that has failed on those records.
void CoordinatorShard::on_condition_changed(Partition& partition) {
  load_more();
  const auto found = coordinators_.find(partition.id().partition);
  if (found == coordinators_.end() || found->second.topic_id != partition.topic_id()) return;
  if (has_open_repair(partition) || !std::exchange(found->second.failed_on_lack, false)) return;
  retry_delay_ns_ = 0;
  environment_.timers().start(retry_, environment_.now_ns());
}

void CoordinatorShard::drop(int32_t index) {
  auto node = coordinators_.extract(index);
  if (node.empty()) return;
  CoordinatorPartition& runtime = node.mapped().runtime;
  runtime.unload(ErrorCode::kNotCoordinator);
  std::erase(to_flush_, &runtime);
  std::erase(to_load_, &runtime);
  environment_.timers().cancel(node.mapped().reload);
  node.mapped().log_committed.unlink();
  if (runtime.has_writes()) dropped_.push_back(std::move(node));
}

void CoordinatorShard::follow_catalog() {
  if (stopped_) return;
  const TopicInfo* topic = here_.catalog->find(options_.topic);
  std::erase_if(dropped_, [](const auto& node) { return !node.mapped().runtime.has_writes(); });
  std::vector<int32_t> lost;
  for (const auto& [index, hosted] : coordinators_) {
    const Partition* partition = here_.partitions->find(hosted.topic_id, index);
    bool deleted = topic == nullptr || topic->id != hosted.topic_id || partition == nullptr;
    if (deleted || !partition->is_leader() || partition->log_generation() != hosted.log_generation) {
      lost.push_back(index);
    }
  }
  for (int32_t index : lost) resigned(index);
  if (topic == nullptr) return;
  for (const PartitionInfo& info : topic->partitions) {
    if (info.shard == here_.shard.id()) elected(info.index, info.leader_epoch);
  }
}

void CoordinatorShard::stop() {
  stopped_ = true;
  for (auto& [index, hosted] : coordinators_) hosted.runtime.unload(ErrorCode::kNotCoordinator);
  to_load_.clear();
  to_flush_.clear();
}

CoordinatorPartition* CoordinatorShard::runtime_of(int32_t index) {
  auto found = coordinators_.find(index);
  return stopped_ || found == coordinators_.end() ? nullptr : &found->second.runtime;
}

CoordinatorPartition* CoordinatorShard::runtime_of(std::string_view key) {
  auto place = stopped_ ? std::nullopt : place_of(*here_.catalog, options_.topic, key);
  auto found = place ? coordinators_.find(place->partition) : coordinators_.end();
  return found != coordinators_.end() && found->second.topic_id == place->topic_id ? &found->second.runtime : nullptr;
}

CoordinatorShard::Found CoordinatorShard::find(std::string_view key) {
  return found_unless(runtime_of(key), &CoordinatorPartition::error);
}

CoordinatorShard::Found CoordinatorShard::find_loaded(std::string_view key) {
  return found_unless(runtime_of(key), &CoordinatorPartition::load_error);
}

CoordinatorShard::Found CoordinatorShard::find_partition(int32_t index) {
  return found_unless(runtime_of(index), &CoordinatorPartition::error);
}

CoordinatorShard::Listed CoordinatorShard::list_from(int32_t index) {
  auto found = coordinators_.lower_bound(index);
  if (found == coordinators_.end()) return {};
  CoordinatorPartition& runtime = found->second.runtime;
  bool active = runtime.state() == CoordinatorPartition::State::kActive;
  return {.index = found->first, .error = runtime.load_error(), .machine = active ? &runtime.machine() : nullptr};
}

void CoordinatorShard::wants_flush(CoordinatorPartition& partition) {
  if (std::ranges::find(to_flush_, &partition) == to_flush_.end()) to_flush_.push_back(&partition);
  here_.shard.loop().at_turn_end(flush_end_);
}

void CoordinatorShard::flush_all() {
  std::vector<CoordinatorPartition*> now;
  std::swap(now, to_flush_);
  for (CoordinatorPartition* partition : now) partition->flush();
  now.clear();
  if (to_flush_.empty()) std::swap(now, to_flush_);
}

void CoordinatorShard::wants_reload(CoordinatorPartition& partition) {
  auto found = coordinators_.find(partition.partition_index());
  if (stopped_ || found == coordinators_.end() || found->second.reload.active()) return;
  if (options_.reload_delay_ms == 0) return found->second.load();
  environment_.timers().start(found->second.reload, environment_.now_ns() + ns_of_ms(options_.reload_delay_ms));
}

// A load can fail because descriptors or memory are short, or because of a file that the operator then repairs.
void CoordinatorShard::retry_failed() {
  if (stopped_) return;
  std::vector<std::pair<int32_t, int32_t>> failed;
  for (const auto& [index, hosted] : coordinators_) {
    if (hosted.runtime.state() == CoordinatorPartition::State::kFailed) {
      failed.emplace_back(index, hosted.runtime.leader_epoch());
    }
  }
  for (auto [index, leader_epoch] : failed) {
    drop(index);
    elected(index, leader_epoch);
  }
}

void CoordinatorShard::load_more() {
  if (!to_load_.empty()) environment_.budget().defer(load_);
}

void CoordinatorShard::load_some() {
  const size_t max_bytes = std::clamp(options_.load_buffer_bytes, size_t{1}, kMaxLoadBufferBytes);
  WorkStep step(environment_.budget());
  for (size_t next = 0; next < to_load_.size();) {
    CoordinatorPartition& partition = *to_load_[next];
    // A load that waits does not count against the step, so that it cannot starve the loads behind it.
    if (!partition.has_slice() && !prefetch_slice(partition, max_bytes)) {
      ++next;
      continue;
    }
    if (load_slice(partition, max_bytes, step)) std::erase(to_load_, &partition);
    if (step.must_yield(WorkBudget::kExpensive)) return load_more();
  }
}

// Returns whether the next slice, and what the first append needs, are in memory. Otherwise load_some() runs again when
// more of that is. The load itself reports errors, but this read finds damage before any of it is replayed.
bool CoordinatorShard::prefetch_slice(const CoordinatorPartition& partition, size_t max_bytes) {
  const int32_t index = partition.partition_index();
  Partition* source = here_.partitions->find(coordinators_.at(index).topic_id, index);
  if (source == nullptr) return true;
  storage::Log& log = source->log();
  if (!admit_load(*source) || prefetches_.reading(log.home())) return false;
  const bool cached = prefetches_.run(log.home(), [&] {
    if (!log.ready_for_append()) log.look_at_end();
    size_t bytes = 0;
    if (partition.load_offset() >= log.next_offset()) return;
    std::ignore = log.for_each_batch(partition.load_offset(), [&](Bytes batch) {
      bytes += batch.size();
      return bytes < max_bytes;
    });
  });
  return cached && admit_load(*source);
}

bool CoordinatorShard::load_slice(CoordinatorPartition& partition, size_t max_bytes, WorkStep& step) {
  // A partition with a write in flight calls wants_reload() again when that write has ended.
  if (partition.state() == CoordinatorPartition::State::kNotLoaded && !partition.start_loading()) return true;
  if (!partition.load_slice(max_bytes, &step)) return false;
  report_load(partition);
  return true;
}

void CoordinatorShard::report_load(const CoordinatorPartition& partition) {
  int32_t index = partition.partition_index();
  bool failed = partition.state() == CoordinatorPartition::State::kFailed;
  if (Partition* source = here_.partitions->find(coordinators_.at(index).topic_id, index)) {
    coordinators_.at(index).failed_on_lack = failed && has_open_repair(*source);
    here_.partitions->set_unusable(*source, failed || source->log().failed());
  }
  if (failed) {
    if (!retry_.active()) {
      retry_delay_ns_ = next_backoff(retry_delay_ns_, kFirstLoadRetryNs, kMaxLoadRetryNs);
      environment_.timers().start(retry_, environment_.now_ns() + retry_delay_ns_);
    }
    if (std::exchange(logged_failures_[index], partition.failure()) == partition.failure()) return;
    log_error(
        "Cannot load {}-{}, so its {} have no coordinator: {}. The broker keeps trying; deleting the topic "
        "discards {}",
        options_.topic, index, options_.keys, partition.failure(), options_.contents);
    return;
  }
  logged_failures_.erase(index);
  if (logged_failures_.empty()) retry_delay_ns_ = 0;
  if (partition.passed_over() > 0) {
    log_error("{}-{}: skipped {} unreadable records or batches, and the {} in them is lost; the first is {}",
              options_.topic, index, partition.passed_over(), options_.state, partition.first_passed_over());
  }
}

}  // namespace pelton::broker::coordinator
