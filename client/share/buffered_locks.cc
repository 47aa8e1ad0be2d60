#include "client/share/buffered_locks.h"

#include <algorithm>

namespace pelton::client::detail {

void BufferedLocks::add(const AcquisitionPtr& source, std::span<const AcquiredReader::Range> ranges, uint64_t now_ns,
                        uint64_t duration_ns) {
  entries_[source] = {{ranges.begin(), ranges.end()}, now_ns, duration_ns > 0 ? duration_ns : uint64_t{INT64_MAX}};
}

void BufferedLocks::renew_older(uint64_t age_ns, uint64_t now_ns, Acknowledgements& out) {
  for (auto& [source, entry] : entries_) {
    if (now_ns >= entry.renewed_ns + age_ns) renew(source, entry, now_ns, out);
  }
}

bool BufferedLocks::hand_over(const AcquisitionPtr& source, int64_t end, uint64_t now_ns, Acknowledgements& out) {
  auto found = entries_.find(source);
  if (found == entries_.end()) return false;
  Entry& entry = found->second;
  // A wait of less than 1/50 of the lock is not worth a request.
  constexpr uint64_t kNegligibleWaitDivisor = 50;
  const bool waited = now_ns >= entry.renewed_ns + (entry.duration_ns / kNegligibleWaitDivisor);
  if (waited) renew(source, entry, now_ns, out);
  std::erase_if(entry.ranges, [end](const auto& range) { return range.last_offset < end; });
  if (entry.ranges.empty()) {
    entries_.erase(found);
  } else {
    entry.ranges.front().first_offset = end;
  }
  return waited;
}

bool BufferedLocks::drop_if_lost(const AcquisitionPtr& source, uint64_t now_ns) {
  auto found = entries_.find(source);
  if (found == entries_.end()) return true;
  if (!lost(source, found->second, now_ns)) return false;
  // The client does not know the delivery limit. It is at least 2, so any delivery but the first may be the last.
  if (std::ranges::any_of(found->second.ranges, [](const auto& range) { return range.delivery_count > 1; })) {
    return false;
  }
  entries_.erase(found);
  return true;
}

bool BufferedLocks::lost(const AcquisitionPtr& source, const Entry& entry, uint64_t now_ns) {
  return source->session->ended || now_ns >= entry.renewed_ns + entry.duration_ns;
}

void BufferedLocks::renew(const AcquisitionPtr& source, Entry& entry, uint64_t now_ns, Acknowledgements& out) {
  if (lost(source, entry, now_ns)) return;
  entry.renewed_ns = now_ns;
  for (const auto& range : entry.ranges) {
    out.push_back({.source = source,
                   .range = {range.first_offset, range.last_offset, AcknowledgeType::kRenew},
                   .automatic = true});
  }
}

}  // namespace pelton::client::detail
