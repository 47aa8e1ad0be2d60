#include "tests/sim/tiered/tiered_trimmer.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "tests/sim/client/partition_requests.h"
#include "tests/sim/client/records.h"
#include "tests/sim/tiered/sim_bucket.h"

namespace pelton::sim {

using proto::ErrorCode;

int64_t TieredTrimmer::first_kept(const std::string& topic) const {
  if (topic != topic_.route.topic || change_ == Change::kDelete) return INT64_MAX;
  if (change_ == Change::kDisable || topic_.last_change == Change::kDisable) return INT64_MAX;
  const int64_t now_ms = world_.wall_ms() + (context_.trouble.clocks_differ() ? kMaxClockOffsetMs : 0);
  for (auto at = topic_.records.lower_bound(topic_.requested_start); at != topic_.records.end(); ++at) {
    if (retention_ == Retention::kByTime && now_ms - at->second.timestamp_ms >= topic_.limit) continue;
    if (retention_ == Retention::kBySize && topic_.sent_bytes - at->second.end_bytes >= topic_.limit) continue;
    return at->first;
  }
  return INT64_MAX;
}

void TieredTrimmer::work() {
  if (!checked_) later(world_.latency(15 * kMilli, 300 * kMilli), [this] { act(); });
}

void TieredTrimmer::act() {
  if (change_) return change_ == Change::kCreate ? create() : apply_change();
  if (!context_.producing) return find_start();
  const uint64_t choice = world_.below(200);
  if (choice < 160 || topic_.records.size() < 10) return produce();
  if (choice < 175) return find_start();
  if (choice < 185) return search_time();
  if (choice < 189) return delete_records();
  if (choice == 189) change_ = Change::kDelete;
  if (choice > 189 && topic_.last_change != Change::kEnable) change_ = Change::kEnable;
  if (choice > 196 && !change_) change_ = choice == 197 ? Change::kPause : Change::kDisable;
  work();
}

void TieredTrimmer::send(const char* api, const TransactionRequest& request, const TransactionHandler& then,
                         ErrorCode accepted) {
  go_to(topic_.route);
  request(link_, [=, this](const TransactionResponse& response) {
    const ErrorCode error = response.error;
    if (error == ErrorCode::kNone || error == accepted) return then(response);
    // A broker of a cluster may not know the topic yet.
    const bool expected = context_.trouble.explains(error) || context_.store_explains(error) ||
                          error == ErrorCode::kRequestTimedOut || error == ErrorCode::kNotController ||
                          (error == ErrorCode::kUnknownTopicOrPartition && context_.routes != nullptr);
    if (!expected) bug(fmt::format("{} of {}: unexpected error {}", api, topic_.route.topic, wire(error)));
    restart();
  });
}

// Each attempt has a new name, because a topic whose creation was not acknowledged may not be durable.
void TieredTrimmer::create() {
  topic_ = {};
  topic_.route.topic = fmt::format("{}.{}", name(), next_number_++);
  topic_.filler = world_.chance(0.3) ? 4'000 : 200;
  Configs configs = draw_tiered_configs(world_);
  if (world_.chance(0.5)) configs["segment.ms"] = "250";
  if (retention_ == Retention::kByTime) {
    topic_.limit = static_cast<int64_t>(world_.between(2'500, 7'000));
    configs["retention.ms"] = std::to_string(topic_.limit);
  } else if (retention_ == Retention::kBySize) {
    topic_.limit = static_cast<int64_t>(topic_.filler * world_.between(15, 50));
    configs["retention.bytes"] = std::to_string(topic_.limit);
  }
  if (context_.bucket->planted() == TierFault::kEarlyRetention) topic_.limit *= 2;
  send("CreateTopics", admin_.create(topic_.route.topic, configs), [this](const auto&) {
    change_.reset();
    work();
  });
}

void TieredTrimmer::apply_change() {
  const std::string& topic = topic_.route.topic;
  if (change_ == Change::kDelete) {
    const auto replace = [this](const auto&) {
      world_.count(Fault::kDeletedTieredTopic);
      change_ = Change::kCreate;
      create();
    };
    return send("DeleteTopics", admin_.remove(topic), replace, ErrorCode::kUnknownTopicOrPartition);
  }
  // A topic that does not upload must not have a local retention of its own.
  const Configs configs{{"remote.storage.enable", fmt::to_string(change_ != Change::kDisable)},
                        {"remote.log.delete.on.disable", "true"},
                        {"remote.log.copy.disable", fmt::to_string(change_ == Change::kPause)},
                        {"local.retention.bytes", "-2"},
                        {"local.retention.ms", change_ == Change::kPause ? "-2" : "500"}};
  send("IncrementalAlterConfigs", admin_.configure(topic, configs), [this](const auto&) {
    if (change_ != Change::kEnable) world_.count(change_ == Change::kPause ? Fault::kPausedCopy : Fault::kDisabledTier);
    if (topic_.last_change == Change::kDisable) topic_.requested_start = acknowledged_end();
    topic_.last_change = *std::exchange(change_, std::nullopt);
    work();
  });
}

void TieredTrimmer::produce() {
  const uint64_t number = next_number_++;
  const int64_t now_ms = world_.wall_ms();
  proto::BatchBuilder builder;
  builder.append(now_ms, std::nullopt, record_value({.number = number}, topic_.filler));
  std::vector<uint8_t> batch;
  CHECK(builder.build(batch).has_value());
  const int64_t size = std::ssize(batch);
  topic_.sent_bytes += size;
  send("Produce", append_request(topic_.route, batch, -1), [=, this](const TransactionResponse& response) {
    if (response.offset < acknowledged_end()) return breach(fmt::format("offset {} is reused", response.offset));
    topic_.acknowledged_bytes += size;
    topic_.records[response.offset] = {number, now_ms, topic_.acknowledged_bytes};
    work();
  });
}

int64_t TieredTrimmer::draw_offset(int64_t first) {
  return first + static_cast<int64_t>(world_.below(static_cast<uint64_t>(std::max(acknowledged_end(), first) - first)));
}

// A new leader rejects an offset above the high watermark that it knows.
void TieredTrimmer::delete_records() {
  const int64_t offset = world_.chance(0.15) ? acknowledged_end() : draw_offset(0);
  topic_.requested_start = std::max(topic_.requested_start, offset);
  const auto deleted = [=, this](const TransactionResponse& response) {
    if (response.error != ErrorCode::kNone) return work();
    world_.count(Fault::kTieredDeleteRecords);
    topic_.acknowledged_start = std::max(topic_.acknowledged_start, offset);
    work();
  };
  send("DeleteRecords", delete_records_request(topic_.route, offset), deleted,
       context_.routes != nullptr ? ErrorCode::kOffsetOutOfRange : ErrorCode::kNone);
}

// No record that precedes an acknowledged one has the same or a later timestamp.
void TieredTrimmer::search_time() {
  const auto wanted = topic_.records.lower_bound(draw_offset(0));
  send("ListOffsets", offset_request(topic_.route, wanted->second.timestamp_ms),
       [this, offset = wanted->first](const TransactionResponse& response) {
         if (offset < first_kept(topic_.route.topic)) return work();
         if (response.offset != offset) {
           return breach(fmt::format("a search for the time of offset {} finds {}", offset, response.offset));
         }
         world_.count(Fault::kTieredTimeSearch);
         work();
       });
}

void TieredTrimmer::find_start() {
  constexpr int64_t kEarliest = -2;
  send("ListOffsets", offset_request(topic_.route, kEarliest), [this](const TransactionResponse& response) {
    const int64_t start = response.offset;
    if (start > first_kept(topic_.route.topic)) return breach(fmt::format("the log starts too late, at {}", start));
    // DeleteRecords does not wait for a replica that is down, which may lead later.
    if (start < topic_.acknowledged_start && context_.routes == nullptr) {
      return breach(fmt::format("the log starts at {} after a deletion up to {}", start, topic_.acknowledged_start));
    }
    if (start > std::max(topic_.seen_start, topic_.requested_start) && topic_.last_change == Change::kEnable) {
      if (retention_ == Retention::kByTime) world_.count(Fault::kRemoteRetentionByTime);
      if (retention_ == Retention::kBySize) world_.count(Fault::kRemoteRetentionBySize);
    }
    topic_.seen_start = std::max(topic_.seen_start, start);
    read_from(context_.producing && world_.chance(0.5) ? draw_offset(start) : start);
  });
}

// While the producers run, one fetch is enough. Afterwards the client reads to the end.
void TieredTrimmer::read_from(int64_t offset) {
  const auto check = [this, offset](Bytes bytes) { next_read_ = check_batches(bytes, offset); };
  const auto fetched = [this, offset, is_final = !context_.producing](const TransactionResponse& response) {
    if (response.error != ErrorCode::kNone) {
      // In a cluster, the broker may have become a follower that is behind.
      if (offset < first_kept(topic_.route.topic) || context_.routes != nullptr) return work();
      return breach(fmt::format("offset {} is out of range", offset));
    }
    if (is_final && next_read_ < acknowledged_end()) return later(5 * kMilli, [this] { read_from(next_read_); });
    checked_ = is_final;
    work();
  };
  send("Fetch", read_request(topic_.route, offset, check), fetched, ErrorCode::kOffsetOutOfRange);
}

int64_t TieredTrimmer::check_batches(Bytes bytes, int64_t offset) {
  // A power loss can undo the deletion of one segment and keep that of the next. A fetch skips such a gap, or gets
  // empty batches for it if no record follows.
  while (const auto first = proto::BatchIterator(bytes).next()) {
    if (first->count() > 0 || first->next_offset() > first_kept(topic_.route.topic)) break;
    offset = std::max(offset, first->next_offset());
    bytes = bytes.subspan(first->size());
  }
  const auto batches = read_batches(bytes);
  if (!batches) breach(batches.error());
  for (const FetchedBatch& batch : batches.value_or(std::vector<FetchedBatch>())) {
    if (batch.base_offset < offset || batch.base_offset > std::max(offset, first_kept(topic_.route.topic))) {
      breach(fmt::format("a fetch returns offset {} instead of {}", batch.base_offset, offset));
    }
    const auto known = topic_.records.find(batch.base_offset);
    if (known != topic_.records.end() && known->second.number != batch.records.front().number) {
      breach(fmt::format("offset {} has another record than was acknowledged", batch.base_offset));
    }
    offset = batch.next_offset;
  }
  return offset;
}

}  // namespace pelton::sim
