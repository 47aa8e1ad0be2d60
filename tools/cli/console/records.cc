// The routes of the record browser. Only /api/value returns a whole value; the others return prefixes in Base64.
#include <fmt/format.h>

#include <algorithm>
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

// A cursor has the form PARTITION:OFFSET,PARTITION:OFFSET.
std::string cursor_json(const PartitionNumbers& offsets) {
  std::string text;
  for (const auto& [id, offset] : offsets) text += fmt::format(",{}:{}", id.partition, offset);
  return text.empty() ? "null" : json_bytes(text.substr(1));
}

PartitionNumbers read_cursor(Query& query, std::string_view name, const std::string& topic) {
  PartitionNumbers offsets;
  const auto text = query.text(name);
  if (!text) return offsets;
  for (const std::string& pair : comma_separated(*text)) {
    const size_t colon = pair.find(':');
    const int64_t partition = parse_integer(pair.substr(0, colon)).value_or(-1);
    const int64_t offset = parse_integer(pair.substr(colon + 1)).value_or(-1);
    if (colon == std::string::npos || partition < 0 || partition > INT32_MAX || offset < 0) {
      query.reject(fmt::format("{} must be a value from an earlier response", name));
    }
    offsets[{topic, static_cast<int32_t>(partition)}] = offset;
  }
  return offsets;
}

// A search returns the newest records unless it has `offset` or `time`. `cursor` takes `next` of the previous page. A
// live tail passes `ends` of the previous response as `after`.
class Search {
 public:
  explicit Search(Query& query)
      : topic_(query.required_text("topic")),
        partition_(query.number("partition", INT32_MAX)),
        offset_(query.number("offset")),
        time_(query.number("time")),
        cursor_(read_cursor(query, "cursor", topic_)),
        after_(read_cursor(query, "after", topic_)),
        filter_(query),
        limit_(query.limit()) {}

  Body run(client::Admin& admin, client::Consumer& consumer, const std::atomic<bool>& abandoned) {
    if (Error error = find_partitions(admin)) return error;
    // The consumer's ends respect isolation.level. They are read first, so that no record is skipped after a time.
    auto ends = consumer.end_offsets(online_);
    if (!ends) return ends.error();
    const auto starts = time_ ? admin.offsets_for_time(online_, *time_) : admin.beginning_offsets(online_);
    if (!starts) return starts.error();
    const bool forward = offset_ || time_;
    RecordScan scan(consumer, topic_, forward ? RecordScan::Order::kOldestFirst : RecordScan::Order::kNewestFirst,
                    limit_, [&](const ConsumerRecord& record) { return select(record); });
    for (const auto& [id, start] : *starts) {
      const int64_t resume = number_of(cursor_, id);
      if (!cursor_.empty() && resume < 0) continue;
      const int64_t low = std::max({start, offset_.value_or(0), number_of(after_, id), forward ? resume : 0});
      scan.add_range(id.partition, low, forward || resume < 0 ? (*ends)[id] : std::min((*ends)[id], resume));
    }
    const auto items = scan.run(abandoned);
    if (!items) return items.error();
    ends->merge(after_);  // An offline partition keeps its place in a live tail.
    return JsonObject()
        .raw("items", json_array(*items))
        .raw("next", cursor_json(scan.remaining()))
        .raw("ends", cursor_json(*ends))
        .raw("offline", ids_json(offline_))
        .integer("scanned", scan.scanned())
        .boolean("limited", scan.limited())
        .line();
  }

 private:
  Error find_partitions(client::Admin& admin) {
    const auto topic = admin.describe_topic(topic_);
    if (!topic) return topic_error(topic.error(), topic_);
    for (const client::PartitionInfo& info : topic->partitions) {
      if (partition_ && *partition_ != info.partition) continue;
      info.leader < 0 ? offline_.push_back(info.partition) : online_.push_back({topic_, info.partition});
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
  PartitionNumbers cursor_, after_;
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
  return backend.pool.with_consumer([&](client::Consumer& consumer) -> Body {
    const auto ends = consumer.end_offsets({id});
    if (!ends) return ends.error();
    RecordScan scan(consumer, topic, RecordScan::Order::kOldestFirst, 1, encode);
    scan.add_range(id.partition, offset, std::min(offset + 1, number_of(*ends, id)));
    auto found = scan.run(query.abandoned);
    if (!found) return found.error();
    if (!found->empty()) return std::move(found->front());
    if (scan.limited()) return Error(ErrorCode::kTimedOut, "the broker did not return the record in time");
    return Error(ErrorCode::kOffsetOutOfRange, fmt::format("there is no record at offset {}", offset));
  });
}

}  // namespace

Body records_route(Backend& backend, Query& query) {
  Search search(query);
  if (Error error = query.check()) return error;
  return backend.pool.with_consumer(
      [&](client::Consumer& consumer) { return search.run(backend.admin, consumer, query.abandoned); });
}

Body record_route(Backend& backend, Query& query) { return read_one(backend, query, detail_json); }

Body value_route(Backend& backend, Query& query) {
  return read_one(backend, query, [](const ConsumerRecord& record) { return std::string(record.value.value_or("")); });
}

}  // namespace pelton::cli::console
