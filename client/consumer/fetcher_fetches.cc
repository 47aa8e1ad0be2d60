// The part of the Fetcher that sends Fetch requests and handles their responses.
#include <algorithm>
#include <cstddef>
#include <utility>

#include "client/call/queries.h"
#include "client/config/errors.h"
#include "client/consumer/fetcher.h"
#include "proto/messages/error_code.h"

namespace pelton::client::detail {
namespace {

// Returns how much memory the queued chunks of a response keep.
size_t prefetched_size(const proto::FetchResponse& reply) {
  constexpr size_t kResponseOverhead = 16 * 1024, kPartitionOverhead = 64;
  size_t bytes = kResponseOverhead;
  for (const auto& topic : reply.responses) {
    for (const auto& data : topic.partitions) {
      bytes += kPartitionOverhead + data.records.bytes.size();
      if (data.aborted_transactions) bytes += 2 * data.aborted_transactions->size_bytes();
    }
  }
  return bytes;
}

}  // namespace

void Fetcher::send_fetches() {
  assignment_.fetcher_blocked = false;
  for (auto& [id, broker] : brokers_) {
    if (broker.session.empty()) broker.connect_deadline_ns = 0;
    if (broker.in_flight || broker.session.empty()) continue;
    if (broker.not_before_ns > loop().now_ns()) {
      wake_at(broker.not_before_ns);
      continue;
    }
    if (!assignment_.has_room()) {
      assignment_.fetcher_blocked = true;
      return;
    }
    Connection* connection = caller_.cluster().data_connection(id);
    if (connection == nullptr) {
      if (broker.used_as_follower) await_follower_connection(broker);
      continue;
    }
    broker.connect_deadline_ns = 0;
    auto version = connection->version<proto::FetchRequest>(broker.session.max_version());
    if (!version) {
      on_fetch_failure(broker, version.error());
      wake_at(broker.not_before_ns);
      continue;
    }
    proto::FetchRequest request{.max_wait_ms = config_.fetch_max_wait_ms,
                                .min_bytes = config_.fetch_min_bytes,
                                .max_bytes = config_.fetch_max_bytes,
                                .isolation_level = static_cast<int8_t>(config_.read_committed)};
    if (loop().now_ns() >= broker.omit_rack_until_ns) request.rack_id = config_.client.client_rack;
    broker.session.build(request, *version, config_.partition_fetch_bytes);
    broker.in_flight = true;
    connection->send(request, *version, [this, from = &broker](Response& response) { on_fetch(*from, response); },
                     {.extra_timeout_ms = config_.fetch_max_wait_ms});
  }
}

void Fetcher::on_fetch(Broker& broker, Response& response) {
  broker.in_flight = false;
  auto reply = response.decode<proto::FetchResponse>();
  step([&] {
    ++assignment_.fetches;
    assignment_.network = caller_.cluster().counters();
    if (!reply) return on_fetch_failure(broker, reply.error());
    if (!broker.session.on_response(reply->error_code, reply->session_id)) {
      return on_fetch_failure(broker, broker_error(reply->error_code, "fetching"));
    }
    broker.failures = 0;
    int64_t throttle_ms = std::clamp<int64_t>(reply->throttle_time_ms, 0, config_.client.request_timeout_ms);
    // Before version 8 the broker has already delayed the response.
    if (response.version() >= 8) broker.not_before_ns = loop().now_ns() + ns_of_ms(throttle_ms);
    for (const auto& node : reply->node_endpoints) {
      caller_.cluster().add_broker(node.node_id.value, node.host, node.port);
    }
    read_partitions(broker, *reply, response);
    if (broker.has_requests) enlarge_requests(broker, *reply);
  });
}

void Fetcher::on_fetch_failure(Broker& broker, const Error& error) {
  const ClientConfig& client = config_.client;
  broker.session.reset();
  client.log(LogLevel::kInfo, "a Fetch request failed: " + error.message());
  if (!is_transient(error)) {
    assignment_.fatal_error = error;
    positions_changed_ = true;
  }
  // An evicted session is routine, so the first attempt to replace it needs neither a backoff nor new metadata.
  auto code = static_cast<proto::ErrorCode>(error.code());
  bool evicted =
      code == proto::ErrorCode::kFetchSessionIdNotFound || code == proto::ErrorCode::kInvalidFetchSessionEpoch;
  int32_t attempts = std::exchange(broker.failures, std::min(broker.failures + 1, 30));
  if (evicted && attempts == 0) return;
  return_to_leaders(broker);
  caller_.cluster().request_refresh();
  broker.not_before_ns = loop().now_ns() + backoff_ns(client.retry_backoff_ms, client.retry_backoff_max_ms, attempts,
                                                      loop().io().random());
}

void Fetcher::read_partitions(Broker& broker, const proto::FetchResponse& reply, Response& response) {
  std::shared_ptr<Prefetched> prefetched;
  bool seen_records = false;
  for (const auto& topic : reply.responses) {
    for (const PartitionData& data : topic.partitions) {
      bool has_records = !data.records.bytes.empty();
      bool first_records = has_records && !std::exchange(seen_records, true);
      auto sent = broker.session.find(topic.topic, topic.topic_id, data.partition_index);
      if (!sent) continue;
      auto known = topics_.find(sent->partition.topic);
      if (known == topics_.end()) continue;
      auto entry = known->second.find(data.partition_index);
      if (entry == known->second.end()) continue;
      AssignedPartition& partition = *entry->second;
      if (partition.failed || partition.generation != sent->target.generation ||
          partition.fetch_position != sent->target.position) {
        continue;
      }

      bool failed = data.error_code != 0 || data.diverging_epoch.end_offset >= 0;
      if (failed && is_outdated(sent->partition, sent->target.topic_id, sent->target.leader_epoch)) continue;
      int32_t preferred = data.preferred_read_replica.value;
      // A follower may lag, so only the leader's response can reset the position or fail the partition. After
      // OFFSET_NOT_AVAILABLE, the follower has the offset and only lacks the high watermark, so it is asked again.
      if (failed && sent->target.follower && data.error_code != proto::wire(proto::ErrorCode::kOffsetNotAvailable)) {
        abandon_follower(partition);
      } else if (data.error_code != 0) {
        on_partition_error(partition, data);
      } else if (data.diverging_epoch.end_offset >= 0) {
        int64_t end = std::min(data.diverging_epoch.end_offset, partition.fetch_position.offset);
        reset_position(partition, "the log has been truncated to offset " + std::to_string(end), end);
      } else if (preferred >= 0 && preferred != broker.id && !sent->target.follower && !has_records) {
        prefer_follower(partition, broker, sent->target.leader_epoch, preferred);
      } else {
        partition.topic_id = sent->target.topic_id;
        partition.end_offset = config_.read_committed ? data.last_stable_offset : data.high_watermark;
        if (has_records) {
          if (!prefetched) prefetched = std::make_shared<Prefetched>(response.retain(), prefetched_size(reply));
          broker.session.note_served(*partition.id);
          on_records(partition, data, prefetched, first_records);
        }
        if (reports_end(partition)) assignment_.append_eof_if_due(partition);
        if (!has_records && !partition.request) continue;
      }
      reconcile(partition);
    }
  }
}

// Only the first partition with records gets a batch that exceeds its limit (KIP-74). The limit of each request that
// got no batch therefore doubles, unless the response shows another reason: it has no records at all, or it is full.
void Fetcher::enlarge_requests(Broker& broker, const proto::FetchResponse& reply) {
  size_t bytes = 0;
  for (const auto& topic : reply.responses) {
    for (const PartitionData& data : topic.partitions) bytes += data.records.bytes.size();
  }
  if (bytes == 0 || std::cmp_greater(2 * bytes, config_.fetch_max_bytes)) return;
  broker.has_requests = false;
  for (auto& [name, partitions] : topics_) {
    for (auto& [index, partition] : partitions) {
      if (!partition->request || partition->broker != broker.id) continue;
      const auto sent = broker.session.find(name, partition->topic_id, index);
      size_t& limit = partition->request->bytes;
      if (sent && sent->target.generation == partition->generation && limit < INT32_MAX) limit *= 2;
      reconcile(*partition);
    }
  }
}

void Fetcher::on_partition_error(AssignedPartition& partition, const PartitionData& data) {
  const TopicPartition& id = *partition.id;
  if (data.error_code == proto::wire(proto::ErrorCode::kOffsetOutOfRange)) {
    // A position that no broker has accepted may come from a lookup, and the two must not alternate at full speed.
    if (partition.topic_id.is_zero() && config_.offset_reset != OffsetReset::kNone) back_off(partition);
    return reset_position(partition, "it is outside the log");
  }
  const auto& hint = data.current_leader;
  if (hint.leader_id.value >= 0 && hint.leader_epoch >= 0 &&
      caller_.cluster().apply_leader_hint(id.topic, id.partition, hint.leader_id.value, hint.leader_epoch)) {
    return;
  }
  retry_or_fail(partition, broker_error(data.error_code, "fetching " + partition_name(id) + " at offset " +
                                                             std::to_string(partition.fetch_position.offset)));
}

void Fetcher::on_records(AssignedPartition& partition, const PartitionData& data,
                         const std::shared_ptr<Prefetched>& response, bool first_in_response) {
  RangeSummary range = summarize_range(data.records.bytes, partition.fetch_position);
  if (range.end.offset > partition.fetch_position.offset) {
    std::vector<AbortedTransaction> aborted;
    if (config_.read_committed && data.aborted_transactions) {
      for (const auto& entry : *data.aborted_transactions)
        aborted.push_back({entry.producer_id.value, entry.first_offset});
    }
    assignment_.append(partition, {.reader = {range.batches, partition.fetch_position, std::move(aborted)},
                                   .response = response,
                                   .records = range.records,
                                   .received_bytes = data.records.bytes.size(),
                                   .topic_id = partition.topic_id});
    partition.fetch_position = range.end;
    partition.batch_bytes = proto::BatchView(range.batches).size();
    partition.fetched_bytes += range.batches.size();
  } else if (first_in_response && !range.error) {
    // A broker may cut the other partitions short, but must return a whole batch for the first (KIP-74).
    range.error = {ErrorCode::kCorruptMessage, "the response contains no whole batch at this offset"};
  }
  if (range.error) fail(partition, reading_error(*partition.id, partition.fetch_position, range.error));
}

void Fetcher::close_sessions(Call& call) {
  stop();
  for (auto& [id, broker] : brokers_) {
    if (broker.session.id() == 0) continue;
    // The default epoch of a request closes its session.
    call.request<proto::FetchRequest, proto::FetchResponse>(
        id, broker.session.max_version(),
        [session = broker.session.id()](int16_t, auto send) { send(proto::FetchRequest{.session_id = session}); },
        [](const proto::FetchResponse&, int16_t) {});
  }
}

}  // namespace pelton::client::detail
