// Model: what the broker has promised: which record lies where, how far readers may see, which offsets were
// committed. Clients report what they are told and shown; the model says when two reports, or a report and
// a promise, do not go together.
//
// Owner: the run. One thread.
// What a promise is worth: on a synced topic an answer to acks=all and everything below a high watermark
// outlive any crash; an answer to acks=1 outlives a kill. On a page-cache topic both outlive a kill, none
// a power loss. `Moment` is taken when a request is sent: what is answered to a request from before a power
// loss says nothing about what is there after it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/group_model.h"
#include "tests/sim/ownership_model.h"
#include "tests/sim/record_id.h"
#include "tests/sim/share_model.h"
#include "tests/sim/transaction_model.h"
#include "tests/sim/world/sim_disk.h"
#include "tests/sim/world/world.h"

namespace pelton::sim {

inline constexpr int32_t kOffsetsPartitions = 3;

struct TopicSpec {
  std::string name;
  int32_t partitions = 1;
  bool synced = true;
  int32_t max_message_bytes = 1 << 20;
  bool transactional = false;  // TransactionModel checks such topics. They come after all others.
};

class Model {
 public:
  struct Moment {
    uint64_t power_losses = 0;
    int64_t high_watermark = 0;
    uint64_t synced_period = 0;
  };
  using Violation = std::function<void(const std::string&)>;

  Model(World& world, std::vector<TopicSpec> topics, Violation violation);

  const std::vector<TopicSpec>& topics() const { return topics_; }
  Moment moment(size_t topic, int32_t partition) const;
  // Returns the offset after the last record that a client knows of.
  int64_t known_end(size_t topic, int32_t partition) const;
  bool stale(size_t topic, const Moment& sent) const;

  // An answer gave this record this offset.
  void acked(size_t topic, int32_t partition, int64_t offset, const RecordId& id, int acks,
             const Moment& sent);
  // A producer has reported that the record is certainly not in the log.
  void never_written(const RecordId& id) { never_written_.insert(id); }
  // A fetch showed it.
  void saw(size_t topic, int32_t partition, int64_t offset, const RecordId& id, const Moment& sent);
  void saw_high_watermark(size_t topic, int32_t partition, int64_t offset, const Moment& sent);
  // A fetch at `offset` was answered OFFSET_OUT_OF_RANGE.
  void out_of_range(size_t topic, int32_t partition, int64_t offset, const Moment& sent);
  void crashed(CrashKind kind);
  // A page-cache topic is known to have flush.messages=1 between these two calls. A record that is sent with acks=all
  // and acknowledged within one such period survives a power loss, together with all records before it.
  void begin_synced_period(size_t topic) { synced_periods_[topic] = ++last_synced_period_; }
  void end_synced_period(size_t topic) { synced_periods_[topic] = 0; }
  // A clean shutdown makes every record durable.
  void shut_down_cleanly();

  GroupModel& groups() { return groups_; }
  OwnershipModel& owners() { return owners_; }
  TransactionModel& transactions() { return transactions_; }
  ShareModel& shares() { return shares_; }
  std::vector<PartitionId> transactional_partitions() const;

  // The whole partition as read at the end.
  void compare(size_t topic, int32_t partition, const std::vector<RecordId>& log, int64_t high_watermark);

  // --- committed offsets: one committer for each name ---
  void commit_tried(const std::string& name, int64_t offset);
  void commit_acked(const std::string& name, int64_t offset);
  int64_t committed(const std::string& name) const;
  // Offsets of this name are no longer known: their topic was deleted.
  void forget_commits(const std::string& name) { committed_.erase(name); }
  // Everything that was committed.
  std::vector<std::string> commit_names() const;
  // A fetch of the offset that was sent when `at_least` was acknowledged.
  void saw_committed(const std::string& name, int64_t offset, int64_t at_least);

  // A client saw what no broker may do, whatever was promised.
  void violation(const std::string& what) { violation_(what); }
  // A promise was broken.
  void breach(const std::string& what) {
    broken_ = true;
    violation_(what);
  }
  bool broken() const { return broken_; }

  uint64_t records_acked() const { return records_acked_; }
  uint64_t records_seen() const { return records_seen_; }
  uint64_t commits_acked() const { return commits_acked_; }
  uint64_t assignments() const { return groups_.assignments(); }
  uint64_t transactions_committed() const { return transactions_.committed(); }
  uint64_t refusals() const { return groups_.refusals(); }

 private:
  struct Place {
    RecordId id;
    bool strong = false;  // outlives every crash
  };
  struct Partition {
    std::map<int64_t, Place> at;
    std::map<RecordId, int64_t> where;
    int64_t high_watermark = 0;
  };
  struct Committed {
    int64_t tried = -1;
    int64_t acked = -1;
  };

  Partition& part(size_t topic, int32_t partition) { return partitions_[topic][partition]; }
  std::string name(size_t topic, int32_t partition) const;
  void place(size_t topic, int32_t partition, int64_t offset, const RecordId& id, bool strong,
             const char* how);
  static void lose(Partition& partition, bool synced);
  void compare_order(const std::string& partition_name, const std::vector<RecordId>& log);

  World& world_;
  std::vector<TopicSpec> topics_;
  Violation violation_;
  std::vector<std::map<int32_t, Partition>> partitions_;
  std::map<std::string, Committed> committed_;
  GroupModel groups_{[this](const std::string& what) { breach(what); }};
  OwnershipModel owners_{world_, [this](const std::string& what) { breach(what); }};
  TransactionModel transactions_{[this](const std::string& what) { breach(what); }};
  ShareModel shares_{world_, transactions_, [this](const std::string& what) { breach(what); }};
  std::set<RecordId> never_written_;
  std::vector<uint64_t> synced_periods_ = std::vector<uint64_t>(topics_.size());  // 0 means that there is none now.
  uint64_t last_synced_period_ = 0;
  bool broken_ = false;
  uint64_t power_losses_ = 0;
  uint64_t records_acked_ = 0;
  uint64_t records_seen_ = 0;
  uint64_t commits_acked_ = 0;
};

}  // namespace pelton::sim
