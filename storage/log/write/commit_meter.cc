#include "storage/log/write/commit_meter.h"

#include <utility>

#include "storage/file/disk_scheduler.h"
#include "storage/log/core/log_parts.h"

namespace pelton::storage {
namespace {

// A shard writes to the shared sums at most this often.
constexpr uint64_t kTrafficReportNs = 10'000'000;
constexpr uint64_t kSharePeriodsPerSecond = 4;
constexpr uint64_t kSharePeriodNs = 1'000'000'000 / kSharePeriodsPerSecond;
// A log keeps its share for this long, so one near a threshold does not alternate.
constexpr uint64_t kShareKeptNs = 1'000'000'000;
// A log below one of this many parts of the load would get too few bytes into each commit to be worth an operation.
constexpr uint64_t kMediumShareDivisor = 512;
// A log with small requests is large from one of this many parts on.
constexpr uint64_t kLargeShareDivisor = 64;

LoadShare share_of(const Log::Parts& log) {
  const RecentLoad& load = log.sync.journal().load;
  const uint64_t now_ns = log.storage.loop.now_ns();
  if (now_ns < load.large_until_ns) return LoadShare::kLarge;
  return now_ns < load.medium_until_ns ? LoadShare::kMedium : LoadShare::kSmall;
}

}  // namespace

bool CommitMeter::uses_groups(const Log::Parts& log) {
  return log.home->scheduler->commit_choice().uses_groups(share_of(log));
}

void CommitMeter::note_append(Log::Parts& log, uint64_t bytes) {
  const uint64_t now_ns = log.storage.loop.now_ns();
  CommitChoice& choice = log.home->scheduler->commit_choice();
  RecentLoad& load = log.sync.journal().load;
  if (now_ns >= load.period_ns + kSharePeriodNs) {
    load.period_ns = now_ns;
    load.bytes = 0;
    load.has_bulk = false;
  }
  load.bytes += bytes;
  const uint64_t all_bytes = choice.load() / kSharePeriodsPerSecond;
  if (load.bytes >= all_bytes / kMediumShareDivisor) {
    load.medium_until_ns = now_ns + kShareKeptNs;
    if (load.has_bulk || load.bytes >= all_bytes / kLargeShareDivisor) load.large_until_ns = load.medium_until_ns;
  }

  traffic_.bytes += bytes;
  if (const LoadShare share = share_of(log); share != LoadShare::kSmall) {
    (share == LoadShare::kLarge ? traffic_.large_bytes : traffic_.medium_bytes) += bytes;
  }
  if (now_ns < reported_ns_ + kTrafficReportNs) return;
  reported_ns_ = now_ns;
  choice.report(std::exchange(traffic_, {}), now_ns);
}

void CommitMeter::set_waiting(uint64_t bytes, uint64_t now_ns) {
  const uint64_t now_us = now_ns / 1000;
  traffic_.waiting_byte_us += std::exchange(waiting_bytes_, bytes) * (now_us - waiting_since_us_);
  waiting_since_us_ = now_us;
}

}  // namespace pelton::storage
