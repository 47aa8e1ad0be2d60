#include "tools/cli/records/last_records.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <queue>
#include <string>
#include <utility>
#include <vector>

#include "tools/cli/base/command.h"
#include "tools/cli/base/terminal.h"

namespace pelton::cli {
namespace {

constexpr std::chrono::seconds kTailStallLimit{60};

// The records of a partition from `start` to `end`. The range grows backwards until it holds enough of them.
struct PartitionTail {
  struct Entry {
    int64_t offset;
    int64_t timestamp;
  };

  client::TopicPartition partition;
  int64_t beginning;
  int64_t start;
  int64_t end;
  std::deque<Entry> records{};  // The last record comes first.
  size_t chosen = 0;
  int64_t position = -1;
};

// Keeps at most `count` records of each partition.
Error read_tails(client::Consumer& consumer, StallGuard& guard, std::map<int32_t, PartitionTail*> unread,
                 size_t count) {
  client::Consumer::Partitions partitions;
  for (const auto& [index, tail] : unread) partitions.push_back(tail->partition);
  if (Error error = consumer.assign(partitions)) return error;
  for (const auto& [index, tail] : unread) {
    tail->records.clear();
    if (Error error = consumer.seek(tail->partition, tail->start)) return error;
  }
  for (auto progress = std::chrono::steady_clock::now(); !unread.empty();) {
    auto records = consumer.poll(kWaitSlice);
    if (!records) return records.error();
    for (const client::ConsumerRecord& record : *records) {
      const auto found = unread.find(record.partition);
      if (found == unread.end() || record.offset >= found->second->end) continue;
      found->second->records.push_front({record.offset, record.timestamp});
      if (found->second->records.size() > count) found->second->records.pop_back();
    }
    for (auto entry = unread.begin(); entry != unread.end();) {
      PartitionTail& tail = *(entry++)->second;
      auto position = guard.run("the last records", [&] { return consumer.position(tail.partition); });
      if (!position) return position.error();
      // Aborted records move the position too.
      if (std::exchange(tail.position, *position) != *position) progress = std::chrono::steady_clock::now();
      if (*position < tail.end) continue;
      if (Error error = consumer.pause({tail.partition})) return error;
      unread.erase(tail.partition.partition);
    }
    if (!unread.empty() && std::chrono::steady_clock::now() - progress > guard.limit().value_or(kTailStallLimit)) {
      return {ErrorCode::kTimedOut, "cannot read the end of partition " + std::to_string(unread.begin()->first)};
    }
  }
  return consumer.assign({});
}

void choose_newest(std::vector<PartitionTail>& tails, size_t count) {
  std::priority_queue<std::pair<int64_t, PartitionTail*>> next;
  for (PartitionTail& tail : tails) {
    tail.chosen = 0;
    if (!tail.records.empty()) next.emplace(tail.records[0].timestamp, &tail);
  }
  for (; count > 0 && !next.empty(); --count) {
    PartitionTail& tail = *next.top().second;
    next.pop();
    if (++tail.chosen < tail.records.size()) next.emplace(tail.records[tail.chosen].timestamp, &tail);
  }
}

}  // namespace

Expected<client::Consumer::Offsets> find_last_records(client::Consumer& consumer, StallGuard& guard, size_t count,
                                                      const client::Consumer::Offsets& beginnings,
                                                      const client::Consumer::Offsets& ends) {
  std::vector<PartitionTail> tails;
  for (const auto& [partition, end] : ends) {
    tails.push_back({partition, std::max<int64_t>(beginnings.at(partition), 0), end, end});
  }
  for (auto length = static_cast<int64_t>(count / std::max<size_t>(tails.size(), 1)) + 8;;
       length = std::min(length, INT64_MAX / 4) * 4) {
    std::map<int32_t, PartitionTail*> too_short;
    for (PartitionTail& tail : tails) {
      if (tail.start <= tail.beginning || tail.chosen < tail.records.size() || tail.chosen == count) continue;
      tail.start -= std::min(length, tail.start - tail.beginning);
      too_short[tail.partition.partition] = &tail;
    }
    if (too_short.empty()) break;
    if (Error error = read_tails(consumer, guard, std::move(too_short), count)) return error;
    choose_newest(tails, count);
  }
  client::Consumer::Offsets starts;
  for (const PartitionTail& tail : tails) {
    starts[tail.partition] = tail.chosen == 0 ? tail.end : tail.records[tail.chosen - 1].offset;
  }
  return starts;
}

}  // namespace pelton::cli
