#include "broker/replica/partition/read_watch.h"

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kReadCheckNs = 1'000'000'000;
constexpr uint32_t kChecksUntilReadsHang = 6;
constexpr size_t kMaxReportedFiles = 4096;

}  // namespace

void ReadWatch::start() { here_.start_timer(timer_, kReadCheckNs); }

void ReadWatch::check() {
  if (here_.stopping) return;
  start();
  const StalledReads stalled = here_.shard.io().stalled_reads(kChecksUntilReadsHang);
  if (!stalled.files.empty()) report(stalled.files, /*hanging=*/true);
  if (stalled.paths.empty()) return;
  // Only the owner of a log looks up its files by name.
  std::set<std::string> directories;
  for (const std::string& path : stalled.paths) directories.insert(path.substr(0, path.rfind('/')));
  here_.partitions->for_each([&](Partition& partition) {
    if (!directories.contains(partition.log().directory())) return;
    here_.partitions->report_impairment(partition, Impairment::kUnreadable);
  });
}

void ReadWatch::report(std::span<const FileFd> files, bool hanging) {
  if (here_.stopping) return;
  for (ShardId id = 0; id < here_.shard.count(); ++id)
    here_.peer(id).partitions->read_watch().receive(here_.shard, files, hanging);
}

void ReadWatch::receive(Shard& from, std::span<const FileFd> files, bool hanging) {
  const std::lock_guard lock(mutex_);
  if (hanging_.empty() && failed_.empty()) from.send(here_.shard.id(), find_);
  std::vector<FileFd>& reported = hanging ? hanging_ : failed_;
  const auto taken = files.first(std::min(files.size(), kMaxReportedFiles - reported.size()));
  reported.insert(reported.end(), taken.begin(), taken.end());
}

void ReadWatch::find_replicas(Shard& /*shard*/) {
  std::vector<FileFd> hanging;
  std::vector<FileFd> failed;
  {
    const std::lock_guard lock(mutex_);
    hanging.swap(hanging_);
    failed.swap(failed_);
  }
  if (here_.stopping) return;
  std::ranges::sort(hanging);
  std::ranges::sort(failed);
  here_.partitions->for_each([&](Partition& partition) {
    if (partition.log().find_file(hanging)) here_.partitions->report_impairment(partition, Impairment::kUnreadable);
    if (const std::optional<int64_t> base_offset = partition.log().find_file(failed)) {
      partition.log().report_read_error(*base_offset, {EIO});
      partition.on_read_failed({EIO});
    }
  });
}

}  // namespace pelton::broker
