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
//   1. on shard 0, or before the loops run:  auto writer = CatalogWriter::open(here);    // blocking
//      here.catalog_writer = writer.get();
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
#include "broker/control/controller/removed_topics.h"
#include "broker/control/publication/publication.h"
#include "broker/core/config/broker_config.h"
#include "broker/core/metadata/metadata_record.h"
#include "broker/core/metadata/replay.h"
#include "broker/core/metadata/snapshot.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/producer_id_source.h"
#include "broker/replica/partition/partition.h"
#include "reactor/base/intrusive_list.h"
#include "reactor/core/timer_wheel.h"
#include "storage/log/cold_read.h"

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
  // Puts the records that make the change into `records`, or none. `state` has all earlier changes.
  virtual void plan(const CatalogReplay& state, MetadataRecords& records) = 0;
  // The records are in the log for good, whatever done() will say: a shard may not be able to follow.
  virtual void committed() {}
  // Writes at most `limit` further audit lines of a committed change. Returns whether all of them are written.
  virtual bool audit_some(size_t /*limit*/) { return true; }
  // kNone: committed, and applied on every shard. Else nothing was changed, or (kKafkaStorageError) it
  // is not known whether it will be there after a restart.
  virtual void done(proto::ErrorCode error) = 0;
  // Returns the request that causes the change, or null. The log names its client.
  virtual const Request* origin() const { return nullptr; }

 private:
  friend class CatalogWriter;

  CatalogEvents events_;
};

class MetadataSnapshots;

class CatalogWriter final : public ProducerIdSource {
 public:
  static constexpr size_t kMaxWaiting = 1'000;
  // A larger change is the last one of its round, and is replayed in steps of this size after its commit.
  static constexpr size_t kMaxRecordsPerStep = 256;

  // Opens or creates the metadata log and replays it. The error is one sentence for the user.
  // `replayed` is the state that startup has already read from the log, or null.
  static Result<std::unique_ptr<CatalogWriter>, std::string> open(BrokerShard& here,
                                                                  std::unique_ptr<CatalogReplay> replayed);
  ~CatalogWriter();

  std::shared_ptr<const CatalogSnapshot> snapshot() const { return snapshot_; }
  const CatalogReplay& state() const { return *replay_; }
  const RemovedTopics& removed_topics() const { return removed_; }
  void start();
  void stop();
  Status close();
  Partition& metadata_log() { return *log_; }

  // Never calls the change back from inside. Takes it and returns nullptr; gives it back when too many
  // wait, or the writer has stopped or failed.
  [[nodiscard]] std::unique_ptr<CatalogChange> submit(std::unique_ptr<CatalogChange> change);

  // The id comes from a block that is committed.
  void next_producer_id(ProducerIdWaiter& waiter) override;

 private:
  class ProducerIdBlock;
  using Changes = IntrusiveList<CatalogChange, ChangeTag>;

  explicit CatalogWriter(BrokerShard& here);
  Result<void, std::string> load();
  void continue_log(bool empty, const std::vector<std::vector<uint8_t>>& bootstrap);

  bool check_log();
  bool repair_log();
  void watch_log();
  void on_watch();

  void wake_when_idle();
  void on_turn(int32_t);
  bool prefetch_checked_files();
  void plan_round();
  bool take(CatalogChange& change);
  bool refuse(CatalogChange& change, proto::ErrorCode error);
  void append(std::vector<uint8_t> batch, bool replay_later = false);
  void commit();
  void on_committed(proto::ErrorCode error);
  bool replay_some(size_t limit);
  bool audit_some(size_t limit);
  void on_step(int32_t);
  void give_up_round();
  void publish();
  void on_published(bool failed);
  void on_removal_overdue(uint64_t removal);
  void on_forgotten(uint64_t removal, Status outcome);
  void finish_round(proto::ErrorCode error);
  void end_all(Changes& changes, proto::ErrorCode error);
  void hand_out_producer_ids();
  void on_producer_ids(proto::ErrorCode error, int64_t first);

  BrokerShard& here_;
  const BrokerConfig from_files_;  // here_.config has the dynamic values too
  std::unique_ptr<CatalogReplay> replay_;
  std::unique_ptr<Partition> log_;
  std::unique_ptr<Partition> replaced_log_;  // A repair may run inside a callback of this log, so it is freed later.
  std::unique_ptr<MetadataSnapshots> snapshots_;
  std::shared_ptr<const CatalogSnapshot> snapshot_;

  Changes waiting_;
  size_t waiting_count_ = 0;
  Changes round_;
  std::map<uint64_t, Changes> overdue_deletions_;  // The key is the number of the removal that they wait for.
  std::vector<std::vector<uint8_t>> in_flight_;  // batches of this round, until they are committed
  std::optional<CatalogReplay::OpenBatch> unreplayed_;  // The last batch of in_flight_, if it is large.
  Completion step_ = Completion::bind<&CatalogWriter::on_step>(this);
  CommitWaiter commit_;
  Publication publication_;
  RemovedTopics removed_;
  Completion turn_ = Completion::bind<&CatalogWriter::on_turn>(this);
  Timer read_again_ = Timer::bind<&CatalogWriter::give_up_round>(this);
  Timer watch_ = Timer::bind<&CatalogWriter::on_watch>(this);
  int watches_left_ = 0;
  std::unique_ptr<storage::ColdRead> watch_read_;
  bool watch_reading_ = false;
  std::unique_ptr<storage::ColdRead> round_read_;
  bool round_reading_ = false;
  bool needs_repair_ = false;  // Nothing may be appended until repair_log() succeeds.
  bool refused_ = false;  // the metadata log did not take a batch of this round, or a shard did not follow
  bool removes_topics_ = false;  // this round
  bool holds_reserve_ = false;  // This round has borrowed the disk reserve.
  bool started_ = false;
  bool busy_ = false;    // a round is under way
  bool stopped_ = false;
  bool failed_ = false;  // the metadata log takes nothing more

  IntrusiveList<ProducerIdWaiter, ProducerIdWaiterTag> producer_id_waiters_;
  int64_t next_producer_id_ = 0;
  int64_t producer_id_block_end_ = 0;
  bool block_requested_ = false;
};

}  // namespace pelton::broker
