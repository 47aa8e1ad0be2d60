#include "broker/replica/partition/read_watch.h"

#include <algorithm>
#include <cstdint>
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
  if (!stalled.files.empty()) report(stalled.files);
  if (stalled.paths.empty()) return;
  // Only the owner of a log looks up its files by name.
  std::set<std::string> directories;
  for (const std::string& path : stalled.paths) directories.insert(path.substr(0, path.rfind('/')));
  here_.partitions->for_each([&](Partition& partition) {
    if (!directories.contains(partition.log().directory())) return;
    here_.partitions->report_impairment(partition, Impairment::kUnreadable);
  });
}

void ReadWatch::report(std::span<const FileFd> files) {
  if (here_.stopping) return;
  for (ShardId id = 0; id < here_.shard.count(); ++id)
    here_.peer(id).partitions->read_watch().receive(here_.shard, files);
}

void ReadWatch::receive(Shard& from, std::span<const FileFd> files) {
  const std::lock_guard lock(mutex_);
  if (reported_.empty()) from.send(here_.shard.id(), find_);
  const auto taken = files.first(std::min(files.size(), kMaxReportedFiles - reported_.size()));
  reported_.insert(reported_.end(), taken.begin(), taken.end());
}

void ReadWatch::find_replicas(Shard& /*shard*/) {
  std::vector<FileFd> files;
  {
    const std::lock_guard lock(mutex_);
    files.swap(reported_);
  }
  if (here_.stopping) return;
  std::ranges::sort(files);
  here_.partitions->for_each([&](Partition& partition) {
    if (partition.log().has_any_file(files)) here_.partitions->report_impairment(partition, Impairment::kUnreadable);
  });
}

}  // namespace pelton::broker
