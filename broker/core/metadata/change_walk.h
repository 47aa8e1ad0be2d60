// ChangeWalk visits the partitions that differ between successive catalogs, as long work of one shard.
//
// A small change is visited inside follow(). Catalogs that arrive during a walk share the next one, so a visit may get
// an outdated state of its partition. It should use only the ids, and look the current state up.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "broker/core/metadata/snapshot.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

class ChangeWalk {
 public:
  // Both scopes include the partitions of new and of removed topics.
  enum class Scope : uint8_t {
    kTopics,      // It has every partition of a changed topic.
    kPartitions,  // It has only those whose own state or configuration has changed.
  };
  using Visit = std::function<void(const TopicInfo& topic, const PartitionInfo& partition)>;

  ChangeWalk(WorkBudget& budget, Scope scope, Visit visit) : budget_(budget), scope_(scope), visit_(std::move(visit)) {}

  // Visits the changes up to `newest`. Everything in the first catalog counts as new.
  void follow(std::shared_ptr<const CatalogSnapshot> newest);
  // Drops the changes up to `catalog`. If that is null, the next catalog is the first. A visit must not call this.
  void skip_to(std::shared_ptr<const CatalogSnapshot> catalog);
  // Returns whether `catalog` is the newest one and all changes have been visited.
  [[nodiscard]] bool has_reached(const std::shared_ptr<const CatalogSnapshot>& catalog) const {
    return !walking_ && newest_ == catalog;
  }

 private:
  void run();
  void begin_walk();
  // Returns whether the walk from before_ to after_ is complete.
  bool continue_walk(WorkStep& step);
  // Returns the topic's state before the walk if single partitions can be compared with it, or else null.
  [[nodiscard]] const TopicInfo* comparable(const TopicInfo& topic) const;

  WorkBudget& budget_;
  const Scope scope_;
  Visit visit_;
  std::shared_ptr<const CatalogSnapshot> before_;
  std::shared_ptr<const CatalogSnapshot> after_;
  std::shared_ptr<const CatalogSnapshot> newest_;
  std::vector<const TopicInfo*> topics_;  // The removed topics come first.
  size_t removed_ = 0;
  size_t topic_ = 0;
  size_t partition_ = 0;
  bool walking_ = false;
  DeferredWork rest_ = DeferredWork::bind<&ChangeWalk::run>(this);
};

}  // namespace pelton::broker
