// GroupWalk: one request about several groups. Each group is visited on the shard that coordinates it, shard
// after shard, within the shard's work budget; visits on one shard wait for their commits together.
//
// State of its request (make_state), on whatever shard that is: whoever holds the request owns the walk.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string_view>

#include "broker/coordinator/group_type/group_tasks.h"
#include "broker/coordinator/runtime/state_machine.h"
#include "broker/core/request/request.h"
#include "broker/network/net/large_answers.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker::group {

class GroupWalk {
 public:
  // One group of the request.
  class Item final : public coordinator::Continuation {
   public:
    size_t index() const { return index_; }
    // For a writer's after_pending() or after_commit(): the walk stays on this shard until it is told.
    coordinator::Continuation& wait();
    void done(proto::ErrorCode error) override;

   private:
    friend class GroupWalk;
    GroupWalk* walk_ = nullptr;
    size_t index_ = 0;
    ShardId shard_ = 0;
    bool queued_ = false;      // It waits in the queue of its group, and not for a commit.
    bool has_queued_ = false;
  };

  explicit GroupWalk(Request& request) : request_(request) {}
  GroupWalk(const GroupWalk&) = delete;
  GroupWalk& operator=(const GroupWalk&) = delete;

  // Before start(): how many groups there are at most, and each that has a coordinator. add() returns false
  // for one that has none.
  void expect(size_t groups);
  bool add(const BrokerShard& here, size_t index, std::string_view group_id);
  void start(BrokerShard& here);

 protected:
  ~GroupWalk() = default;
  Request& request() { return request_; }

  enum class Step {
    kDone,
    kAgain,    // there is more to do for this group, in a later turn
    kWait,     // The group is visited again when what item.wait() was given to has ended.
    kTooLarge  // of an answer that has to stand in line before it grows further: visits the group again
  };
  virtual Step visit(BrokerShard& here, Item& item, WorkStep& step) = 0;
  // Returns true, and visit() must then return kWait, if the group is busy with earlier requests.
  bool waits_for_group(GroupTasks& tasks, std::string_view group_id, Item& item);
  // Returns the cost of copying so many bytes, for a WorkStep.
  static size_t cost_of(size_t bytes);

  // For answers that may be many times their requests: the handler says so, and each visit asks before it copies.
  void may_be_large() { large_.emplace(request_); }
  const LargeAnswer& its_answer() const { return *large_; }
  void grow(size_t bytes) { large_->grow(bytes); }
  // finish() calls it before it takes this much more memory. If it returns true, the request has entered the queue of
  // large responses, and finish() must return. It is then called again.
  bool queues_for(size_t bytes);
  // What item.wait() was given to has ended.
  virtual void committed(size_t index, proto::ErrorCode error);
  // All have been visited, and nothing is waited for: answers the request.
  virtual void finish() = 0;

 private:
  static void walk_on(BrokerShard& here, Request& request);
  void walk(BrokerShard& here);
  // Whether nothing is waited for; otherwise the walk goes on when it has ended.
  bool all_committed(BrokerShard& here);

  Request& request_;
  std::optional<LargeAnswer> large_;
  std::span<Item> items_;  // by shard
  size_t count_ = 0;
  size_t at_ = 0;
  size_t outstanding_ = 0;
  BrokerShard* waiting_on_ = nullptr;
};

}  // namespace pelton::broker::group
