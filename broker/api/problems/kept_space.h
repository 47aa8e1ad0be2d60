// KeptSpace measures the space that -stray directories and *.cut files take in each log directory.
//
// An operator may add and remove these files, so only a scan of all partition directories finds them. A scan runs on a
// file thread, and only for a request. Its result serves all requests for 50 times as long as the scan took, up to
// 5 minutes, so the scans take about 2% of one thread for each directory, whatever the rate of requests.
//
// It belongs to kCatalogShard. The callers that wait are requests in flight, which bounds their number.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "broker/core/shard/lifetime.h"
#include "broker/core/shard/shard_calls.h"
#include "reactor/core/timer_wheel.h"
#include "storage/dir/kept_file_scan.h"

namespace pelton::broker {

// It has an entry for each of LogDirs::places(), which is empty if the figures are unknown.
using KeptSpaceReport = std::vector<std::optional<storage::KeptBytes>>;

// Any shard may call it. `done` runs later on that shard, and within about 1 s even if a disk hangs.
void measure_kept_space(BrokerShard& here, std::move_only_function<void(KeptSpaceReport)> done);

class KeptSpace {
 public:
  explicit KeptSpace(BrokerShard& here);

  void measure(CallReply<KeptSpaceReport> reply);

 private:
  struct Directory {
    std::optional<storage::KeptBytes> bytes;  // It is the result of the last scan, unless that has failed.
    uint64_t started_ns = 0;
    uint64_t ended_ns = 0;
    uint64_t next_scan_ns = 0;
    bool scanning = false;
  };

  void continue_scan(size_t index, const std::shared_ptr<storage::KeptFileScan>& scan);
  void end_scan(Directory& directory, std::optional<storage::KeptBytes> bytes);
  void respond_if_idle();
  void respond();

  BrokerShard& here_;
  std::vector<Directory> directories_;
  std::vector<CallReply<KeptSpaceReport>> waiting_;
  Timer deadline_ = Timer::bind<&KeptSpace::respond>(this);
  Lifetime lifetime_;
};

}  // namespace pelton::broker
