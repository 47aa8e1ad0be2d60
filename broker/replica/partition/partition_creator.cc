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

// The shard adds this many partitions in one iteration, and waits for their files before it adds more.
constexpr size_t kMaxAddedPerIteration = 8;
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

template <class Visit>
void PartitionCreator::for_each_new(const CatalogSnapshot& next, Visit&& visit) {
  for (const TopicInfo* topic : next.changes_since(uncreated_ > 0 ? nullptr : set_.applied()).changed) {
    for (const PartitionInfo& info : topic->partitions) {
      if (is_missing(*topic, info)) visit(*topic, info);
    }
  }
}

void PartitionCreator::load(const CatalogSnapshot& first) {
  factory_.scan();
  for_each_new(first, [&](const TopicInfo& topic, const PartitionInfo& info) {
    auto added = add(topic, info, factory_.locate(topic, info));
    if (!added && uncreated_++ == 0) logged_failure_ = added.error();
  });
  if (uncreated_ == 0) return;
  start_retry(kFirstRetryNs);
  log_error("{}; retrying every few seconds", logged_failure_);
}

void PartitionCreator::open(const CatalogSnapshot& next, Opened done) {
  CHECK(!opening_, "one catalog after the other");
  here_.shard.loop().timers().cancel(retry_);
  retry_failures_ = 0;
  created_.clear();
  first_failure_.clear();
  opening_ = Opening{{}, 0, std::move(done), {}};
  for_each_new(
      next, [&](const TopicInfo& topic, const PartitionInfo& info) { opening_->missing.emplace_back(&topic, &info); });
  here_.shard.send(here_.shard.id(), open_more_);
}

void PartitionCreator::open_some(Shard&) {
  if (!opening_) return;  // The broker is stopping.
  const auto& missing = opening_->missing;
  size_t end = std::min(missing.size(), opening_->at + kMaxAddedPerIteration);
  for (; opening_->at < end; ++opening_->at) {
    auto [topic, info] = missing[opening_->at];
    auto added = add_new(*topic, *info);
    if (!added) note_failure(topic->id, info->index, std::move(added.error()));
  }
  if (!opening_->creating.empty()) {
    if (here_.log_dirs.several()) here_.start_timer(creation_overdue_, disk_wait_limit_ns(false));
    return;  // on_files_created() continues.
  }
  if (end < missing.size()) return here_.shard.send(here_.shard.id(), open_more_);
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
  here_.shard.send(here_.shard.id(), open_more_);
}

// Every later metadata change waits for this one, so the partitions join the set while their files are being created.
void PartitionCreator::on_creation_overdue() {
  if (!opening_) return;
  opening_->overdue = true;
  for (const auto& partition : opening_->creating) set_.directory_choice().note_overdue_creation(partition->log());
  while (!opening_->creating.empty()) on_files_created(*opening_->creating.back(), {});
}

void PartitionCreator::start_retry(uint64_t delay_ns) {
  retry_delay_ns_ = delay_ns;
  here_.start_timer(retry_, retry_delay_ns_);
}

// This does not run between open() and resume(), because open() tries every missing partition itself.
void PartitionCreator::on_retry() {
  if (here_.stopping) return;
  created_.clear();
  size_t passed = 0, tried = 0, made = 0;
  bool more = false;
  for_each_new(*set_.applied(), [&](const TopicInfo& topic, const PartitionInfo& info) {
    // A partition that keeps failing must not hold back the others.
    if (passed++ < retry_failures_) return;
    more = more || tried == kMaxAddedPerIteration;
    if (more) return;
    ++tried;
    auto added = add_new(topic, info);
    if (added) set_.announce(*set_.find(topic.id, info.index));
    if (added) ++made;
    if (!added && first_failure_.empty()) first_failure_ = added.error();
  });
  retry_failures_ += tried - made;
  if (made > 0) here_.notify_catalog_applied();
  if (more) return here_.shard.loop().timers().start(retry_, here_.shard.loop().now_ns());
  uncreated_ = std::exchange(retry_failures_, 0);
  bool repeated = first_failure_ == logged_failure_;
  logged_failure_ = std::exchange(first_failure_, {});
  if (uncreated_ == 0) return log_info("All pending partitions have been created");
  start_retry(next_backoff(retry_delay_ns_, kFirstRetryNs, kLastRetryNs));
  if (!repeated) log_error("{}; retrying every few seconds", logged_failure_);
}

void PartitionCreator::free_name(const storage::TopicPartition& id) {
  freed_.push_back(id);
  here_.shard.loop().timers().start(add_freed_, here_.shard.loop().now_ns());
}

void PartitionCreator::add_freed() {
  constexpr size_t kMaxNamesPerIteration = 64;
  if (set_.is_changing() || here_.stopping) return;  // resume() starts the timer again.
  for (size_t i = 0; i < kMaxNamesPerIteration && !freed_.empty(); ++i) {
    const storage::TopicPartition id = std::move(freed_.back());
    freed_.pop_back();
    const TopicInfo* topic = set_.applied()->find(id.topic);
    const PartitionInfo* info = topic != nullptr ? topic->partition(id.partition) : nullptr;
    if (info == nullptr || !is_missing(*topic, *info)) continue;
    if (add_new(*topic, *info)) {
      set_.announce(*set_.find(topic->id, info->index));
    } else if (uncreated_++ == 0) {
      start_retry(kFirstRetryNs);
    }
  }
  if (!freed_.empty()) here_.shard.loop().timers().start(add_freed_, here_.shard.loop().now_ns());
}

void PartitionCreator::resume() {
  if (!freed_.empty()) here_.shard.loop().timers().start(add_freed_, here_.shard.loop().now_ns());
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
