// DiskLookups runs the lookups of a background task that visits logs on several disks (cold_read.h). Each log directory
// has at most one read in flight, so the task can go on with other directories while one of them hangs.
//
// The shard of the logs owns the object. Its destructor waits for the reads in flight.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <utility>

#include "storage/log/core/log_home.h"
#include "storage/log/read/cold_read.h"

namespace pelton::storage {

class DiskLookups {
 public:
  // It is called when the read of a directory has ended. The lookup that needed it should be the next one there.
  using Resume = std::function<void(const LogHome* home)>;

  DiskLookups(ShardStorage& storage, Resume resume) : storage_(storage), resume_(std::move(resume)) {}
  DiskLookups(const DiskLookups&) = delete;
  DiskLookups& operator=(const DiskLookups&) = delete;
  ~DiskLookups() { resume_ = nullptr; }

  [[nodiscard]] bool reading(const LogHome* home) const {
    const auto disk = disks_.find(home);
    return disk != disks_.end() && disk->second.reading;
  }

  // Returns whether the lookup found everything in memory. Otherwise its result means nothing, and a read has started.
  // The directory must not be reading already.
  template <class Lookup>
  bool run(const LogHome* home, const Lookup& lookup) {
    Disk& disk = disks_.try_emplace(home, *this, home).first->second;
    disk.reading = !run_lookup(storage_, disk.cold, &disk, &on_read, lookup);
    return !disk.reading;
  }

 private:
  struct Disk {
    Disk(DiskLookups& its_owner, const LogHome* its_home) : owner(its_owner), home(its_home) {}

    DiskLookups& owner;
    const LogHome* home;
    bool reading = false;
    std::unique_ptr<ColdRead> cold;
  };

  static void on_read(void* context) {
    auto& disk = *static_cast<Disk*>(context);
    disk.reading = false;
    if (disk.owner.resume_) disk.owner.resume_(disk.home);
  }

  ShardStorage& storage_;
  Resume resume_;
  std::map<const LogHome*, Disk> disks_;
};

}  // namespace pelton::storage
