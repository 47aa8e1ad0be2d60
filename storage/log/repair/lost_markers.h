// Replaces transaction markers that are lost in holes (docs/design/recovery.md#lost-markers). Without its marker, a
// transaction would get the outcome of its producer's next one, which could show aborted records to consumers.
//
// `pelton-cli log repair` and a running log that accepts a loss both use it. Everything here blocks, on any thread.
//
// A producer snapshot, an epoch or the transaction index can show that a transaction has ended. It then gets an abort
// marker if the index lists it or may be incomplete, and otherwise a commit marker. An index counts as incomplete if it
// is damaged, if it lacks an abort marker that survives, or if no producer snapshot follows it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "proto/records/batch.h"
#include "reactor/core/file_system.h"
#include "storage/log/core/log.h"
#include "storage/producer/producer_snapshot.h"
#include "storage/segment/segment.h"

namespace pelton::storage {

// The key is the offset of the batch.
using MarkerBatches = std::map<int64_t, std::vector<uint8_t>>;

// The caller adds the holes, passes the batches of their segments to check_index(), and then all batches to take().
class LostMarkers {
 public:
  // Describes a transaction that is open at a hole.
  struct Decision {
    enum class Kind : uint8_t {
      kStaysOpen,  // Nothing shows that it has ended, and its producer has written nothing since.
      kContinues,  // Nothing shows that it has ended before its producer's next batch.
      kNoPlace,    // It has ended, but no lost offset is left for its marker.
      kAborted,
      kCommitted,
    };
    Kind kind = Kind::kStaysOpen;
    int64_t producer_id = -1;
    int64_t last_offset = 0;
    int64_t segment_base = 0;  // This segment has the first hole after that offset.
    int64_t marker_offset = -1;
  };

  // Reads the transaction indexes among the files of a partition's directory.
  LostMarkers(FileSystem& files, std::string directory, const std::vector<std::string>& file_names);

  void add_hole(OffsetRange hole, int64_t segment_base, bool has_bytes);
  // Adopts the open transactions of the last valid snapshot at or before `offset`, and returns its offset or 0.
  int64_t start_before(int64_t offset);
  // Returns the offset of the first snapshot at or after `offset`, or INT64_MAX.
  [[nodiscard]] int64_t next_snapshot(int64_t offset) const;
  // These two need the whole of a control batch, and only the header of any other.
  void check_index(int64_t segment_base, const proto::BatchView& batch);
  void take(const proto::BatchView& batch);
  // Call it when take() has got the batches below `end`.
  void finish(int64_t end = INT64_MAX);

  [[nodiscard]] const MarkerBatches& markers() const { return markers_; }
  [[nodiscard]] const std::vector<Decision>& decisions() const { return decisions_; }

 private:
  struct Open {
    int64_t last_offset = 0;
    int64_t timestamp = 0;
    int16_t epoch = 0;
  };
  struct Lost {
    int64_t end_offset = 0;
    int64_t segment_base = 0;
    // The transaction index lists every abort in the hole, so any other marker was a commit.
    bool aborts_known = false;
  };

  const ProducerState* snapshot_at(int64_t offset);
  bool ended_by_snapshot(int64_t producer, const Open& open, int64_t offset, int64_t limit);
  void settle(int64_t producer, const Open& open, int64_t limit, bool ended);
  [[nodiscard]] bool is_free(int64_t offset) const;
  [[nodiscard]] bool is_abort(int64_t offset) const;

  FileSystem& files_;
  std::string directory_;
  std::map<int64_t, Lost> lost_;                            // The key is the first offset.
  std::map<std::pair<int64_t, int64_t>, int64_t> aborted_;  // Maps a producer and its marker to the first offset.
  std::set<int64_t> unreliable_indexes_;
  std::set<int64_t> snapshots_;
  std::optional<ProducerState> snapshot_;
  int64_t snapshot_offset_ = -1;
  std::map<int64_t, Open> open_;  // The key is the producer ID.
  MarkerBatches markers_;
  std::vector<Decision> decisions_;
};

// Finds the markers for the holes of one segment of a running log. It reads only the batch headers between the producer
// snapshots around the holes.
struct MarkerSearch {
  struct Source {
    int64_t base_offset = 0;
    int64_t end_offset = 0;
    uint64_t size = 0;
    std::vector<DamagedSpan> damage;
  };

  [[nodiscard]] Result<MarkerBatches> run(FileSystem& files) const;

  std::string directory;
  std::vector<Source> segments;
  std::vector<OffsetRange> holes;  // They ascend, and there is at least one.
  int64_t segment_base = 0;
  bool has_bytes = false;  // The holes are damaged batches, not missing segments.
};

}  // namespace pelton::storage
