// VerifierPass verifies the logs of one log directory slowly, by topic name and partition, with one step in flight. It
// belongs to kCatalogShard, and has a single timer between two passes.
//
// The file `verifier-checkpoint` has a line with the time at which the last pass ended, followed by an offset
// checkpoint. The first entry is the position of the pass, or has the topic "." between passes. The others are
// findings, which are checked again after a restart. The file is not synced, because its loss only starts a new pass.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "broker/core/shard/sharded.h"
#include "broker/replica/verifier/verifier_shard.h"
#include "broker/replica/verifier/verifier_status.h"
#include "storage/file/paced_files.h"

namespace pelton::broker {

class VerifierPass {
 public:
  using Place = storage::OffsetCheckpointEntry;

  VerifierPass(BrokerShard& here, const storage::LogDir& directory, const Sharded<VerifierShard>& shards)
      : here_(here),
        directory_(directory),
        shards_(shards),
        files_(std::make_shared<storage::PacedFiles>(here.shard.io(), storage::DiskWork::kVerification,
                                                     directory.scheduler)) {}

  void start() { here_.start_timer(timer_, 0); }
  void remember_finding(const Place& place);
  [[nodiscard]] const storage::LogDir& directory() const { return directory_; }
  [[nodiscard]] VerifierStatus::Pass status() const;

 private:
  void advance();
  void load();
  void on_loaded(std::string_view text);
  void save();
  bool find_partition();
  void end_pass();
  void run_step(const Place& place);
  void on_step(VerifierShard::Plan plan);

  BrokerShard& here_;
  const storage::LogDir& directory_;
  const Sharded<VerifierShard>& shards_;
  std::shared_ptr<storage::PacedFiles> files_;
  bool loaded_ = false;
  uint64_t due_ns_ = 0;  // The pass starts or resumes at this time.
  int64_t finished_ms_ = 0;
  std::optional<Place> position_;  // It is empty between passes.
  size_t partitions_passed_ = 0;   // They include those of other directories and brokers.
  uint64_t bytes_ = 0;
  std::vector<Place> findings_;
  std::vector<Place> rechecks_;  // These findings of an earlier process come before the pass, from the back.
  std::shared_ptr<storage::LogVerification> verification_;
  bool saving_ = false;
  bool unsaved_ = false;
  uint64_t save_interval_ns_ = 0;
  uint64_t save_at_ns_ = 0;
  Timer timer_ = Timer::bind<&VerifierPass::advance>(this);
  Lifetime lifetime_;
};

}  // namespace pelton::broker
