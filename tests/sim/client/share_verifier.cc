#include "tests/sim/client/share_verifier.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "proto/messages/list_offsets.h"
#include "tests/sim/client/records.h"
#include "tests/sim/client/transaction_requests.h"

namespace pelton::sim {
namespace {

constexpr const char* kStateTopic = "__share_group_state";
constexpr uint64_t kDrainTimeoutNs = 35 * kSecond;
// A run with fewer confirmed accepts and rejects has not tested share groups.
constexpr uint64_t kMinConfirmations = 100;

}  // namespace

void ShareVerifier::refresh_topics(size_t group) {
  deadline_ns_ = std::min(deadline_ns_, world_.now_ns() + kDrainTimeoutNs);
  if (group < groups_.size())
    return topics_.refresh(link_, groups_[group], [this, group] { refresh_topics(group + 1); });
  for (const ShareGroupSpec& each : groups_) {
    for (const SharePartition& partition : topics_.partitions(each)) {
      logs_[{partition.topic->name, partition.index}].port = topics_.leader_port(partition);
    }
  }
  for (int32_t index = 0; index < kDeadLetterPartitions; ++index) logs_[{kDeadLetterTopic, index}];
  for (int32_t index = 0; index < kOffsetsPartitions; ++index) logs_[{kStateTopic, index}];
  find_start(logs_.begin());
}

void ShareVerifier::find_start(LogIterator log) {
  constexpr int16_t kVersion = 7;
  constexpr int64_t kEarliest = -2;
  if (log == logs_.end()) return judge();
  log->second.port != 0 ? go_to_port(log->second.port) : go_to(log->first);
  proto::ListOffsetsRequest::ListOffsetsPartition partition{.partition_index = log->first.partition,
                                                            .timestamp = kEarliest};
  proto::ListOffsetsRequest::ListOffsetsTopic topic{.name = log->first.topic, .partitions = {&partition, 1}};
  proto::ListOffsetsRequest request{.replica_id = proto::BrokerId{-1}, .topics = {&topic, 1}};
  link_.call(request, kVersion, [this, log](proto::WireReader& in) {
    proto::ListOffsetsResponse response;
    if (!link_.decode(in, kVersion, response)) return;
    const auto& result = only_entry(only_entry(response.topics).partitions);
    if (result.error_code != 0) return retry(log->first, result.error_code);
    Log& known = log->second;
    known.start_offset = result.offset;
    known.position = std::max(known.position, result.offset);
    std::erase_if(known.records, [&](const LogRecord& record) { return record.offset < result.offset; });
    log->first.topic == kStateTopic ? find_start(std::next(log)) : read(log);
  });
}

void ShareVerifier::read(LogIterator log) {
  constexpr int16_t kVersion = 12;
  proto::FetchRequest::FetchPartition partition{
      .partition = log->first.partition, .fetch_offset = log->second.position, .partition_max_bytes = 1 << 20};
  proto::FetchRequest::FetchTopic topic{.topic = log->first.topic, .partitions = {&partition, 1}};
  link_.call(proto::FetchRequest{.topics = {&topic, 1}}, kVersion, [this, log](proto::WireReader& in) {
    proto::FetchResponse response;
    if (link_.decode(in, kVersion, response)) on_fetched(log, only_entry(only_entry(response.responses).partitions));
  });
}

void ShareVerifier::on_fetched(LogIterator log, const proto::FetchResponse::PartitionData& data) {
  if (data.error_code != 0) return retry(log->first, data.error_code);
  auto records = read_records(data.records.bytes);
  if (!records) return bug(records.error());
  Log& known = log->second;
  for (const LogRecord& record : *records) {
    if (record.offset < known.position) continue;
    if (log->first.topic == kDeadLetterTopic) report_dead_letter(record);
    known.records.push_back(record);
  }
  int64_t position = known.position;
  proto::BatchIterator batches(data.records.bytes);
  while (auto batch = batches.next()) known.position = batch->next_offset();
  known.position > position&& known.position < data.high_watermark ? read(log) : find_start(std::next(log));
}

void ShareVerifier::retry(const Route& route, int16_t error) {
  if (world_.now_ns() < deadline_ns_) return restart();
  bug(fmt::format("{}-{} cannot be read: error {}", route.topic, route.partition, error));
}

void ShareVerifier::report_dead_letter(const LogRecord& letter) {
  auto header = [&](const std::string& name) {
    auto found = letter.headers.find("__dlq.errors." + name);
    return found == letter.headers.end() ? "" : found->second;
  };
  for (const ShareGroupSpec& group : groups_) {
    for (const SharePartition& partition : topics_.partitions(group)) {
      if (header("group") != group.id || header("topic") != partition.topic->name ||
          header("partition") != std::to_string(partition.index) || !group.has_dead_letters) {
        continue;
      }
      auto count = static_cast<int16_t>(std::stoi(header("delivery.count")));
      return shares_.saw_dead_letter(partition, std::stoll(header("offset")), count, letter.id);
    }
  }
  bug(fmt::format("the dead letter at offset {} names no partition of a group that has dead letters", letter.offset));
}

std::string ShareVerifier::obstacle() {
  for (const ShareGroupSpec& group : groups_) {
    // The model accepts an acknowledgement whose response was lost, so the members must also have run out of records.
    if (world_.now_ns() < shares_.last_delivery_ns() + static_cast<uint64_t>(group.lock_ms) * kMilli) {
      return "the deliveries do not end";
    }
    for (const SharePartition& partition : topics_.partitions(group)) {
      std::string found = shares_.unfinished(partition, logs_[{partition.topic->name, partition.index}].records);
      if (!found.empty()) return found;
    }
  }
  for (int32_t index = 0; index < kOffsetsPartitions; ++index) {
    if (logs_.at({kStateTopic, index}).start_offset > 0) return {};
  }
  return fmt::format("{} is never pruned", kStateTopic);
}

void ShareVerifier::judge() {
  if (std::string found = obstacle(); !found.empty()) {
    if (world_.now_ns() >= deadline_ns_) return shares_.breach(found);
    return later(kSecond, [this] { work(); });
  }
  for (const ShareGroupSpec& group : groups_) {
    for (const SharePartition& partition : topics_.partitions(group)) {
      shares_.compare(partition, logs_.at({partition.topic->name, partition.index}).records);
    }
  }
  shares_.check_locks();
  if (shares_.confirmations() < kMinConfirmations) bug("the share groups have finished too few records");
  finished_ = true;
}

}  // namespace pelton::sim
