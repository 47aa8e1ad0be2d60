#include "broker/controller/removed_topics.h"

#include "broker/shard/disk_failure_listener.h"
#include "storage/dir/log_starts.h"

namespace pelton::broker {

RemovedTopics::RemovedTopics(BrokerShard& here, void* owner, Done done)
    : here_(here), owner_(owner), done_(done) {
  starts_forgotten_.owner = this;
  starts_forgotten_.done = [](void* self, Status outcome) {
    static_cast<RemovedTopics*>(self)->on_starts_forgotten(outcome);
  };
}

void RemovedTopics::note(const CatalogSnapshot& shown, const CatalogReplay& state) {
  if (state.topics_removed() == 0) return;
  for (const auto& [name, topic] : shown.topics()) {
    if (state.find(topic->id) != nullptr) continue;
    for (const PartitionInfo& info : topic->partitions) partitions_.push_back({name, info.index});
  }
}

void RemovedTopics::forget() {
  Status forgotten = here_.log_dirs.forget(partitions_);
  if (!forgotten) return done_(owner_, forgotten);
  here_.log_starts->wait(starts_forgotten_);
}

void RemovedTopics::on_starts_forgotten(Status outcome) {
  if (!outcome) return done_(owner_, outcome);
  outcome_ = {};
  pending_ = 1;
  syncs_.clear();
  for (storage::LogDir* directory : here_.log_dirs.online()) {
    ++pending_;
    sync(*directory);
  }
  here_.storage.syncs->start();
  leave();
}

void RemovedTopics::sync(storage::LogDir& directory) {
  auto shared = here_.storage.syncs->directory(directory.path());
  if (!shared) return one_synced(directory, std::unexpected(shared.error()));
  DirectorySynced& waiter = *syncs_.emplace_back(std::make_unique<DirectorySynced>());
  waiter.topics = this;
  waiter.directory = &directory;
  waiter.owner = &waiter;
  waiter.done = [](void* self, int32_t result) {
    auto& synced = *static_cast<DirectorySynced*>(self);
    synced.topics->one_synced(*synced.directory, result < 0 ? Status(sys_error(-result)) : Status());
  };
  here_.storage.syncs->want(**shared, directory.checkpoint_paths(), waiter);
}

// Where the disk has failed nothing is made any more before the next start.
void RemovedTopics::one_synced(storage::LogDir& directory, Status outcome) {
  bool lost = !outcome && !storage::is_transient(outcome.error()) &&
              here_.log_dir_failures->report(here_, directory, outcome.error());
  if (!lost && outcome_) outcome_ = outcome;
  leave();
}

void RemovedTopics::leave() {
  if (--pending_ > 0) return;
  if (outcome_) partitions_.clear();
  done_(owner_, outcome_);
}

}  // namespace pelton::broker
