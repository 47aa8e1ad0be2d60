// The routes of the record browser. Only /api/value returns a whole value; the others return prefixes in Base64.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "reactor/base/base64.h"
#include "tools/cli/console/record_scan.h"
#include "tools/cli/console/routes.h"
#include "tools/cli/operations/cluster_format.h"

namespace pelton::cli::console {
namespace {

using client::ConsumerRecord;

constexpr size_t kPreviewBytes = 160;
constexpr size_t kDetailBytes = 256 * 1024;
constexpr size_t kHeaderBytes = 4096;
constexpr size_t kMaxHeaders = 100;

std::string prefix_json(client::NullableBytes bytes, size_t limit) {
  if (!bytes) return "null";
  return JsonObject().integer("size", std::ssize(*bytes)).bytes("data", encode_base64(bytes->substr(0, limit))).text();
}

JsonObject record_json(const ConsumerRecord& record, size_t limit) {
  return JsonObject()
      .integer("partition", record.partition)
      .integer("offset", record.offset)
      .integer("timestamp", record.timestamp)
      .raw("key", prefix_json(record.key, limit))
      .raw("value", prefix_json(record.value, limit));
}

std::string detail_json(const ConsumerRecord& record) {
  const std::vector<client::Header> all = record.headers();
  std::vector<std::string> headers;
  for (const client::Header& header : all) {
    if (headers.size() == kMaxHeaders) break;
    headers.push_back(json_array({prefix_json(header.key, kHeaderBytes), prefix_json(header.value, kHeaderBytes)}));
  }
  JsonObject json = record_json(record, kDetailBytes);
  return json.raw("headers", json_array(headers)).integer("header_count", std::ssize(all)).line();
}

// A cursor has a position for each partition, in the form PARTITION:OFFSET[:BOUND],PARTITION:OFFSET[:BOUND]. The bounds
// spare the next page the reading of partitions that cannot be on it.
struct CursorPosition {
  int64_t offset = 0;
  int64_t bound = RecordMerge::kNoBound;
};
using Cursor = std::map<int32_t, CursorPosition>;

std::string cursor_json(const Cursor& cursor) {
  std::string text;
  for (const auto& [partition, position] : cursor) {
    text += fmt::format(",{}:{}", partition, position.offset);
    if (position.bound != RecordMerge::kNoBound) text += fmt::format(":{}", position.bound);
  }
  return text.empty() ? "null" : json_bytes(text.substr(1));
}

Cursor read_cursor(Query& query, std::string_view name) {
  Cursor cursor;
  const auto text = query.text(name);
  if (!text) return cursor;
  for (const std::string& entry : comma_separated(*text)) {
    const size_t first = entry.find(':'), second = entry.find(':', first + 1);
    const int64_t partition = parse_integer(entry.substr(0, first)).value_or(-1);
    const int64_t offset = parse_integer(entry.substr(first + 1, second - first - 1)).value_or(-1);
    std::optional<int64_t> bound = RecordMerge::kNoBound;
    if (second != std::string::npos) bound = parse_integer(entry.substr(second + 1));
    if (first == std::string::npos || partition < 0 || partition > INT32_MAX || offset < 0 || !bound) {
      query.reject(fmt::format("{} must be a value from an earlier response", name));
      break;
    }
    cursor[static_cast<int32_t>(partition)] = {offset, *bound};
  }
  return cursor;
}

// A single node still names itself as the leader of a failed log, which only the survey of the cluster detects.
bool is_offline(Backend& backend, const TopicPartition& id, const client::PartitionInfo& info) {
  if (info.leader < 0 || info.replicas.size() > 1) return info.leader < 0;
  const auto survey = backend.cluster.get();
  const PartitionState* state = survey ? (*survey)->state.find(id) : nullptr;
  return state != nullptr && state->log_failed;
}

// A search returns the newest records unless it has `offset` or `time`. `cursor` takes `next` of the previous page, and
// `topic_id` that field of the previous response. A live tail passes `ends` as `after`. Its `skipped` counts the
// new offsets that the page does not cover.
class Search {
 public:
  explicit Search(Query& query)
      : topic_(query.required_text("topic")),
        partition_(query.number("partition", INT32_MAX)),
        offset_(query.number("offset")),
        time_(query.number("time")),
        cursor_(read_cursor(query, "cursor")),
        after_(read_cursor(query, "after")),
        topic_id_(query.text("topic_id").value_or("")),
        filter_(query),
        limit_(query.limit()) {}

  Body run(Backend& backend, BatchFetcher& fetcher, const std::atomic<bool>& abandoned) {
    if (Error error = find_partitions(backend)) return error;
    client::Admin& admin = backend.admin;
    // The fetcher's ends respect isolation.level. They are read first, so that no record is skipped after a time.
    const auto ends = fetcher.end_offsets(online_);
    if (!ends) return ends.error();
    const auto starts = time_ ? admin.offsets_for_time(online_, *time_) : admin.beginning_offsets(online_);
    if (!starts) return starts.error();
    RecordMerge merge(forward() ? RecordMerge::Order::kOldestFirst : RecordMerge::Order::kNewestFirst, limit_);
    int64_t skipped = 0;
    Cursor range_ends;
    for (const auto& [id, start] : *starts) {
      const int64_t end = number_of(*ends, id);
      // An offline partition keeps its place in a live tail.
      const int64_t seen = std::exchange(after_[id.partition].offset, std::max<int64_t>(end, 0));
      skipped += std::max<int64_t>(std::min(start, end) - seen, 0);
      const RecordMerge::Range range = resumed(id.partition, {std::max({start, offset_.value_or(0), seen}), end});
      merge.add_range(id.partition, range);
      if (forward() && range.low < range.high) range_ends[id.partition] = {range.high};
    }
    RecordScan scan(fetcher, topic_, [&](const ConsumerRecord& record) { return select(record); });
    const auto page = scan.run(merge, abandoned);
    if (!page) return page.error();
    for (const auto& [partition, range] : page->remaining) skipped += range.high - range.low;
    return JsonObject()
        .raw("items", json_array(page->items))
        .raw("next", cursor_json(next_cursor(*page, std::move(range_ends))))
        .raw("ends", cursor_json(after_))
        .bytes("topic_id", topic_id_)
        .integer("skipped", skipped)
        .raw("offline", ids_json(offline_))
        .raw("unread", ids_json(page->unread))
        .integer("scanned", scan.scanned())
        .boolean("limited", !page->unread.empty())
        .line();
  }

 private:
  bool forward() const { return offset_ || time_; }

  // Returns the part of a range that earlier pages have not covered. A partition that a forward cursor omits has
  // had no record for the search yet, or did not exist. A backward cursor omits the partitions that are exhausted.
  RecordMerge::Range resumed(int32_t partition, RecordMerge::Range range) const {
    if (cursor_.empty()) return range;
    const auto found = cursor_.find(partition);
    if (found == cursor_.end()) return forward() ? range : RecordMerge::Range{};
    const auto [offset, bound] = found->second;
    if (forward()) return {std::max(range.low, offset), range.high, bound};
    return {range.low, std::min(range.high, offset), bound};
  }

  // While there are more pages, an offline partition keeps its position, so its records appear when it returns. In a
  // forward search an exhausted partition does too, because it may receive records.
  Cursor next_cursor(const RecordMerge::Page& page, Cursor range_ends) const {
    if (page.remaining.empty()) return {};
    Cursor next = std::move(range_ends);
    if (forward()) next.insert(cursor_.begin(), cursor_.end());
    for (const auto& [partition, range] : page.remaining) {
      next[partition] = {forward() ? range.low : range.high, range.bound};
    }
    for (const int32_t partition : offline_) {
      const RecordMerge::Range range = resumed(partition, {0, INT64_MAX});
      if (range.low < range.high) next[partition] = {forward() ? range.low : range.high, range.bound};
    }
    return next;
  }

  Error find_partitions(Backend& backend) {
    const auto topic = backend.admin.describe_topic(topic_);
    if (!topic) return topic_error(topic.error(), topic_);
    // All records of a topic that was created again are new to a live tail.
    if (!topic_id_.empty() && topic_id_ != topic->id) {
      if (!cursor_.empty())
        return {ErrorCode::kInvalidArgument, "the topic was deleted and created again; search again"};
      after_.clear();
    }
    topic_id_ = topic->id;
    for (const client::PartitionInfo& info : topic->partitions) {
      if (partition_ && *partition_ != info.partition) continue;
      const TopicPartition id{topic_, info.partition};
      is_offline(backend, id, info) ? offline_.push_back(id.partition) : online_.push_back(id);
    }
    if (!online_.empty() || !offline_.empty()) return {};
    return {ErrorCode::kInvalidArgument, fmt::format("topic '{}' has no partition {}", topic_, partition_.value_or(0))};
  }

  std::optional<std::string> select(const ConsumerRecord& record) const {
    auto matches = [&](const auto& pair) {
      return filter_.matches(client::NullableBytes(pair.key).value_or("")) || filter_.matches(pair.value.value_or(""));
    };
    if (!matches(record) && !std::ranges::any_of(record.headers(), matches)) return std::nullopt;
    return record_json(record, kPreviewBytes).text();
  }

  std::string topic_;
  std::optional<int64_t> partition_, offset_, time_;
  Cursor cursor_, after_;
  std::string topic_id_;
  broker::Filter filter_;
  size_t limit_;
  std::vector<TopicPartition> online_;
  std::vector<int32_t> offline_;
};

Body read_one(Backend& backend, Query& query, const RecordScan::Select& encode) {
  const std::string topic = query.required_text("topic");
  const TopicPartition id{topic, static_cast<int32_t>(query.number("partition", INT32_MAX).value_or(0))};
  const int64_t offset = query.number("offset", INT64_MAX - 1).value_or(0);
  if (Error error = query.check()) return error;
  return backend.pool.with_fetcher([&](BatchFetcher& fetcher) -> Body {
    const auto ends = fetcher.end_offsets({id});
    if (!ends) return ends.error();
    RecordMerge merge(RecordMerge::Order::kOldestFirst, 1);
    merge.add_range(id.partition, {offset, std::min(offset + 1, number_of(*ends, id))});
    auto page = RecordScan(fetcher, topic, encode).run(merge, query.abandoned);
    if (!page) return page.error();
    if (!page->items.empty()) return std::move(page->items.front());
    if (!page->unread.empty()) return Error(ErrorCode::kTimedOut, "the broker did not return the record in time");
    return Error(ErrorCode::kOffsetOutOfRange, fmt::format("there is no record at offset {}", offset));
  });
}

}  // namespace

Body records_route(Backend& backend, Query& query) {
  Search search(query);
  if (Error error = query.check()) return error;
  return backend.pool.with_fetcher(
      [&](BatchFetcher& fetcher) { return search.run(backend, fetcher, query.abandoned); });
}

Body record_route(Backend& backend, Query& query) { return read_one(backend, query, detail_json); }

Body value_route(Backend& backend, Query& query) {
  return read_one(backend, query, [](const ConsumerRecord& record) { return std::string(record.value.value_or("")); });
}

}  // namespace pelton::cli::console
