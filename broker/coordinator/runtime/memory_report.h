// The words in which the status and the log report a shortage of memory.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "broker/coordinator/runtime/memory_gauge.h"

namespace pelton::broker {

struct MemoryTerms {
  std::string_view code;  // It is a released name (docs/status-page.md).
  std::string_view keys;
  std::string_view remedies;
};

inline constexpr MemoryTerms kGroupMemory{
    "group_memory", "groups",
    "Give applications fixed group IDs, delete unused groups, lower offsets.retention.minutes and restart, or raise "
    "pelton.groups.max.bytes, which needs no restart."};
inline constexpr MemoryTerms kTransactionMemory{
    "transaction_memory", "transactional IDs",
    "Reuse IDs (in Flink, with the transaction naming strategy POOLING), lower transactional.id.expiration.ms and "
    "restart, or raise pelton.transactions.max.bytes, which needs no restart."};
inline constexpr MemoryTerms kShareMemory{
    "share_memory", "share partitions",
    "Delete unused share groups, or raise pelton.groups.max.bytes, which needs no restart."};

inline constexpr std::string_view kProcessMemoryText =
    "The broker uses over 2/3 of its cgroup's memory limit, so it slows requests down and fails those with very "
    "large responses. Above 7/8, it rejects new groups and transactional IDs. Raise the limit, or reduce the load.";

// Returns whole sentences with the usage, the largest prefix and the remedies. The prefix is printable.
std::string describe_memory(const MemoryGauge& memory, const MemoryTerms& terms, size_t shard);

}  // namespace pelton::broker
