// CatalogLog: the metadata log of a single node, with its snapshot files and the state that its records produce. It
// rebuilds the files from that state if another process writes to them.
//
// CatalogWriter owns it, on kCatalogShard.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/control/controller/metadata_log.h"
#include "reactor/core/timer_wheel.h"
#include "storage/log/read/cold_read.h"

namespace pelton::broker {

class MetadataSnapshots;

class CatalogLog {
 public:
  // While `in_round` returns true, the state may be ahead of the snapshot, so the background check repairs nothing.
  CatalogLog(BrokerShard& here, std::function<bool()> in_round);
  ~CatalogLog();

  // Opens or creates the log and replays it, which blocks. `replayed` is the state that startup has read, or null.
  Result<OpenedMetadataLog, std::string> open(std::unique_ptr<CatalogReplay> replayed);
  Partition& partition() { return *log_; }
  [[nodiscard]] const CatalogReplay& state() const { return *replay_; }
  [[nodiscard]] const std::shared_ptr<const CatalogSnapshot>& snapshot() const { return snapshot_; }
  bool prepare_snapshot(WorkStep& step) { return replay_->prepare_snapshot(step); }
  void take_snapshot() { snapshot_ = replay_->snapshot(); }

  // Returns false if the log refuses the batch. Otherwise replay_some() has to complete it before the next one.
  bool append(std::vector<uint8_t> batch);
  // Returns whether the state now includes every batch.
  bool replay_some(size_t limit);
  [[nodiscard]] bool has_unreplayed() const { return unreplayed_.has_value(); }
  [[nodiscard]] bool has_batches() const { return !in_flight_.empty(); }
  // Returns whether a failed write has rolled back a batch that the state includes.
  [[nodiscard]] bool has_lost_batches() const;
  // Frees the appended batches when their commit has ended, and returns their size.
  size_t release_batches();
  // Starts a snapshot file if one is due. snapshot() must be current.
  void note_committed(size_t bytes);
  // Replaces the state with that of the committed records, which blocks.
  Result<void, ReplayFault> reload();

  // Returns whether the files that check() reads are in memory. Otherwise `resume` runs when more of them is.
  bool prefetch(std::function<void()> resume);
  // Repairs the log if another process has written to it. Returns whether it is intact. snapshot() must be current.
  bool check();
  // Frees the log that a repair has replaced. It must not be called inside a callback of that log.
  void free_replaced() { replaced_log_.reset(); }
  // Checks the log in the background for a minute.
  void watch();

  // A failed log takes no further batch.
  [[nodiscard]] bool failed() const { return failed_; }
  void fail() { failed_ = true; }
  void stop();
  Status close();
  // Ends a wait for a commit. The owner calls it while its waiter is still alive.
  void retire();

 private:
  bool repair();
  void on_watch();

  BrokerShard& here_;
  const BrokerConfig from_files_;  // here_.config also has the dynamic values.
  std::function<bool()> in_round_;
  std::unique_ptr<CatalogReplay> replay_;
  std::unique_ptr<Partition> log_;
  std::unique_ptr<Partition> replaced_log_;
  std::unique_ptr<MetadataSnapshots> snapshots_;
  std::shared_ptr<const CatalogSnapshot> snapshot_;
  std::vector<std::vector<uint8_t>> in_flight_;
  int64_t in_flight_end_ = 0;
  std::optional<CatalogReplay::OpenBatch> unreplayed_;  // It points into the last batch of in_flight_.
  Timer watch_ = Timer::bind<&CatalogLog::on_watch>(this);
  int watches_left_ = 0;
  std::unique_ptr<storage::ColdRead> watch_read_;
  bool watch_reading_ = false;
  std::unique_ptr<storage::ColdRead> prefetch_read_;
  std::function<void()> resume_;  // It is set while prefetch_read_ is in flight.
  bool needs_repair_ = false;     // Nothing may be appended until repair() succeeds.
  bool stopped_ = false;
  bool failed_ = false;
};

}  // namespace pelton::broker
