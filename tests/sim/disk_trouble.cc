#include "tests/sim/disk_trouble.h"

#include <algorithm>

namespace pelton::sim {
namespace {

constexpr double kStallChance = 0.01;
// A start reads and writes more than all else, in no time.
constexpr double kAtStart = 0.4;

}  // namespace

DiskTrouble::DiskTrouble(World& world, SimDisk& disk) : world_(world), disk_(disk) {
  if (world_.chance(0.25)) kinds_.push_back(Kind::kSync);
  if (world_.chance(0.25)) kinds_.push_back(Kind::kRead);
  if (world_.chance(0.2)) kinds_.push_back(Kind::kWrite);
  lasting_ = !kinds_.empty();
  if (world_.chance(0.35)) kinds_.push_back(Kind::kFull);
  stalls_ = world_.chance(0.3);
  if (stalls_) disk_.faults.sync_stall = disk_.faults.slow_work = kStallChance;
  if (world_.chance(0.3)) disk_.faults.short_write = 0.05;
  disk_.faults.no_direct_io = world_.chance(0.1);
  next_ns_ = possible() ? world_.now_ns() + world_.between(kSecond, 6 * kSecond) : UINT64_MAX;
}

bool DiskTrouble::explains(proto::ErrorCode error) const {
  using proto::ErrorCode;
  if (error == ErrorCode::kNotLeaderOrFollower && world_.now_ns() < not_leader_until_ns_) return true;
  return shows() && (error == ErrorCode::kKafkaStorageError || error == ErrorCode::kUnknownTopicOrPartition ||
                     error == ErrorCode::kUnknownTopicId || error == ErrorCode::kNotLeaderOrFollower);
}

void DiskTrouble::look() {
  if (world_.now_ns() < next_ns_) return;
  if (in_spell_)
    end();
  else
    begin();
}

void DiskTrouble::maybe_begin() {
  if (possible() && !in_spell_ && world_.chance(kAtStart)) begin();
}

void DiskTrouble::begin() {
  in_spell_ = true;
  uint64_t lasts = world_.between(50 * kMilli, kSecond);
  switch (kinds_[world_.below(kinds_.size())]) {
    case Kind::kSync:
      disk_.faults.sync_error = world_.chance(0.5) ? 0.05 : 0.3;
      break;
    case Kind::kRead:
      disk_.faults.read_error = world_.chance(0.7) ? 0.02 : 0.2;
      break;
    case Kind::kWrite:
      disk_.faults.write_error = world_.chance(0.5) ? 0.005 : 0.1;
      break;
    case Kind::kFull:
      disk_.set_space(world_.latency(0, 50'000));
      lasts = world_.between(100 * kMilli, 4 * kSecond);
      break;
  }
  world_.trace("the disk is in trouble", lasts);
  next_ns_ = world_.now_ns() + lasts;
  shows_until_ns_ = next_ns_ + kAftermathNs;
}

void DiskTrouble::end() {
  world_.trace("the disk is well");
  in_spell_ = false;
  disk_.faults.sync_error = disk_.faults.read_error = disk_.faults.write_error = 0.0;
  disk_.set_space(std::nullopt);
  shows_until_ns_ = world_.now_ns() + kAftermathNs;
  next_ns_ = world_.now_ns() + world_.between(500 * kMilli, 8 * kSecond);
}

void DiskTrouble::end_all() {
  if (in_spell_) end();
  // The refusals of the process that is about to be restarted may still be on their way.
  if (lasting_ || bad_start_) shows_until_ns_ = std::max(shows_until_ns_, world_.now_ns() + kSecond);
  lasting_ = false;
  disk_.faults.sync_stall = disk_.faults.slow_work = 0.0;
  next_ns_ = UINT64_MAX;
}

}  // namespace pelton::sim
