#include "broker/replica/partition/partition_creator.h"

#include <algorithm>

#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/disk_threads.h"
#include "broker/replica/partition/partition_set.h"
#include "reactor/base/backoff.h"
#include "reactor/base/log.h"
#include "storage/file/lookup_files.h"

namespace pelton::broker {
namespace {

// From a partition whose files the response waits for, the shard adds this many before it waits for the disk.
constexpr size_t kMaxAddedBeforeWait = 8;
// A full disk or a lack of descriptors can last for seconds or hours.
constexpr uint64_t kFirstRetryNs = 1'000'000'000;
constexpr uint64_t kLastRetryNs = 8'000'000'000;

}  // namespace

bool PartitionCreator::is_missing(const TopicInfo& topic, const PartitionInfo& info) {
  if (info.shard != here_.shard.id() || !has_local_replica(here_.config, info)) return false;
  if (set_.find(topic.id, info.index) != nullptr || remover_.holds(topic.name, info.index)) return false;
  // One catalog can delete a topic and reuse its name.
  const TopicInfo* earlier =
      set_.loaded() && here_.config.cluster.catalog_may_lag() ? set_.applied()->find(topic.name) : nullptr;
  return earlier == nullptr || set_.find(earlier->id, info.index) == nullptr;
}

std::vector<const TopicInfo*> PartitionCreator::candidates(const CatalogSnapshot& next) const {
  return next.changes_since(uncreated_ > 0 ? nullptr : set_.applied()).changed;
}

void PartitionCreator::defer(DeferredWork& work) { here_.shard.loop().budget().defer(work); }

void PartitionCreator::load(const CatalogSnapshot& first) {
  factory_.scan();
  for (const TopicInfo* topic : candidates(first)) {
    for (const PartitionInfo& info : topic->partitions) {
      if (!is_missing(*topic, info)) continue;
      auto added = add(*topic, info, factory_.locate(*topic, info));
      if (!added && uncreated_++ == 0) logged_failure_ = added.error();
    }
  }
  if (uncreated_ == 0) return;
  start_retry(kFirstRetryNs);
  log_error("{}; retrying every few seconds", logged_failure_);
}

void PartitionCreator::open(const CatalogSnapshot& next, Opened done) {
  CHECK(!opening_, "one catalog after the other");
  here_.shard.loop().timers().cancel(retry_);
  retry_more_.cancel();
  retry_failures_ = 0;
  created_.clear();
  first_failure_.clear();
  opening_ = Opening{.walk = TopicWalk(candidates(next)), .done = std::move(done)};
  defer(open_more_);
}

void PartitionCreator::open_some() {
  if (!opening_) return;  // The broker is stopping.
  WorkStep step(here_.shard.loop().budget());
  auto& missing = opening_->missing;
  const auto collect = [&](const TopicInfo& topic, const PartitionInfo& info) {
    if (is_missing(topic, info)) missing.emplace_back(&topic, &info);
  };
  if (!opening_->walk.step(here_.shard.id(), step, collect)) return defer(open_more_);
  for (size_t ahead = 0; opening_->at < missing.size() && ahead < kMaxAddedBeforeWait; ++opening_->at) {
    // The few partitions that follow an awaited one are added together, so that their files are created in parallel.
    if (opening_->creating.empty() && step.must_yield(WorkBudget::kExpensive)) return defer(open_more_);
    auto [topic, info] = missing[opening_->at];
    auto added = add_new(*topic, *info);
    if (!added) note_failure(topic->id, info->index, std::move(added.error()));
    if (!opening_->creating.empty()) ++ahead;
  }
  if (!opening_->creating.empty()) {
    if (here_.log_dirs.several()) here_.start_timer(creation_overdue_, disk_wait_limit_ns(false));
    return;  // on_files_created() continues.
  }
  Opening ended = std::move(*opening_);
  opening_.reset();
  uncreated_ = ended.failures;
  ended.done(ended.outcome);
}

void PartitionCreator::note_failure(Uuid topic_id, int32_t index, std::string error) {
  ++opening_->failures;
  const TopicInfo* before = set_.applied()->find(topic_id);
  bool is_new = before == nullptr || before->partition(index) == nullptr;
  if (is_new && opening_->outcome) opening_->outcome = std::unexpected(std::move(error));
}

void PartitionCreator::on_files_created(Partition& partition, Status created) {
  if (!opening_) return;
  auto& creating = opening_->creating;
  auto entry = std::ranges::find(creating, &partition, &std::unique_ptr<Partition>::get);
  if (entry == creating.end()) return;  // It was overdue. After an error, the first append creates the files.
  std::unique_ptr<Partition> owned = std::move(*entry);
  creating.erase(entry);
  storage::LogDir& home = *partition.log().home();
  Result<void, std::string> added;
  if (!created)
    added = factory_.on_creation_failed(partition, storage::LogConfig(partition.config()), home, created.error());
  // fail_in() has not seen the partition if its directory went offline meanwhile.
  if (created && home.offline()) partition.log().fail({EIO});
  if (added) {
    set_.insert(std::move(owned));
  } else {
    --created_[&home];  // The next log finds out whether the disk takes files.
    note_failure(partition.topic_id(), partition.id().partition, std::move(added.error()));
  }
  if (!creating.empty()) return;
  here_.shard.loop().timers().cancel(creation_overdue_);
  defer(open_more_);
}

// Every later metadata change waits for this one, so the partitions join the set while their files are being created.
void PartitionCreator::on_creation_overdue() {
  if (!opening_) return;
  opening_->overdue = true;
  while (!opening_->creating.empty()) on_files_created(*opening_->creating.back(), {});
}

void PartitionCreator::start_retry(uint64_t delay_ns) {
  retry_delay_ns_ = delay_ns;
  here_.start_timer(retry_, retry_delay_ns_);
}

void PartitionCreator::on_retry() {
  retry_walk_ = TopicWalk(candidates(*set_.applied()));
  retry_some();
}

// This does nothing while the set is changing, because open() tries every missing partition itself.
void PartitionCreator::retry_some() {
  if (set_.is_changing() || here_.stopping) return;
  created_.clear();
  WorkStep step(here_.shard.loop().budget());
  bool made = false;
  const auto retry = [&](const TopicInfo& topic, const PartitionInfo& info) {
    if (!is_missing(topic, info)) return;
    step.add_cost(WorkBudget::kExpensive);
    if (auto added = add_new(topic, info); !added) {
      ++retry_failures_;
      if (first_failure_.empty()) first_failure_ = added.error();
      return;
    }
    set_.announce(*set_.find(topic.id, info.index));
    made = true;
  };
  const bool finished = retry_walk_.step(here_.shard.id(), step, retry);
  if (made) here_.notify_catalog_applied();
  if (!finished) return defer(retry_more_);
  uncreated_ = std::exchange(retry_failures_, 0);
  bool repeated = first_failure_ == logged_failure_;
  logged_failure_ = std::exchange(first_failure_, {});
  if (uncreated_ == 0) return log_info("All pending partitions have been created");
  start_retry(next_backoff(retry_delay_ns_, kFirstRetryNs, kLastRetryNs));
  if (!repeated) log_error("{}; retrying every few seconds", logged_failure_);
}

void PartitionCreator::free_name(const storage::TopicPartition& id) {
  freed_.push_back(id);
  defer(add_freed_);
}

void PartitionCreator::add_freed() {
  if (set_.is_changing() || here_.stopping) return;  // resume() continues.
  WorkStep step(here_.shard.loop().budget());
  while (!freed_.empty()) {
    if (step.must_yield()) return defer(add_freed_);
    const storage::TopicPartition id = std::move(freed_.back());
    freed_.pop_back();
    const TopicInfo* topic = set_.applied()->find(id.topic);
    const PartitionInfo* info = topic != nullptr ? topic->partition(id.partition) : nullptr;
    if (info == nullptr || !is_missing(*topic, *info)) continue;
    step.add_cost(WorkBudget::kExpensive);
    if (add_new(*topic, *info)) {
      set_.announce(*set_.find(topic->id, info->index));
    } else if (retry_more_.pending()) {
      ++retry_failures_;  // The retry in progress may have passed this partition.
    } else if (uncreated_++ == 0) {
      start_retry(kFirstRetryNs);
    }
  }
}

void PartitionCreator::resume() {
  if (!freed_.empty()) defer(add_freed_);
  if (uncreated_ > 0) start_retry(kFirstRetryNs);
}

void PartitionCreator::close() {
  if (opening_) {
    for (std::unique_ptr<Partition>& partition : opening_->creating) set_.insert(std::move(partition));
  }
  here_.storage.files->work().finish_all();
  opening_.reset();
  here_.shard.loop().timers().cancel(retry_);
}

storage::MakeFiles PartitionCreator::when_to_create(const TopicInfo& topic, const storage::LogDir* home) {
  using enum storage::MakeFiles;
  if (opening_ && opening_->overdue) return kOnRequest;  // With kLater, the shard itself would access the disk.
  // The changes of leadership in this catalog and the next must not wait for the disk.
  if (here_.config.cluster.catalog_may_lag()) return kLater;
  // A few logs all get their files before the response. Of many, the first one shows whether the disk takes them.
  uint64_t limit = here_.config.logs_made_at_once;
  if (opening_ && opening_->missing.size() > limit) limit = std::min<uint64_t>(limit, 1);
  if (created_[home] >= limit && !topic.internal) return kLater;
  return opening_ ? kOnRequest : kNow;
}

Result<void, std::string> PartitionCreator::add_new(const TopicInfo& topic, const PartitionInfo& info) {
  const storage::TopicPartition id{topic.name, info.index};
  return add(topic, info,
             {.home = remover_.has_failed(id) ? nullptr : set_.directory_choice().choose(id, info.directory)});
}

Result<void, std::string> PartitionCreator::add(const TopicInfo& topic, const PartitionInfo& info,
                                                const PartitionFactory::Place& place) {
  const storage::MakeFiles when = when_to_create(topic, place.home);
  auto built = factory_.build(topic, info, place, when);
  if (!built) return std::unexpected(std::move(built.error()));
  Partition& partition = **built;
  if (place.origin != PartitionFactory::Origin::kFound && !partition.log().offline()) ++created_[place.home];
  const bool needs_files = when == storage::MakeFiles::kOnRequest && !partition.log().has_files();
  if (needs_files && !opening_->overdue) {
    opening_->creating.push_back(std::move(*built));
  } else {
    set_.insert(std::move(*built));
  }
  if (needs_files)
    partition.log().create_files([this, &partition](Status created) { on_files_created(partition, created); });
  return {};
}

}  // namespace pelton::broker
