// CatalogWriter: the only door to change what the cluster's metadata says.
//
// A change plans metadata records against the state after all earlier changes; they are appended to
// __cluster_metadata-0, committed, applied by replay, and the change is done when every shard shows them:
// first each shard creates its new partitions, then each takes over the new snapshot, so that a client which
// sees a topic can use it through every shard. Changes that come while a round is under way wait (bounded)
// and go together in the next. A round that removes topics ends with a sync of the file system, and makes
// none: when a name comes again, nothing of the deleted topic is left on disk that speaks of it. If one of
// several disks takes too long for that, only the deletions go on waiting (removed_topics.h).
//
// Owner shard: kCatalogShard. Lifetime: from start-up until its shard's loop has stopped.
//
// How the server uses it (server.cc), all before the listeners open:
//   1. on shard 0, or before the loops run:  writer.open(replayed);    // blocking
//   2. on every shard:  here.use_catalog(writer.snapshot());  here.partitions->load(here.catalog);
//   3. on shard 0, when all have done so:  writer.start();
//   Shutdown, on shard 0:  writer.stop() when nothing will ask for changes any more (what waits is
//   answered with an error); metadata_log() goes into the checkpoints like every partition; then close().
//   Every shard's context must be its BrokerShard (Shard::set_context).
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/control/controller/catalog_events.h"
#include "broker/control/controller/catalog_log.h"
#include "broker/control/controller/initial_users.h"
#include "broker/control/controller/removed_topics.h"
#include "broker/control/publication/publication.h"
#include "broker/core/metadata/metadata_record.h"
#include "broker/core/metadata/replay.h"
#include "broker/core/metadata/snapshot.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition.h"
#include "reactor/base/intrusive_list.h"
#include "reactor/core/timer_wheel.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

// One change: made on the heap by whoever wants it, owned by the writer from submit() on, and destroyed
// after done().
struct ChangeTag;
class CatalogChange : public ListHook<ChangeTag> {
 public:
  virtual ~CatalogChange() = default;
  // Makes no topic and no partition: may go in one round with changes that remove topics.
  virtual bool makes_nothing() const { return false; }
  // Returns whether the change can free disk space. Such a change may use the reserve of a full disk.
  virtual bool frees_space() const { return false; }
  // Returns whether the change deletes topics, and therefore is done only when their names can be used again.
  virtual bool deletes_topics() const { return false; }
  // Puts the records that make the change into `records`, or none. `state` has all earlier changes. Returns false if
  // the step must yield, and is then called again with the same records. A plan keeps no pointer into `state`
  // meanwhile, because the state goes on changing while a change is only validated. done() may come before the plan is
  // complete.
  virtual bool plan(const CatalogReplay& state, MetadataRecords& records, WorkStep& step) = 0;
  // The records are in the log for good, whatever done() will say: a shard may not be able to follow.
  virtual void committed() {}
  // Writes the next audit line of a committed change. Returns false if none was left.
  virtual bool audit_next() { return false; }
  // kNone: committed, and applied on every shard. Else nothing was changed, or (kKafkaStorageError) it
  // is not known whether it will be there after a restart.
  virtual void done(proto::ErrorCode error) = 0;
  // Returns the request that causes the change, or null. The log names its client.
  virtual const Request* origin() const { return nullptr; }

 private:
  friend class CatalogWriter;

  CatalogEvents events_;
};

class DiskSpace;

class CatalogWriter {
 public:
  static constexpr size_t kMaxWaiting = 1'000;
  // `disk_space` is null if the server keeps no disk reserve.
  CatalogWriter(BrokerShard& here, storage::LogStarts& log_starts, DiskSpace* disk_space);
  ~CatalogWriter();
  // Opens the metadata log (CatalogLog::open) and adds the startup records. The error is one sentence for the user.
  Result<void, std::string> open(std::unique_ptr<CatalogReplay> replayed);

  std::shared_ptr<const CatalogSnapshot> snapshot() const { return log_.snapshot(); }
  const CatalogReplay& state() const { return log_.state(); }
  const RemovedTopics& removed_topics() const { return removed_; }
  void start();
  void stop();
  Status close() { return log_.close(); }
  Partition& metadata_log() { return log_.partition(); }

  // Never calls the change back from inside. Takes it and returns nullptr; gives it back when too many
  // wait, or the writer has stopped or failed.
  [[nodiscard]] std::unique_ptr<CatalogChange> submit(std::unique_ptr<CatalogChange> change);

 private:
  using Changes = IntrusiveList<CatalogChange, ChangeTag>;
  struct Plan {
    MetadataRecords records;
    bool complete;
  };

  void continue_log(bool empty, const std::vector<std::vector<uint8_t>>& bootstrap);

  void wake_when_idle();
  void on_turn(int32_t);
  void plan_round();
  void continue_planning();
  bool start_next_change();
  // These return false if the step must yield.
  bool plan_current(WorkStep& step);
  bool replay(WorkStep& step);
  bool audit(WorkStep& step);
  void append_current();
  void refuse(CatalogChange& change, proto::ErrorCode error);
  void append_at_startup(std::vector<uint8_t> batch);
  void end_planning();
  void commit();
  void on_committed(proto::ErrorCode error);
  void complete_round();
  void give_up_round();
  void publish();
  void on_published(bool failed);
  void on_removal_overdue(uint64_t removal);
  void on_forgotten(uint64_t removal, Status outcome);
  void finish_round(proto::ErrorCode error);
  void end_all(Changes& changes, proto::ErrorCode error);

  BrokerShard& here_;
  DiskSpace* disk_space_;
  CatalogLog log_;

  Changes waiting_;
  size_t waiting_count_ = 0;
  Changes round_;
  size_t candidates_ = 0;   // The round may take this many further waiting changes.
  size_t round_bytes_ = 0;
  std::optional<Plan> current_;  // It belongs to the last change of round_.
  bool unaudited_ = false;       // The round is committed, but its audit lines may be incomplete.
  std::map<uint64_t, Changes> overdue_deletions_;  // The key is the number of the removal that they wait for.
  DeferredWork planning_ = DeferredWork::bind<&CatalogWriter::continue_planning>(this);
  DeferredWork completion_ = DeferredWork::bind<&CatalogWriter::complete_round>(this);
  CommitWaiter commit_;
  Publication publication_;
  RemovedTopics removed_;
  Completion turn_ = Completion::bind<&CatalogWriter::on_turn>(this);
  Timer read_again_ = Timer::bind<&CatalogWriter::give_up_round>(this);
  InitialUsers initial_users_;
  bool refused_ = false;  // the metadata log did not take a batch of this round, or a shard did not follow
  bool removes_topics_ = false;  // this round
  bool holds_reserve_ = false;  // This round has borrowed the disk reserve.
  bool started_ = false;
  bool busy_ = false;    // a round is under way
  bool stopped_ = false;
};

}  // namespace pelton::broker
