// SimBucket holds the objects of a run, and decides what happens to each request. It outlives all brokers.
#pragma once

#include <bitset>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "storage/remote/manifest.h"
#include "storage/remote/object_names.h"
#include "tests/sim/world/sim_network.h"

namespace pelton::sim {

// Each planted fault makes the store or the broker do something other than the checks expect.
enum class TierFault : uint8_t { kNone, kLostUploads, kIgnoredDeletions, kLostAborts, kEarlyRetention };

class SimBucket {
 public:
  static constexpr const char* kPrefix = "tier/";

  struct Fate {
    enum class Kind : uint8_t { kServed, kRejected, kResponseLost, kLate };
    Kind kind = Kind::kServed;
    uint64_t request_ns = 0;
    uint64_t response_ns = 0;
  };
  struct Copy {
    std::bitset<storage::kObjectKinds.size()> objects;
    storage::Manifest manifest;
  };
  using Copies = std::map<std::pair<int64_t, Uuid>, Copy>;  // The key is the start offset and the segment id.

  SimBucket(World& world, TierFault planted) : world_(world), planted_(planted) {}

  // It runs inside a broker's event loop when a request starts, and again before its response is delivered. `step` is
  // the kind that counts the faults at this request.
  std::function<void(Fault step, MachineId machine, const storage::RemotePartition& partition)> on_step;
  bool down = false;  // Directed cases set it to make every request fail.

  World& world() { return world_; }
  TierFault planted() const { return planted_; }
  // Between these two calls, periods with drawn faults alternate with healthy ones.
  void begin_faults();
  void end_faults();
  // Returns whether a broker may still report a failed request, or a late write may still arrive.
  bool recently_failed() const { return world_.now_ns() < failures_show_until_ns_; }
  bool has_damaged_downloads() const { return world_.tally()[Fault::kDamagedDownload] > 0; }

  Fate draw_fate(MachineId machine);
  void note_failure();
  void apply_late(std::function<void()> change);
  void maybe_damage(std::vector<uint8_t>& batches);

  void put(const std::string& key, std::vector<uint8_t> bytes);
  void remove(const std::string& key);
  // Returns null if there is no such object.
  const std::vector<uint8_t>* find(const std::string& key) const;
  bool was_ever_removed(const std::string& key) const { return removed_.contains(key); }
  storage::ObjectPage list(const std::string& prefix, const std::string& token);

  const std::map<std::string, std::vector<uint8_t>>& objects() const { return objects_; }
  const Copies& copies(Uuid topic_id, int32_t index) { return copies_[{topic_id, index}]; }

 private:
  void next_period();
  Copy& copy_of(const storage::ObjectName& name);

  World& world_;
  const TierFault planted_;
  std::map<std::string, std::vector<uint8_t>> objects_;
  std::map<std::pair<Uuid, int32_t>, Copies> copies_;
  std::set<std::string> removed_;
  bool has_faults_ = false;
  bool damages_ = false;
  double fault_chance_ = 0;
  MachineId spared_ = -1;  // The faults of this period do not affect this machine.
  uint64_t failures_show_until_ns_ = 0;
};

}  // namespace pelton::sim
