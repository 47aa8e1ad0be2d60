// PartitionCreator adds the partitions that the catalog places on one shard, within the work budget. It retries
// those that cannot be created, and adds a replica when a removed log has released its name.
//
// It belongs to that shard's PartitionSet.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/replica/partition/partition_factory.h"
#include "broker/replica/partition/partition_remover.h"
#include "broker/replica/partition/topic_walk.h"
#include "reactor/core/timer_wheel.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

class PartitionSet;

class PartitionCreator {
 public:
  using Opened = std::function<void(const Result<void, std::string>& outcome)>;

  PartitionCreator(BrokerShard& here, PartitionSet& set, PartitionFactory& factory, const PartitionRemover& remover)
      : here_(here), set_(set), factory_(factory), remover_(remover) {}

  // These implement PartitionSet's methods of the same names. `next` must live until `done` is called.
  void load(const CatalogSnapshot& first);
  void open(const CatalogSnapshot& next, Opened done);
  // Continues the work that open() has paused. Call it when the set has taken that catalog over.
  void resume();
  void free_name(const storage::TopicPartition& id);
  // Moves the partitions whose files are being created into the set, and waits for those files.
  void close();

  // Returns how many partitions of the catalog belong here and could not be created yet.
  [[nodiscard]] size_t uncreated() const { return uncreated_; }

 private:
  // The state of an open() that is in progress.
  struct Opening {
    TopicWalk walk;  // It fills `missing`.
    std::vector<std::pair<const TopicInfo*, const PartitionInfo*>> missing;
    size_t at = 0;
    Opened done;
    Result<void, std::string> outcome;
    size_t failures = 0;
    // These partitions join the set when a worker has created their files.
    std::vector<std::unique_ptr<Partition>> creating;
    bool overdue = false;  // A disk has taken too long, so further partitions do not wait for their files.
  };

  // Returns whether the partition belongs here, is not in the set, and can be added now.
  bool is_missing(const TopicInfo& topic, const PartitionInfo& info);
  // Returns the topics of `next` that may have missing partitions.
  [[nodiscard]] std::vector<const TopicInfo*> candidates(const CatalogSnapshot& next) const;
  void defer(DeferredWork& work);
  void open_some();
  void on_files_created(Partition& partition, Status created);
  void on_creation_overdue();
  void note_failure(Uuid topic_id, int32_t index, std::string error);
  storage::MakeFiles when_to_create(const TopicInfo& topic, const storage::LogDir* home);
  Result<void, std::string> add_new(const TopicInfo& topic, const PartitionInfo& info);
  Result<void, std::string> add(const TopicInfo& topic, const PartitionInfo& info,
                                const PartitionFactory::Place& place);
  void add_freed();
  void start_retry(uint64_t delay_ns);
  void on_retry();
  void retry_some();

  BrokerShard& here_;
  PartitionSet& set_;
  PartitionFactory& factory_;
  const PartitionRemover& remover_;
  std::optional<Opening> opening_;
  // This counts the new logs of each directory since load(), open() or a retry began.
  boost::unordered_flat_map<const storage::LogDir*, uint64_t> created_;
  size_t uncreated_ = 0;  // While it is above 0, the next open() checks every topic.
  uint64_t retry_delay_ns_ = 0;
  TopicWalk retry_walk_;
  size_t retry_failures_ = 0;  // The current retry has failed for this many partitions.
  std::string first_failure_;
  std::string logged_failure_;
  std::vector<storage::TopicPartition> freed_;  // A replica may be waiting for one of these names.
  DeferredWork add_freed_ = DeferredWork::bind<&PartitionCreator::add_freed>(this);
  Timer retry_ = Timer::bind<&PartitionCreator::on_retry>(this);
  Timer creation_overdue_ = Timer::bind<&PartitionCreator::on_creation_overdue>(this);
  DeferredWork open_more_ = DeferredWork::bind<&PartitionCreator::open_some>(this);
  DeferredWork retry_more_ = DeferredWork::bind<&PartitionCreator::retry_some>(this);
};

}  // namespace pelton::broker
