#include "broker/control/controller/removed_topics.h"

#include <algorithm>
#include <deque>
#include <iterator>
#include <utility>
#include <variant>

#include "broker/core/shard/disk_failure_listener.h"
#include "broker/core/shard/disk_threads.h"
#include "broker/replica/partition/partition_set.h"
#include "reactor/core/work_budget.h"
#include "storage/dir/log_starts.h"
#include "storage/file/lookup_files.h"
#include "storage/log/write/log_deletion.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::broker {

// The work of one call of forget().
class RemovedTopics::Removal {
 public:
  explicit Removal(RemovedTopics& all)
      : all_(all),
        here_(all.here_),
        number_(++all.started_),
        removed_(std::exchange(all.topics_, {})),
        directories_(std::exchange(all.directories_, {})) {}
  Removal(const Removal&) = delete;
  Removal& operator=(const Removal&) = delete;
  ~Removal() {
    for (Rewrite& each : rewrites_) here_.storage.files->work().cancel(each.queue(), &each);
  }

  void start() {
    if (!list_partitions()) return here_.shard.loop().budget().defer(rest_);
    await_renames();
    if (!here_.log_dirs.several()) return;
    const bool short_of_space = std::ranges::any_of(directories_, &storage::LogDir::short_of_space);
    here_.start_timer(overdue_, disk_wait_limit_ns(short_of_space));
  }
  bool holds(std::string_view topic) const { return topics_.contains(topic); }
  bool ended() const { return removed_.empty(); }
  // A removal from several directories does not show which of them is slow.
  bool is_overdue_in(const storage::LogDir& directory) const {
    return is_overdue_ && !ended() && directories_.size() == 1 && directories_.contains(&directory);
  }

 private:
  // Durably removes the lines from the checkpoints of one log directory.
  struct Rewrite {
    Rewrite(Removal& its_removal, storage::LogDir& its_directory) : removal(its_removal), directory(its_directory) {}
    // Names the queue in DirectoryWork.
    std::string queue() const { return directory.path() + "/checkpoints"; }
    void start();
    void sync();
    void on_synced(Status outcome);

    Removal& removal;
    storage::LogDir& directory;
    storage::LogStartWaiter starts_forgotten;
    storage::SyncWaiter synced;
  };

  // These two return false if they must continue later.
  bool list_partitions();
  bool find_other_directories();
  void await_renames();
  void rewrite_checkpoints();
  void leave(Status outcome);
  void on_overdue() {
    is_overdue_ = true;
    all_.overdue_(number_);
  }

  RemovedTopics& all_;
  BrokerShard& here_;
  const uint64_t number_;
  std::vector<std::shared_ptr<const TopicInfo>> removed_;
  size_t next_topic_ = 0;
  size_t next_index_ = 0;
  size_t next_partition_ = 0;
  std::vector<storage::TopicPartition> partitions_;
  std::set<const storage::LogDir*> directories_;
  storage::LogDeletion::TopicNames topics_;
  std::deque<Rewrite> rewrites_;
  size_t pending_ = 0;
  bool is_overdue_ = false;
  Status outcome_;
  Lifetime lifetime_;  // The shards' storage outlives this object.
  Timer overdue_ = Timer::bind<&Removal::on_overdue>(this);
  DeferredWork rest_ = DeferredWork::bind<&Removal::start>(this);
  DeferredWork search_ = DeferredWork::bind<&Removal::rewrite_checkpoints>(this);
};

bool RemovedTopics::Removal::list_partitions() {
  const storage::LogDirs& all = here_.log_dirs;
  WorkStep step(here_.shard.loop().budget());
  for (; next_topic_ < removed_.size(); ++next_topic_, next_index_ = 0) {
    const TopicInfo& topic = *removed_[next_topic_];
    topics_.insert(topic.name);
    for (; next_index_ < topic.partitions.size(); ++next_index_) {
      if (step.must_yield()) return false;
      const PartitionInfo& info = topic.partitions[next_index_];
      partitions_.push_back({topic.name, info.index});
      const storage::LogDir* home = all.several() ? all.for_new(info.directory) : &all.metadata();
      if (home != nullptr) directories_.insert(home);
    }
  }
  return true;
}

// A partition may be in another directory than the catalog says, for example right after a move.
bool RemovedTopics::Removal::find_other_directories() {
  std::vector<storage::LogDir*> others = here_.log_dirs.online();
  std::erase_if(others, [this](const storage::LogDir* directory) { return directories_.contains(directory); });
  WorkStep step(here_.shard.loop().budget());
  for (; !others.empty() && next_partition_ < partitions_.size(); ++next_partition_) {
    if (step.must_yield(others.size())) return false;
    for (storage::LogDir* directory : others) {
      if (directory->checkpoint_of(partitions_[next_partition_])) directories_.insert(directory);
    }
  }
  return true;
}

void RemovedTopics::Removal::await_renames() {
  auto wait = [this](BrokerShard& there, CallReply<std::monostate> reply) {
    auto departed = [this, &there, reply] { there.storage.deletions->after_renames(topics_, [reply] { reply({}); }); };
    there.partitions->remover().after_departures(topics_, lifetime_.guard(departed));
  };
  here_.calls.call_all<std::monostate>(wait, [this](const auto&) { rewrite_checkpoints(); });
}

void RemovedTopics::Removal::rewrite_checkpoints() {
  if (!find_other_directories()) return here_.shard.loop().budget().defer(search_);
  pending_ = 1;
  for (storage::LogDir* directory : here_.log_dirs.online()) {
    if (!directories_.contains(directory)) continue;
    ++pending_;
    rewrites_.emplace_back(*this, *directory).start();
  }
  leave({});
}

void RemovedTopics::Removal::Rewrite::start() {
  starts_forgotten.owner = this;
  starts_forgotten.done = [](void* self, Status outcome) {
    auto& rewrite = *static_cast<Rewrite*>(self);
    if (!outcome) return rewrite.removal.leave(outcome);
    rewrite.sync();
  };
  removal.here_.storage.files->work().run(
      queue(), this, [this](FileSystem&) { return directory.forget(removal.partitions_); },
      [this](Status forgotten) {
        if (!forgotten) return removal.leave(forgotten);
        removal.all_.log_starts_.wait(starts_forgotten, {&directory});
      });
}

void RemovedTopics::Removal::Rewrite::sync() {
  if (directory.offline()) return removal.leave({});
  storage::SyncQueue& syncs = *removal.here_.storage.syncs;
  auto shared = syncs.directory(directory.path());
  if (!shared) return on_synced(std::unexpected(shared.error()));
  synced.owner = this;
  synced.done = [](void* self, int32_t result) {
    static_cast<Rewrite*>(self)->on_synced(result < 0 ? Status(sys_error(-result)) : Status());
  };
  syncs.want(**shared, directory.checkpoint_paths(), synced);
  syncs.start();
}

// Where the disk has failed nothing is made any more before the next start.
void RemovedTopics::Removal::Rewrite::on_synced(Status outcome) {
  BrokerShard& here = removal.here_;
  bool lost = !outcome && !storage::is_transient(outcome.error()) &&
              here.disk_failures.report(here, directory, outcome.error());
  removal.leave(lost ? Status() : outcome);
}

void RemovedTopics::Removal::leave(Status outcome) {
  if (outcome_) outcome_ = outcome;
  if (--pending_ > 0) return;
  here_.shard.loop().timers().cancel(overdue_);
  topics_.clear();
  partitions_ = std::vector<storage::TopicPartition>();
  std::vector<std::shared_ptr<const TopicInfo>> removed = std::exchange(removed_, {});
  if (!outcome_) {
    std::ranges::move(removed, std::back_inserter(all_.topics_));
    all_.directories_.merge(directories_);
  }
  all_.done_(number_, outcome_);
}

RemovedTopics::RemovedTopics(BrokerShard& here, storage::LogStarts& log_starts, Overdue overdue, Done done)
    : here_(here), log_starts_(log_starts), overdue_(std::move(overdue)), done_(std::move(done)) {}

RemovedTopics::~RemovedTopics() = default;

bool RemovedTopics::note(const std::shared_ptr<const CatalogSnapshot>& shown, const CatalogSnapshot& next) {
  const std::vector<const TopicInfo*> removed = next.changes_since(shown.get()).removed;
  for (const TopicInfo* topic : removed) topics_.emplace_back(shown, topic);
  return !removed.empty();
}

void RemovedTopics::forget() {
  std::erase_if(removals_, [](const auto& removal) { return removal->ended(); });
  removals_.emplace_back(std::make_unique<Removal>(*this))->start();
}

bool RemovedTopics::holds(std::string_view topic) const {
  return std::ranges::any_of(removals_, [&](const auto& removal) { return removal->holds(topic); });
}

bool RemovedTopics::is_overdue_in(const storage::LogDir& directory) const {
  return std::ranges::any_of(removals_, [&](const auto& removal) { return removal->is_overdue_in(directory); });
}

}  // namespace pelton::broker
