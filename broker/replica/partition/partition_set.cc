#include "broker/replica/partition/partition_set.h"

#include <algorithm>
#include <utility>

#include "broker/core/metadata/well_known.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/disk_failure_listener.h"
#include "broker/core/shard/disk_threads.h"
#include "broker/replica/partition/log_opener.h"
#include "broker/replica/partition/log_reloader.h"
#include "broker/replica/partition/replica.h"
#include "reactor/base/log.h"
#include "storage/dir/log_load.h"
#include "storage/file/lookup_files.h"

namespace pelton::broker {
namespace {

// The shard adds this many partitions in one iteration, and waits for their files before it adds more.
constexpr size_t kOpenedInATurn = 8;
constexpr uint64_t kDepartedPollNs = 10'000'000;

}  // namespace

PartitionSet::PartitionSet(BrokerShard& here)
    : here_(here),
      watch_turns_(here.shard.loop()),
      unread_(here.shard.loop(), LogLevel::kError, "partition reads failed on this shard"),
      replica_shard_(std::make_unique<ReplicaShard>(here)),
      opener_(std::make_unique<LogOpener>(here, [this](Partition& partition) { announce(partition); })),
      choice_(here),
      removal_(here.storage, std::bind_front(&PartitionSet::on_removed, this)) {}

PartitionSet::~PartitionSet() = default;

Partition* PartitionSet::find(Uuid topic_id, int32_t index) {
  auto found = partitions_.find(Key{topic_id, index});
  return found == partitions_.end() ? nullptr : found->second.get();
}

LogReloader& PartitionSet::reloader_for(Partition& partition) {
  std::unique_ptr<LogReloader>& reloader = reloaders_[partition.log().home()];
  if (!reloader) reloader = std::make_unique<LogReloader>(here_, [this](Partition& loaded) { announce(loaded); });
  return *reloader;
}

bool PartitionSet::is_missing(const TopicInfo& topic, const PartitionInfo& info) {
  return info.shard == here_.shard.id() && has_local_replica(here_.config, info) &&
         find(topic.id, info.index) == nullptr && !name_in_use(topic, info.index);
}

template <class Visit>
void PartitionSet::for_each_new(const CatalogSnapshot& next, Visit&& visit) {
  // All of them when one is missing.
  for (const TopicInfo* topic : next.changes_since(uncreated_ > 0 ? nullptr : applied_.get()).changed) {
    for (const PartitionInfo& info : topic->partitions) {
      if (is_missing(*topic, info)) visit(*topic, info);
    }
  }
}

bool PartitionSet::was_moving(Uuid topic_id, int32_t index) const {
  return std::ranges::any_of(future_logs_, [&](const storage::FutureLog& future) {
    return future.topic_id == topic_id && future.id.partition == index && future.has_segments;
  });
}

void PartitionSet::load(std::shared_ptr<const CatalogSnapshot> first) {
  std::vector<storage::LogDir*> directories = here_.log_dirs.online();
  size_t found = 0;
  for (const storage::LogDir* directory : directories) found += directory->partitions().size();
  few_logs_ = found <= here_.config.logs_opened_at_startup;
  future_logs_ = storage::find_future_logs(here_.shard.io().files(), here_.log_dirs);
  Result<void, std::string> outcome;
  for_each_new(*first, [&](const TopicInfo& topic, const PartitionInfo& info) {
    storage::TopicPartition id{topic.name, info.index};
    auto holder = std::ranges::find_if(directories, [&](auto* each) { return storage::LogLoad::is_found(*each, id); });
    std::pair<Origin, storage::LogDir*> place(Origin::kNotFound, here_.log_dirs.for_missing(info.directory));
    if (holder != directories.end()) {
      place = {Origin::kFound, *holder};
    } else if (here_.config.cluster.can_refill_logs()) {
      place = place_missing(topic, info);
    } else if (was_moving(topic.id, info.index)) {
      place.second = nullptr;  // The catalog may name the target already, although the log is in the missing source.
    }
    auto added = add(topic, info, place.first, place.second);
    if (!added) ++uncreated_;
    if (!added && outcome) outcome = added;
  });
  applied_ = std::move(first);
  opener_->start();
  if (outcome) return;
  start_retry(kFirstRetryNs);
  logged_failure_ = outcome.error();
  log_error("{}; retrying every few seconds", logged_failure_);
}

void PartitionSet::open(std::shared_ptr<const CatalogSnapshot> next, void* owner, Opened done) {
  CHECK(!opening_, "one catalog after the other");
  here_.shard.loop().timers().cancel(retry_);
  tried_in_vain_ = 0;
  created_.clear();
  first_failure_.clear();
  opening_ = Opening{std::move(next), {}, 0, owner, done, {}};
  for_each_new(*opening_->next, [&](const TopicInfo& topic, const PartitionInfo& info) {
    opening_->missing.emplace_back(&topic, &info);
  });
  next_ = opening_->next;
  here_.shard.send(here_.shard.id(), open_more_);
}

bool PartitionSet::is_leaving(Uuid topic_id, int32_t index) const {
  if (!next_) return false;
  const TopicInfo* topic = next_->find(topic_id);
  const PartitionInfo* info = topic != nullptr ? topic->partition(index) : nullptr;
  return info == nullptr || !has_local_replica(here_.config, *info);
}

std::vector<Partition*> PartitionSet::leaving(const TopicChanges& changes) {
  std::vector<Partition*> all;
  auto collect = [&](const TopicInfo& topic, bool deleted) {
    for (const PartitionInfo& info : topic.partitions) {
      if (info.shard != here_.shard.id() || (!deleted && has_local_replica(here_.config, info))) continue;
      if (Partition* partition = find(topic.id, info.index)) all.push_back(partition);
    }
  };
  for (const TopicInfo* topic : changes.removed) collect(*topic, true);
  for (const TopicInfo* topic : changes.changed) collect(*topic, false);
  return all;
}

void PartitionSet::open_some(Shard&) {
  if (!opening_) return;  // the broker stops
  const auto& missing = opening_->missing;
  size_t end = std::min(missing.size(), opening_->at + kOpenedInATurn);
  for (; opening_->at < end; ++opening_->at) {
    auto [topic, info] = missing[opening_->at];
    auto added = add_new(*topic, *info);
    if (!added) note_failure(topic->id, info->index, std::move(added.error()));
  }
  if (!opening_->creating.empty()) {
    Loop& loop = here_.shard.loop();
    if (here_.log_dirs.several()) loop.timers().start(creation_overdue_, loop.now_ns() + disk_wait_limit_ns(false));
    return;  // on_files_created() continues.
  }
  if (end < missing.size()) return here_.shard.send(here_.shard.id(), open_more_);
  Opening ended = std::move(*opening_);
  opening_.reset();
  uncreated_ = ended.failures;
  ended.done(ended.owner, std::move(ended.outcome));
}

void PartitionSet::note_failure(Uuid topic_id, int32_t index, std::string error) {
  ++opening_->failures;
  const TopicInfo* before = applied_->find(topic_id);
  bool is_new = before == nullptr || before->partition(index) == nullptr;
  if (is_new && opening_->outcome) opening_->outcome = std::unexpected(std::move(error));
}

void PartitionSet::on_files_created(Partition& partition, Status created) {
  if (!opening_) return;
  auto& creating = opening_->creating;
  auto entry = std::ranges::find(creating, &partition, &std::unique_ptr<Partition>::get);
  if (entry == creating.end()) return;  // It was overdue. After an error, the first append creates the files.
  std::unique_ptr<Partition> owned = std::move(*entry);
  creating.erase(entry);
  storage::LogDir& home = *partition.log().home();
  Result<void, std::string> added;
  if (!created) added = on_creation_failed(partition, storage::LogConfig(partition.config()), home, created.error());
  // fail_in() has not seen the partition if its directory went offline meanwhile.
  if (created && home.offline()) partition.log().fail({EIO});
  if (added) {
    insert(std::move(owned));
  } else {
    --created_[&home];  // The next log finds out whether the disk takes files.
    note_failure(partition.topic_id(), partition.id().partition, std::move(added.error()));
  }
  if (!creating.empty()) return;
  here_.shard.loop().timers().cancel(creation_overdue_);
  here_.shard.send(here_.shard.id(), open_more_);
}

// Every later metadata change waits for this one, so the partitions join the set while their files are being created.
void PartitionSet::on_creation_overdue() {
  if (!opening_) return;
  opening_->overdue = true;
  for (const auto& partition : opening_->creating) choice_.note_overdue_creation(partition->log());
  while (!opening_->creating.empty()) on_files_created(*opening_->creating.back(), {});
}

void PartitionSet::start_retry(uint64_t delay_ns) {
  Loop& loop = here_.shard.loop();
  retry_delay_ns_ = std::min(delay_ns, kLastRetryNs);
  loop.timers().start(retry_, loop.now_ns() + retry_delay_ns_);
}

// Those that the catalog shows and that are not there, a few in a turn. Not between open() and take_over(): open() sees
// to them.
void PartitionSet::on_retry() {
  if (here_.stopping) return;
  created_.clear();
  size_t passed = 0, tried = 0, made = 0;
  bool more = false;
  for_each_new(*applied_, [&](const TopicInfo& topic, const PartitionInfo& info) {
    // What one finds in its place, or a disk that is full, does not concern all the others.
    if (passed++ < tried_in_vain_) return;
    more = more || tried == kOpenedInATurn;
    if (more) return;
    ++tried;
    auto added = add_new(topic, info);
    if (added) announce(*find(topic.id, info.index));
    if (added) ++made;
    if (!added && first_failure_.empty()) first_failure_ = added.error();
  });
  tried_in_vain_ += tried - made;
  if (made > 0) here_.notify_catalog_applied();
  if (more) return here_.shard.loop().timers().start(retry_, here_.shard.loop().now_ns());
  uncreated_ = std::exchange(tried_in_vain_, 0);
  bool repeated = first_failure_ == logged_failure_;
  logged_failure_ = std::exchange(first_failure_, {});
  if (uncreated_ == 0) return log_info("All pending partitions have been created");
  start_retry(2 * retry_delay_ns_);
  if (!repeated) log_error("{}; retrying every few seconds", logged_failure_);
}

void PartitionSet::take_over(std::shared_ptr<const CatalogSnapshot> next) {
  TopicChanges changes = next->changes_since(applied_.get());
  for (Partition* partition : leaving(changes)) {
    bool deleted = next->find(partition->topic_id()) == nullptr;
    remove(*partition, deleted ? proto::ErrorCode::kUnknownTopicOrPartition : proto::ErrorCode::kNotLeaderOrFollower,
           storage::LogRemoval::Files::kDelete);
  }
  for (const TopicInfo* topic : changes.removed) traffic_.erase(topic->id);
  for (const TopicInfo* topic : changes.changed) {
    for (const PartitionInfo& info : topic->partitions) {
      Partition* partition = info.shard == here_.shard.id() ? find(topic->id, info.index) : nullptr;
      if (partition == nullptr) continue;
      partition->set_config(topic->log_config);
      partition->apply_metadata(*topic, info);
    }
  }
  if (!freed_.empty()) here_.shard.loop().timers().start(add_freed_, here_.shard.loop().now_ns());
  applied_ = std::move(next);
  next_.reset();
  if (uncreated_ > 0) start_retry(kFirstRetryNs);
}

// A few are all made before their answer. Of many, the first finds out for all whether the disk takes them.
uint64_t PartitionSet::made_at_once() const {
  uint64_t few = here_.config.logs_made_at_once;
  return opening_ && opening_->missing.size() > few ? std::min<uint64_t>(few, 1) : few;
}

Result<void, std::string> PartitionSet::add_new(const TopicInfo& topic, const PartitionInfo& info) {
  const storage::TopicPartition id{topic.name, info.index};
  const bool blocked = !unremoved_.empty() && unremoved_.contains(id.directory_name());
  return add(topic, info, Origin::kNew, blocked ? nullptr : choice_.choose(id, info.directory));
}

Result<void, std::string> PartitionSet::add(const TopicInfo& topic, const PartitionInfo& info, Origin origin,
                                            storage::LogDir* home) {
  storage::TopicPartition id{topic.name, info.index};
  auto partition = std::make_unique<Partition>(here_.notices, watch_turns_, id, topic.id, info.leader_epoch,
                                               /*always_synced=*/topic.internal);
  storage::LogConfig config = Partition::effective(topic.log_config, topic.internal);
  bool now = created_[home] < made_at_once() || topic.internal;
  if (here_.config.cluster.has_other_brokers()) {
    now = false;  // The changes of leadership in this catalog and the next must not wait for the disk.
    auto line = origin == Origin::kFound ? home->checkpoint_of(id) : std::nullopt;
    partition->join_cluster(*replica_shard_, line ? line->high_watermark : 0);
    partition->replica()->condition() = {.verified = is_verified(topic, info, origin, home),
                                         .caught_up_ms = line ? line->caught_up_ms : 0};
  }
  auto when = storage::MakeFiles::kLater;
  if (now) when = opening_ ? storage::MakeFiles::kOnRequest : storage::MakeFiles::kNow;
  const bool overdue = opening_ && opening_->overdue;
  if (overdue) when = storage::MakeFiles::kOnRequest;  // With kLater, the shard itself would access the disk.
  if (auto attached = attach_log(*partition, config, origin, home, when); !attached) return attached;
  partition->apply_metadata(topic, info);
  if (when != storage::MakeFiles::kOnRequest || partition->log().has_files()) {
    insert(std::move(partition));
    return {};
  }
  Partition& waiting = *partition;
  if (overdue) {
    insert(std::move(partition));
  } else {
    opening_->creating.push_back(std::move(partition));
  }
  waiting.log().create_files([this, &waiting](Status created) { on_files_created(waiting, created); });
  return {};
}

void PartitionSet::insert(std::unique_ptr<Partition> partition) {
  partition->set_owner(*this);
  partition->set_traffic(traffic_[partition->topic_id()], total_traffic_);
  if (partition->log().offline()) set_unusable(*partition, true);
  choice_.count(partition->log().home(), 1);
  Key key{partition->topic_id(), partition->id().partition};
  discarded_.erase(key);
  partitions_.emplace(key, std::move(partition));
}

Result<void, std::string> PartitionSet::attach_log(Partition& partition, const storage::LogConfig& config,
                                                   Origin origin, storage::LogDir* home, storage::MakeFiles when) {
  const storage::TopicPartition& id = partition.id();
  std::string name = id.directory_name();
  if (home == nullptr) {
    here_.notices.lost.tell("{} is offline: its log directory is unavailable", name);
    partition.attach(offline(partition, config, home), config);
    return {};
  }
  if (origin == Origin::kFound) {
    // The coordinators read the internal topics at once.
    auto unopened = is_internal_topic(id.topic) ? nullptr
                                                : storage::LogLoad::defer(*home, here_.storage, partition, id,
                                                                          partition.topic_id(), config, few_logs_);
    if (unopened) {
      partition.attach(std::move(unopened), config);
      opener_->add(partition);
      return {};
    }
    uint64_t began_ns = here_.shard.io().now_ns();
    auto log = home->load_log(here_.storage, partition, id, config);
    partition.attach(log ? std::move(*log) : offline(partition, config, home), config);
    if (log) return {};
    auto files = storage::fingerprint_partition(here_.shard.io().files(), partition.log().directory());
    reloader_for(partition).add_unloaded(partition, log.error(), files, here_.shard.io().now_ns() - began_ns);
    return {};
  }
  if (origin == Origin::kLost) {
    partition.attach(offline(partition, config, home), config);
    reloader_for(partition).add_missing(partition);
    return {};
  }
  if (!here_.config.cluster.can_refill_logs() && held_before(*home, id, partition.topic_id(), origin) > 0) {
    partition.attach(offline(partition, config, home), config);
    auto files = storage::fingerprint_partition(here_.shard.io().files(), partition.log().directory());
    reloader_for(partition).add_unloaded(partition, {.text = LogReloader::missing_directory(partition)}, files, 0);
    return {};
  }
  auto log = home->create_log(here_.storage, partition, id, partition.topic_id(), config, when);
  if (!log) return on_creation_failed(partition, config, *home, log.error());
  ++created_[home];
  partition.attach(std::move(*log), config);
  return {};
}

Result<void, std::string> PartitionSet::on_creation_failed(Partition& partition, const storage::LogConfig& config,
                                                           storage::LogDir& home, SysError error) {
  std::string name = partition.id().directory_name();
  // No fault of the disk's.
  if (error.code == EEXIST)
    return std::unexpected("cannot create the log of " + name + ": " + home.path() + "/" + name +
                           " already exists with other contents; move it away");
  bool passes = storage::is_transient(error) || error.code == EACCES || error.code == EPERM;
  if (passes || !here_.disk_failures.report(here_, home, error))
    return std::unexpected("cannot create the log of " + name + ": " + to_string(error));
  partition.attach(offline(partition, config, &home), config);
  return {};
}

// Where the partition ended on stable storage when this process began: nothing in it creates what was there before.
// Apache Kafka begins such a partition anew, empty, since it has replicas to fill it from. Here the records would be
// gone without a word, and consumers, whose offsets are beyond the end, would begin somewhere else.
int64_t PartitionSet::held_before(const storage::LogDir& home, const storage::TopicPartition& id, Uuid topic_id,
                                  Origin origin) {
  int64_t marked = home.durable_offset(topic_id, id.partition);
  // A line says whose it is by name alone: later it may be of a topic that was deleted.
  auto line = origin == Origin::kNotFound ? home.checkpoint_of(id) : std::nullopt;
  return std::max(marked, line ? line->recovery_point : 0);
}

std::unique_ptr<storage::Log> PartitionSet::offline(Partition& partition, const storage::LogConfig& config,
                                                    storage::LogDir* home) {
  if (home == nullptr)
    return storage::LogDirs::lost_log(here_.storage, partition, partition.id(), partition.topic_id(), config);
  return home->offline_log(here_.storage, partition, partition.id(), partition.topic_id(), config);
}

void PartitionSet::on_log_failed(Partition& partition, SysError error) {
  storage::Log& log = partition.log();
  if (log.failed()) announce(partition);
  if (log.home() == nullptr || here_.disk_failures.report(here_, *log.home(), error)) return;
  // The directory stays online. Of a log that has failed there is a line already; of a read there would be none.
  if (!log.failed()) return unread_.tell("{} could not be read: {}", partition.id().directory_name(), to_string(error));
  // A removed file is not a failed write or sync, so the remaining files can be trusted.
  if (error.code == ENOENT) return reloader_for(partition).add(partition);
  // Other replicas serve meanwhile, and a probe decides when this one takes part again.
  if (partition.replica() != nullptr) reloader_for(partition).add_failed(partition);
  report_impairment(partition, Impairment::kFailed);
}

void PartitionSet::on_disk_full(Partition& partition, bool blocks_retention) {
  here_.disk_failures.report_full(here_, *partition.log().home(), blocks_retention);
}

void PartitionSet::announce(Partition& partition) {
  set_unusable(partition, partition.log().failed());
  if (partition.log().failed()) {
    for (ReplicaListener* listener : listeners_) listener->on_log_offline(partition);
    return;
  }
  // The coordinator of the partition loads it now.
  if (is_internal_topic(partition.id().topic)) here_.notify_catalog_applied();
  for (ReplicaListener* listener : listeners_) listener->on_log_opened(partition);
}

void PartitionSet::set_unusable(const Partition& partition, bool unusable) {
  if (!is_internal_topic(partition.id().topic)) return;
  if (Partition* own = unusable ? find(partition.topic_id(), partition.id().partition) : nullptr) {
    if (own->is_leader() && !own->log().failed()) report_impairment(*own, Impairment::kUnreadable);
  }
  std::lock_guard guard(unusable_mutex_);
  if (unusable) {
    unusable_.emplace(partition.topic_id(), partition.id().partition);
  } else {
    unusable_.erase({partition.topic_id(), partition.id().partition});
  }
}

bool PartitionSet::has_unusable(Uuid topic_id) const {
  std::lock_guard guard(unusable_mutex_);
  auto first = unusable_.lower_bound({topic_id, 0});
  return first != unusable_.end() && first->first == topic_id;
}

void PartitionSet::fail_in(const storage::LogDir& directory, SysError error) {
  for (auto& [key, partition] : partitions_) {
    if (!partition->retired() && partition->log().home() == &directory) partition->log().fail(error);
  }
}

void PartitionSet::remove(Partition& partition, proto::ErrorCode error, storage::LogRemoval::Files files) {
  auto found = partitions_.find(Key{partition.topic_id(), partition.id().partition});
  std::unique_ptr<Partition> owned = std::move(found->second);
  partitions_.erase(found);
  for (auto& [home, reloader] : reloaders_) reloader->forget(partition);
  set_unusable(partition, false);
  partition.retire(error);
  opener_->forget(partition);
  for (ReplicaListener* listener : listeners_) listener->on_replica_removed(partition);
  if (!is_used_by_worker(partition)) return dispose(partition, files);
  // A worker uses paths, so it would damage the next log of the same name.
  departed_.emplace(partition.id().directory_name(), std::move(owned));
  here_.shard.loop().timers().start(dispose_departed_, here_.shard.loop().now_ns());
}

bool PartitionSet::is_used_by_worker(const Partition& partition) const {
  return file_users_.switching == &partition || opener_->uses(partition) ||
         std::ranges::any_of(reloaders_, [&](const auto& entry) { return entry.second->uses(partition); });
}

void PartitionSet::dispose_departed() {
  const size_t disposed = std::erase_if(departed_, [this](const auto& entry) {
    if (is_used_by_worker(*entry.second)) return false;
    dispose(*entry.second, storage::LogRemoval::Files::kDelete);
    return true;
  });
  if (disposed > 0) {
    for (auto& [topics, done] : std::exchange(departure_waiters_, {})) after_departures(topics, std::move(done));
  }
  Loop& loop = here_.shard.loop();
  if (!departed_.empty()) loop.timers().start(dispose_departed_, loop.now_ns() + kDepartedPollNs);
}

void PartitionSet::after_departures(const storage::LogDeletion::TopicNames& topics, std::function<void()> done) {
  const auto is_awaited = [&](const auto& entry) { return topics.contains(entry.second->id().topic); };
  if (std::ranges::none_of(departed_, is_awaited)) return done();
  departure_waiters_.emplace_back(topics, std::move(done));
}

void PartitionSet::dispose(Partition& partition, storage::LogRemoval::Files files) {
  std::unique_ptr<storage::Log> log = partition.release_log();
  storage::LogDir* home = log->home();
  choice_.count(home, -1);
  if (!here_.config.cluster.catalog_may_lag()) {
    // The catalog's writer removes the checkpoint entries before it lets the name return (removed_topics.h).
    if (home != nullptr) home->delete_log(here_.storage, std::move(log), partition.id());
  } else if (home != nullptr) {
    removal_.remove(std::move(log), partition.id(), files);
  } else {
    free_name(partition.id());
  }
}

TopicTraffic PartitionSet::traffic(Uuid topic_id) const {
  auto found = traffic_.find(topic_id);
  return found == traffic_.end() ? TopicTraffic{} : found->second;
}

void PartitionSet::count_sent(Uuid topic_id, uint64_t bytes, uint64_t records) {
  TopicTraffic sent{.bytes_out = bytes, .records_out = records};
  total_traffic_ += sent;
  if (auto found = traffic_.find(topic_id); found != traffic_.end()) {
    found->second += sent;
  } else if (loaded() && (next_ ? next_ : applied_)->find(topic_id) != nullptr) {
    traffic_.emplace(topic_id, sent);
  }
}

size_t PartitionSet::unrecovered() const { return opener_->unrecovered(); }
void PartitionSet::stop_loading() {
  opener_->stop();
  removal_.stop();
}
bool PartitionSet::loading() const {
  return opener_->loading() || removal_.busy() || !departed_.empty() ||
         std::ranges::any_of(reloaders_, [](const auto& entry) { return entry.second->busy(); });
}

void PartitionSet::request_syncs() {
  std::vector<storage::Log*> unsynced;
  for (auto& [key, partition] : partitions_) {
    storage::Log& log = partition->log();
    if (!log.failed() && log.synced_end().offset < log.written_end().offset) unsynced.push_back(&log);
  }
  storage::Log::request_syncs(unsynced);
}

std::vector<std::string> PartitionSet::close_all() {
  if (opening_) {
    for (std::unique_ptr<Partition>& partition : opening_->creating) insert(std::move(partition));
  }
  here_.storage.files->work().finish_all();
  opening_.reset();
  here_.shard.loop().timers().cancel(retry_);
  here_.shard.loop().timers().cancel(dispose_departed_);
  for (auto& [home, reloader] : reloaders_) reloader->stop();
  std::vector<std::string> failures;
  for (auto& [key, partition] : partitions_) {
    // Closed first: it writes what is queued, and the bytes are there until their waiter is told.
    storage::LogDir* home = partition->log().home();
    auto closed = partition->log().close();
    if (!closed && home != nullptr && closed.error().code == ENOENT) {
      // Removed files concern only this partition.
      home->exclude_from_clean_shutdown(partition->id());
    } else if (!closed && home != nullptr && !home->offline()) {
      failures.push_back(partition->id().directory_name() + ": " + to_string(closed.error()));
    }
    partition->retire(proto::ErrorCode::kNotLeaderOrFollower);
  }
  opener_->close();
  return failures;
}

}  // namespace pelton::broker
