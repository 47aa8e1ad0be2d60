// ObservedLog: the part of the metadata log that an observer has fetched, and the state that results from it.
//
// Batches above the high watermark are held back, because a new controller may replace them. A snapshot is replayed
// into a second state, which replaces the first one when it is complete. This class does no I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/core/metadata/metadata_copy_file.h"
#include "broker/core/metadata/replay.h"
#include "broker/core/metadata/snapshot_file.h"

namespace pelton::broker {

class ObservedLog {
 public:
  using Outcome = Result<void, std::string>;
  using MakeState = std::function<std::unique_ptr<CatalogReplay>()>;
  // It gets each applied batch that changes the metadata, and an empty one for a snapshot.
  using OnChange = std::function<void(Bytes batch, MetadataPosition position)>;

  // The controller's batches have at most 8 MiB.
  static constexpr size_t kMaxHeldBytes = size_t{64} << 20;

  struct Download {
    SnapshotName id;
    int64_t position = 0;
    bool complete = false;
    std::vector<uint8_t> partial_batch;
    std::unique_ptr<CatalogReplay> state;
  };

  // `self` is the broker that fenced_end() refers to.
  explicit ObservedLog(MakeState make_state, int32_t self = -1, OnChange on_change = nullptr);

  // Returns null while a batch is partly applied, since its records take effect together.
  CatalogReplay* state() { return open_ && !download_ ? nullptr : state_.get(); }
  [[nodiscard]] int64_t applied_end() const { return applied_.end_offset; }
  // Returns the end of the last batch during which the broker was fenced, or of a later snapshot, which hides fencings.
  [[nodiscard]] int64_t fenced_end() const { return fenced_end_; }
  // Returns the next offset to fetch and the epoch of the batch before it.
  [[nodiscard]] SnapshotName fetch_position() const { return held_.empty() ? applied_ : held_.back().end; }
  // Returns null unless a snapshot is being fetched.
  [[nodiscard]] const Download* download() const { return download_.get(); }

  // Applies about `limit` committed records. Returns true if none is left, and only then may the functions below be
  // called. After an error the state is unusable.
  Result<bool, std::string> apply_some(size_t limit);

  // Adds the records of a response that continues at fetch_position(). The batches before an error are kept.
  Outcome append(Bytes records, int64_t high_watermark);
  // Drops the uncommitted batches and an unfinished snapshot.
  void roll_back();
  void begin_snapshot(SnapshotName id);
  // Adds the bytes at Download::position of a snapshot that has `size` bytes.
  Outcome append_snapshot(Bytes piece, int64_t size);

 private:
  struct Batch {
    std::vector<uint8_t> bytes;
    SnapshotName end;
  };

  Outcome hold(proto::BatchIterator& batches);
  void note_fencing();
  void note_applied(const Batch& batch);
  Outcome install_snapshot();

  MakeState make_state_;
  int32_t self_;
  OnChange on_change_;
  int64_t fenced_end_ = 0;
  std::unique_ptr<CatalogReplay> state_;
  SnapshotName applied_{0, 0};
  int64_t committed_end_ = 0;
  std::deque<Batch> held_;
  size_t held_bytes_ = 0;
  std::optional<CatalogReplay::OpenBatch> open_;  // It points into the first of held_.
  std::unique_ptr<Download> download_;
};

}  // namespace pelton::broker
