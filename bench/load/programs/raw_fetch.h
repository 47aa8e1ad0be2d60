// The fetch session and the waiting Fetch request of one connection of raw_broker. A session covers one topic.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "bench/load/programs/raw_connection.h"
#include "bench/load/programs/raw_frames.h"
#include "bench/load/programs/raw_topics.h"
#include "proto/messages/fetch.h"

namespace pelton::bench {

class RawFetch {
 public:
  bool waiting() const { return head_.has_value(); }
  int64_t deadline_ns() const { return deadline_ns_; }
  bool has_records() const { return std::ranges::any_of(cursors_, &Cursor::has_records); }

  void begin(const proto::RequestHead& head, const proto::FetchRequest& request, const RawTopics& topics) {
    head_ = head;
    deadline_ns_ = monotonic_ns() + int64_t{request.max_wait_ms} * 1'000'000;
    epoch_ = request.session_epoch;
    if (epoch_ <= 0) cursors_.clear();
    for (const auto& wanted : request.topics) {
      const auto& topic = topics.find(wanted.topic, wanted.topic_id);
      require(cursors_.empty() || topic == topic_, "a fetch session must cover one topic");
      topic_ = topic;
      cursors_.resize(topic->logs.size());
      for (const auto& partition : wanted.partitions) {
        require(partition.fetch_offset >= 0, "a fetch offset is negative");
        cursors_.at(static_cast<size_t>(partition.partition)) = {&topic->log(partition.partition),
                                                                 partition.fetch_offset,
                                                                 static_cast<size_t>(partition.partition_max_bytes)};
      }
    }
    for (const auto& forgotten : request.forgotten_topics_data) {
      for (const int32_t partition : forgotten.partitions) cursors_.at(static_cast<size_t>(partition)) = {};
    }
  }

  // Call this only while a request waits and all appends have been written.
  void respond(RawConnection& to) {
    partitions_.clear();
    ranges_.clear();
    for (size_t index = 0; index < cursors_.size(); ++index) {
      const Cursor& cursor = cursors_[index];
      if (cursor.has_records() || (cursor.log != nullptr && epoch_ <= 0)) add(static_cast<int32_t>(index), cursor);
    }
    proto::FetchResponse response{.session_id = epoch_ < 0 ? 0 : 1};
    proto::FetchResponse::FetchableTopicResponse topic;
    if (!partitions_.empty()) {
      topic = {.topic = topic_->name, .topic_id = topic_->id, .partitions = partitions_};
      response.responses = {&topic, 1};
    }
    to.respond(response, *head_, ranges_);
    to.flush();
    head_.reset();
  }

 private:
  struct Cursor {
    bool has_records() const { return log != nullptr && offset < log->end_offset(); }

    RawLog* log = nullptr;  // It is null for a partition outside the session.
    int64_t offset = 0;
    size_t max_bytes = 0;
  };

  void add(int32_t index, const Cursor& cursor) {
    auto& partition = partitions_.emplace_back();
    partition.partition_index = index;
    partition.high_watermark = partition.last_stable_offset = cursor.log->end_offset();
    partition.records = proto::Records::of({});
    if (!cursor.has_records()) return;
    ranges_.push_back(cursor.log->find(cursor.offset, cursor.max_bytes));
    partition.records = proto::Records::external(static_cast<uint32_t>(ranges_.back().size), 0);
  }

  std::optional<proto::RequestHead> head_;
  int64_t deadline_ns_ = 0;
  int32_t epoch_ = -1;
  std::shared_ptr<RawTopic> topic_;
  std::vector<Cursor> cursors_;
  std::vector<proto::FetchResponse::PartitionData> partitions_;
  std::vector<RawLog::Range> ranges_;
};

}  // namespace pelton::bench
