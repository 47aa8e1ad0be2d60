#include "broker/replica/partition/partition_remover.h"

#include <algorithm>

#include "broker/core/shard/broker_shard.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kDepartedPollNs = 10'000'000;

}  // namespace

PartitionRemover::PartitionRemover(BrokerShard& here, DirectoryChoice& choice, IsInUse is_in_use, NameFreed name_freed)
    : here_(here),
      choice_(choice),
      is_in_use_(std::move(is_in_use)),
      name_freed_(std::move(name_freed)),
      removal_(here.storage, std::bind_front(&PartitionRemover::on_removed, this)) {}

void PartitionRemover::remove(std::unique_ptr<Partition> partition, storage::LogRemoval::Files files) {
  if (!is_in_use_(*partition)) return dispose(*partition, files);
  // A worker uses paths, so it would damage the next log of the same name.
  const std::string name = partition->id().directory_name();
  departed_.emplace(name, Departed{std::move(partition), files});
  here_.shard.loop().timers().start(dispose_departed_, here_.shard.loop().now_ns());
}

bool PartitionRemover::holds(const std::string& topic, int32_t index) const {
  if (!departed_.empty() && departed_.contains(storage::TopicPartition{topic, index}.directory_name())) return true;
  return here_.config.cluster.catalog_may_lag() && removal_.size() > 0 && removal_.holds({topic, index});
}

void PartitionRemover::close() { here_.shard.loop().timers().cancel(dispose_departed_); }

void PartitionRemover::dispose_departed() {
  const size_t disposed = std::erase_if(departed_, [this](const auto& entry) {
    if (is_in_use_(*entry.second.partition)) return false;
    dispose(*entry.second.partition, entry.second.files);
    return true;
  });
  if (disposed > 0) {
    for (auto& [topics, done] : std::exchange(departure_waiters_, {})) after_departures(topics, std::move(done));
  }
  if (!departed_.empty()) here_.start_timer(dispose_departed_, kDepartedPollNs);
}

void PartitionRemover::after_departures(const storage::LogDeletion::TopicNames& topics, std::function<void()> done) {
  const auto is_awaited = [&](const auto& entry) { return topics.contains(entry.second.partition->id().topic); };
  if (std::ranges::none_of(departed_, is_awaited)) return done();
  departure_waiters_.emplace_back(topics, std::move(done));
}

void PartitionRemover::dispose(Partition& partition, storage::LogRemoval::Files files) {
  std::unique_ptr<storage::Log> log = partition.release_log();
  storage::LogDir* home = log->home();
  choice_.count(home, -1);
  if (!here_.config.cluster.catalog_may_lag()) {
    // The catalog's writer removes the checkpoint entries before it lets the name return (removed_topics.h).
    if (home != nullptr) home->delete_log(here_.storage, std::move(log), partition.id());
  } else if (home != nullptr) {
    removal_.remove(std::move(log), partition.id(), files);
  } else {
    name_freed_(partition.id());
  }
}

void PartitionRemover::on_removed(storage::LogDir& home, const storage::TopicPartition& id, Status outcome) {
  if (!outcome && !here_.disk_failures.report(here_, home, outcome.error())) {
    here_.notices.failed.tell("Cannot remove {} from {}: {}. Check the disk, then restart the broker",
                              id.directory_name(), home.path(), to_string(outcome.error()));
    unremoved_.insert(id.directory_name());
  }
  if (here_.config.cluster.catalog_may_lag()) name_freed_(id);
}

}  // namespace pelton::broker
