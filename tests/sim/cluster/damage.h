// Silent damage to stored batches: flipped bits and sectors that cannot be read. The brokers may be running.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/sim/cluster/cluster.h"

namespace pelton::sim {

// The CRC covers only the last of these.
enum class BatchField : uint8_t { kBaseOffset, kLength, kLeaderEpoch, kMagic, kRecords };

struct StoredBatch {
  [[nodiscard]] uint64_t bits_in(BatchField field) const;

  int32_t broker = 0;
  Route route;
  std::string path;
  size_t position = 0;
  size_t size = 0;
  int64_t base_offset = 0;
  int64_t next_offset = 0;
  int32_t leader_epoch = 0;
};

class Damage {
 public:
  explicit Damage(Cluster& cluster) : cluster_(cluster) {}

  // Lists a replica's batches as they were written.
  [[nodiscard]] std::vector<StoredBatch> batches(int32_t broker, const Route& route) const;
  // Returns whether the batch's leader epoch, with this bit flipped, may contradict none of its neighbors. A segment's
  // only batch has none, and compaction is sure to keep only the first batch of each epoch.
  [[nodiscard]] bool may_hide_epoch(const StoredBatch& batch, uint64_t bit, bool compacted) const;
  // Bit 0 is the lowest one of the field's last byte.
  void flip_bit(const StoredBatch& batch, BatchField field, uint64_t bit);
  void make_unreadable(const StoredBatch& batch);

  // Returns whether the replica's segments are free of damage, including any that it has copied.
  [[nodiscard]] bool is_intact(int32_t broker, const Route& route) const;
  // Describes damage that has not been healed, or returns an empty text.
  std::string unhealed();
  // Returns the fetched bytes up to the first batch with a flipped bit.
  [[nodiscard]] Bytes intact_prefix(Bytes records) const;
  // Call it when all damage is healed. A marker with a flipped base offset can equal an intact one of another
  // partition.
  void forget_flips() { flips_.clear(); }

 private:
  struct Flip {
    Route route;
    std::string prefix;  // These first bytes of the damaged batch identify it.
    BatchField field = BatchField::kRecords;
    size_t position = 0;
    uint8_t mask = 0;
  };

  [[nodiscard]] std::vector<std::string> segment_paths(int32_t broker, const Route& route) const;

  Cluster& cluster_;
  std::vector<Flip> flips_;
  std::vector<StoredBatch> unhealed_;
};

}  // namespace pelton::sim
