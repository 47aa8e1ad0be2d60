#include "broker/coordinator/runtime/prefix_tally.h"

#include <algorithm>
#include <functional>

namespace pelton::broker {
namespace {

constexpr size_t kMaxPrefixesPerId = 8;

bool ends_prefix(char last, char next) {
  const auto is_digit = [](char each) { return each >= '0' && each <= '9'; };
  return std::string_view("-_.:/@# ").contains(last) || (is_digit(next) && !is_digit(last));
}

}  // namespace

void PrefixTally::Bucket::add(std::string_view prefix, int64_t change) {
  bytes += change;
  lead += prefix == leader ? change : -change;
  if (lead < 0 && change > 0) {
    leader = prefix;
    lead = -lead;
  }
  lead = std::min(std::max<int64_t>(lead, 0), bytes);
}

void PrefixTally::add(std::string_view id, int64_t bytes) {
  if (bytes == 0) return;
  id = id.substr(0, kMaxPrefixBytes);
  size_t prefixes = 0;
  for (size_t size = 1; size <= id.size() && prefixes < kMaxPrefixesPerId; ++size) {
    if (size < id.size() && !ends_prefix(id[size - 1], id[size])) continue;
    const std::string_view prefix = id.substr(0, size);
    buckets_[std::hash<std::string_view>()(prefix) % buckets_.size()].add(prefix, bytes);
    ++prefixes;
  }
}

PrefixTally::Prefix PrefixTally::largest() const {
  const auto leader_bytes = [](const Bucket& bucket) { return static_cast<size_t>(bucket.bytes + bucket.lead) / 2; };
  const Bucket* found = std::ranges::max_element(buckets_, {}, leader_bytes);
  const size_t nearly = leader_bytes(*found) / 4 * 3;
  for (const Bucket& bucket : buckets_) {
    if (leader_bytes(bucket) > nearly && bucket.leader.starts_with(found->leader)) found = &bucket;
  }
  return {found->leader, leader_bytes(*found)};
}

}  // namespace pelton::broker
