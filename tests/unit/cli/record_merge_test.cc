// Compares the pages of RecordMerge with a plain merge of whole logs.
#include "tools/cli/rules/record_merge.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <random>

namespace pelton::cli::record_merge_test {
namespace {

using Order = RecordMerge::Order;
using Logs = std::vector<std::deque<RecordMerge::Record>>;
using Ranges = std::map<int32_t, RecordMerge::Range>;

// Timestamps are equal, rising, disordered or extreme. Offsets have gaps, also at both ends of a log.
Logs generate(std::mt19937& random, Ranges& ranges) {
  auto below = [&](int64_t count) { return static_cast<int64_t>(random()) % count; };
  Logs logs(static_cast<size_t>(1 + below(below(8) == 0 ? 150 : 6)));
  const int64_t step = 1 + below(4), jitter = below(2) == 0 ? 1 : 30, one_in = below(2) == 0 ? 1 : 10;
  for (int32_t id = 0; auto& log : logs) {
    int64_t offset = 0, time = below(20);
    for (int64_t left = below(20); left > 0; --left) {
      offset += below(10) == 0 ? below(1'000'000) : below(2);
      time += below(step);
      log.push_back({.offset = offset++, .timestamp = time - below(jitter), .bytes = 10});
      if (below(200) == 0) log.back().timestamp = below(2) == 0 ? INT64_MIN : INT64_MAX;
      if (below(one_in) == 0) log.back().encoded = std::to_string(id) + ":" + std::to_string(offset - 1);
    }
    ranges[id++] = {0, offset + below(3)};
  }
  return logs;
}

std::vector<std::string> full_read(Logs logs, Order order) {
  const bool backward = order == Order::kNewestFirst;
  if (backward) std::ranges::for_each(logs, std::ranges::reverse);
  std::vector<std::string> items;
  for (;;) {
    std::erase_if(logs, [](const auto& log) { return log.empty(); });
    if (logs.empty()) return items;
    auto time = [](const auto& log) { return log.front().timestamp; };
    auto& log = *(backward ? std::ranges::max_element(logs, {}, time) : std::ranges::min_element(logs, {}, time));
    if (log.front().encoded) items.push_back(*log.front().encoded);
    log.pop_front();
  }
}

// Reads until the page is complete or the budget of records is spent, which can happen in the middle of a window.
RecordMerge::Page read_page(const Logs& logs, const Ranges& ranges, Order order, size_t limit, int64_t& budget) {
  RecordMerge merge(order, limit);
  for (const auto& [id, range] : ranges) merge.add_range(id, range);
  while (budget > 0) {
    RecordMerge::Windows windows = merge.plan(100, 1000);
    if (windows.empty()) break;
    for (auto& [id, window] : windows) {
      for (const RecordMerge::Record& record : logs[static_cast<size_t>(id)]) {
        if (record.offset < window.low || record.offset >= window.high || window.complete() || budget == 0) continue;
        --budget;
        window.records.push_back(record);
        window.read_end = record.offset + 1;
      }
      if (budget > 0 && !window.complete()) window.read_end = window.high;
    }
    merge.add(std::move(windows));
  }
  return merge.page();
}

TEST(RecordMerge, PagesEqualAFullRead) {
  for (unsigned seed = 0; seed < 400; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    Ranges ranges;
    const Logs logs = generate(random, ranges);
    const Order order = seed % 2 == 0 ? Order::kOldestFirst : Order::kNewestFirst;
    const size_t limit = 1 + random() % 30;
    std::vector<std::string> items;
    for (int pages = 0; !ranges.empty(); ++pages) {
      ASSERT_LT(pages, 10'000);
      auto budget = static_cast<int64_t>(1 + random() % (seed % 3 == 0 ? 10'000 : 100));
      const RecordMerge::Page page = read_page(logs, ranges, order, limit, budget);
      ASSERT_LE(page.items.size(), limit);
      ASSERT_EQ(page.unread.empty(), page.items.size() == limit || page.remaining.empty());
      ASSERT_TRUE(page.unread.empty() || budget == 0);
      items.insert(items.end(), page.items.begin(), page.items.end());
      ranges = page.remaining;
    }
    ASSERT_EQ(items, full_read(logs, order));
  }
}

TEST(RecordMerge, OnlyTheFirstPageReadsEveryPartition) {
  constexpr int32_t kPartitions = 2000;
  Logs logs(kPartitions);
  Ranges whole;
  for (int64_t n = 0; n < kPartitions * 10; ++n) {
    logs[static_cast<size_t>(n % kPartitions)].push_back({n / kPartitions, n, 1, "record"});
    whole[static_cast<int32_t>(n % kPartitions)] = {0, 10};
  }
  for (const Order order : {Order::kOldestFirst, Order::kNewestFirst}) {
    int64_t first = kPartitions + 200, second = 200;
    const RecordMerge::Page page = read_page(logs, whole, order, 50, first);
    EXPECT_EQ(page.items.size(), 50U);
    EXPECT_EQ(read_page(logs, page.remaining, order, 50, second).items.size(), 50U);
  }
}

}  // namespace
}  // namespace pelton::cli::record_merge_test
