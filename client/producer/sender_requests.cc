// The part of Sender that builds Produce requests and handles their responses.
#include <algorithm>
#include <span>
#include <string>
#include <tuple>
#include <utility>

#include "client/config/errors.h"
#include "client/producer/sender.h"
#include "proto/messages/error_code.h"

namespace pelton::client::detail::produce {
namespace {

constexpr int16_t kFirstVersionWithTopicIds = 13;
constexpr int16_t kLastVersionWithExplicitAdds = 11;
// These bound the bytes of a request that are not batches, apart from the client id and the topic names.
constexpr size_t kRequestOverhead = 32;
constexpr size_t kPartitionOverhead = 34;
// A smaller batch is copied into its request, because one sendmsg() takes only a few pieces.
constexpr size_t kMinExternalBytes = 12 * 1024;
// WireWriter would allocate memory for more.
constexpr size_t kMaxExternalBatches = 16;
// With the default backoff, this many retries take about 0.7 s.
constexpr int kQuietRetries = 3;

// Returns whether a broker reports the error only before it appends a batch.
bool refutes_write(proto::ErrorCode code) {
  using enum proto::ErrorCode;
  constexpr proto::ErrorCode kCodes[] = {kCorruptMessage,
                                         kMessageTooLarge,
                                         kRecordListTooLarge,
                                         kNotEnoughReplicas,
                                         kTopicAuthorizationFailed,
                                         kInvalidTimestamp,
                                         kOutOfOrderSequenceNumber,
                                         kInvalidProducerEpoch,
                                         kUnknownProducerId,
                                         kUnsupportedCompressionType,
                                         kInvalidRecord};
  return std::ranges::count(kCodes, code) > 0;
}

double ns_to_ms(uint64_t ns) { return static_cast<double>(ns) / 1e6; }

}  // namespace

void Sender::drain() {
  StickyPartitioner& partitioner = parts_.accumulator.partitioner();
  while (!to_drain_.empty()) {
    BrokerQueue& broker = to_drain_.front();
    while (!broker.ready.empty()) {
      Connection* connection = cluster_.data_connection(broker.id);
      if (connection == nullptr) break;
      partitioner.set_stalled(broker.id, false, 0);
      // A failure before sending uses up nothing, so callbacks that send again could keep this loop running for ever.
      if (!send_request(broker, *connection)) return parts_.loop.at_turn_end(drain_);
    }
    partitioner.set_stalled(broker.id, !broker.ready.empty(), parts_.loop.now_ns());
    broker.unlink();
  }
  parts_.metrics.set_network(cluster_.counters());
}

// Returns false if all batches have failed instead.
bool Sender::send_request(BrokerQueue& broker, Connection& connection) {
  if (free_requests_.empty()) free_requests_.push_back(&requests_.emplace_back());
  Request& request = *free_requests_.back();
  fill_request(broker, request);
  bool has_ids = std::ranges::none_of(request.attempts, [](const Attempt& sent) { return sent.topic_id.is_zero(); });
  int16_t max_version = has_ids ? proto::ProduceRequest::kMaxVersion : int16_t{kFirstVersionWithTopicIds - 1};
  if (transactions_ != nullptr && !transactions_->implicit_adds()) max_version = kLastVersionWithExplicitAdds;
  Expected<int16_t> version = connection.version<proto::ProduceRequest>(max_version);
  if (!version) {
    end_remaining_attempts(request, version.error());
  } else if (!request.attempts.empty()) {
    free_requests_.pop_back();
    encode_request(request, connection, *version);
  }
  for (Route* route : drained_) settle(*route);
  return version && !request.attempts.empty();
}

// Takes one batch from each ready route until max.request.size is reached. The first batch may exceed it.
void Sender::fill_request(BrokerQueue& broker, Request& request) {
  const uint64_t now_ns = parts_.loop.now_ns();
  request.attempts.clear();
  drained_.clear();
  size_t bytes = kRequestOverhead + config_.client.client_id.size() + config_.transactional_id.size();
  double records = 0;
  while (!broker.ready.empty()) {
    Route& route = broker.ready.front();
    Topic& topic = route.partition.topic;
    bytes += kPartitionOverhead + topic.name.size();
    size_t room = drained_.empty() ? SIZE_MAX : config_.max_request_bytes - std::min(bytes, config_.max_request_bytes);
    Batch* batch = route.window.next_unsent();
    const bool is_new = batch == nullptr;
    if (is_new) batch = Accumulator::take(route.partition, room);
    if (batch == nullptr || batch->size() > room) break;
    if (is_new) {
      route.window.add(*batch);
      route.released = false;
    }
    broker.ready.pop_front();
    route.list = nullptr;
    drained_.push_back(&route);
    if (Error error = batch->compress(compressor_)) {
      route.window.fail(*batch, std::move(error));
      continue;
    }
    // A batch that has left early compresses worse than a full one, and would spoil the estimate.
    if (is_new && batch->full && config_.codec != proto::Codec::kNone) {
      Accumulator::observe_compression(topic, batch->compression_ratio());
    }
    batch->progress.leader = route.leader;
    batch->progress.leader_epoch = route.leader_epoch;
    uint64_t attempt_id = route.window.begin_attempt(*batch);
    request.attempts.push_back({&route, attempt_id, topic.id, batch});
    bytes += batch->size();
    records += batch->count();
    record(Sensor::kBatchSize, static_cast<double>(batch->size()));
    record(Sensor::kRecordSize, static_cast<double>(batch->largest_record()));
    record(Sensor::kCompressionRate, batch->compression_ratio());
    record(Sensor::kQueueTime, ns_to_ms(now_ns - std::min(now_ns, batch->created_ns)));
  }
  record(Sensor::kRecordSend, records);
  record(Sensor::kRecordsPerRequest, records);
}

proto::Records Sender::seal(const Attempt& attempt) {
  const Bytes bytes = attempt.batch->seal(attempt.route->window.identity(), transactions_ != nullptr);
  if (bytes.size() < kMinExternalBytes || external_.size() == kMaxExternalBatches) return proto::Records::of(bytes);
  external_.push_back({bytes, attempt.batch->share_bytes()});
  return proto::Records::external(static_cast<uint32_t>(bytes.size()), static_cast<uint32_t>(external_.size() - 1));
}

void Sender::encode_request(Request& request, Connection& connection, int16_t version) {
  std::vector<Attempt>& attempts = request.attempts;
  std::ranges::sort(attempts, {}, [](const Attempt& attempt) {
    return std::tuple(attempt.route->partition.topic.order, attempt.route->partition.index);
  });
  request.topic_starts.clear();
  topic_data_.clear();
  partition_data_.resize(attempts.size());
  for (size_t i = 0; i < attempts.size(); ++i) {
    const Partition& partition = attempts[i].route->partition;
    if (i == 0 || &partition.topic != &attempts[i - 1].route->partition.topic) {
      request.topic_starts.push_back(i);
      topic_data_.push_back({.name = partition.topic.name, .topic_id = attempts[i].topic_id});
    }
    partition_data_[i] = {partition.index, seal(attempts[i])};
    size_t start = request.topic_starts.back();
    topic_data_.back().partition_data = std::span(partition_data_).subspan(start, i + 1 - start);
  }
  request.topic_starts.push_back(attempts.size());
  proto::ProduceRequest message{.acks = config_.acks,
                                .timeout_ms = static_cast<int32_t>(config_.client.request_timeout_ms),
                                .topic_data = topic_data_};
  if (transactions_ != nullptr) message.transactional_id = config_.transactional_id;
  connection.send(message, version, [this, &request](Response& response) { on_response(request, response); },
                  {.expects_response = config_.acks != 0, .external = external_});
  external_.clear();
}

void Sender::on_response(Request& request, Response& response) {
  parts_.metrics.set_network(cluster_.counters());
  if (config_.acks == 0 || response.error()) {
    end_remaining_attempts(request, response.error());
  } else if (auto message = response.decode<proto::ProduceResponse>()) {
    record(Sensor::kRequestLatency, ns_to_ms(response.latency_ns()));
    apply_response(request, *message, response.version());
    if (!std::ranges::all_of(request.attempts, &Attempt::ended)) {
      end_remaining_attempts(request, {ErrorCode::kMalformedResponse, "The Produce response omits a partition"});
    }
  } else {
    end_remaining_attempts(request, message.error());
  }
  for (Attempt& attempt : request.attempts) settle(*attempt.route);
  free_requests_.push_back(&request);
}

void Sender::apply_response(Request& request, const proto::ProduceResponse& message, int16_t version) {
  record(Sensor::kThrottleTime, std::max(message.throttle_time_ms, 0));
  for (const auto& node : message.node_endpoints) cluster_.add_broker(node.node_id.value, node.host, node.port);

  const size_t topics = request.topic_starts.size() - 1;
  size_t at = 0;  // The search continues from here, because brokers usually keep the order of the request.
  for (const auto& topic : message.responses.first(std::min(message.responses.size(), request.attempts.size()))) {
    auto matches = [&] {
      const Attempt& first = request.attempts[request.topic_starts[at]];
      return version >= kFirstVersionWithTopicIds ? first.topic_id == topic.topic_id
                                                  : first.route->partition.topic.name == topic.name;
    };
    for (size_t tried = 1; tried < topics && !matches(); ++tried) at = (at + 1) % topics;
    if (!matches()) continue;
    size_t start = request.topic_starts[at];
    std::span<Attempt> attempts = std::span(request.attempts).subspan(start, request.topic_starts[at + 1] - start);
    auto index_of = [](const Attempt& attempt) { return attempt.route->partition.index; };
    for (const auto& result : topic.partition_responses) {
      auto found = std::ranges::lower_bound(attempts, result.index, {}, index_of);
      if (found != attempts.end() && index_of(*found) == result.index && !found->ended) {
        on_partition_response(*found, result);
      }
    }
  }
}

void Sender::on_partition_response(Attempt& attempt, const proto::ProduceResponse::PartitionProduceResponse& result) {
  using Code = proto::ErrorCode;
  attempt.ended = true;
  Route& route = *attempt.route;
  Batch* batch = route.window.end_attempt(attempt.id);
  if (batch == nullptr) return;
  const auto code = static_cast<Code>(result.error_code);
  if (code == Code::kNone || code == Code::kDuplicateSequenceNumber) {
    if (code == Code::kNone) {
      batch->progress.base_offset = std::max<int64_t>(result.base_offset, -1);
      batch->progress.log_append_time = result.log_append_time_ms;
    }
    return route.window.succeed(*batch, parts_.loop.now_ns());
  }
  route.window.distrust();
  if (refutes_write(code)) --batch->progress.unrefuted_attempts;
  if (code == Code::kMessageTooLarge && split(route, *batch)) return;

  Topic& topic = route.partition.topic;
  std::string_view detail = result.error_message.value_or("");
  if (!result.record_errors.empty()) detail = result.record_errors[0].batch_index_error_message.value_or(detail);
  Error error =
      broker_error(result.error_code, "Produce to " + topic.name + "-" + std::to_string(route.partition.index), detail);
  if (batch->count() > 1 &&
      (!result.record_errors.empty() || code == Code::kInvalidRecord || code == Code::kInvalidTimestamp)) {
    error = {error.code(), error.message() + " (the broker refused a whole batch of " + std::to_string(batch->count()) +
                               " records because at least one is invalid, which may not be this record)"};
  }
  if (const proto::ErrorCodeInfo* info = proto::find_error_code(result.error_code); info != nullptr && info->refresh) {
    const auto& hint = result.current_leader;
    if (hint.leader_id.value >= 0 && attempt.topic_id == topic.id) {
      cluster_.apply_leader_hint(topic.name, route.partition.index, hint.leader_id.value, hint.leader_epoch);
    }
    parts_.topics.refresh(topic);
  }
  if (config_.idempotent && (code == Code::kOutOfOrderSequenceNumber || code == Code::kUnknownProducerId)) {
    // The broker cannot recognize a part of a batch as a duplicate, so here the error proves nothing.
    // A transactional producer gets a new epoch only by aborting.
    const bool in_doubt = batch->progress.whole_may_be_written || route.window.may_arrive_late(*batch);
    if ((in_doubt || transactions_ != nullptr) && batch->progress.sent_alone) {
      return route.window.fail(*batch, std::move(error));
    }
    // A batch that is rejected because of its predecessor neither backs off nor uses up a retry.
    if (!route.window.reject_sequence(*batch)) return retry_or_fail(route, *batch, std::move(error));
    record(Sensor::kRecordRetry, batch->count());
  } else if (error.retriable()) {
    retry_or_fail(route, *batch, std::move(error));
  } else {
    route.window.fail(*batch, std::move(error));
  }
}

// Without an error, the request had acks=0 and has been written.
void Sender::end_remaining_attempts(Request& request, const Error& error) {
  for (Attempt& attempt : request.attempts) {
    if (std::exchange(attempt.ended, true)) continue;
    Route& route = *attempt.route;
    Batch* batch = route.window.end_attempt(attempt.id);
    if (batch == nullptr) continue;
    if (!error) {
      route.window.succeed(*batch, parts_.loop.now_ns());
    } else if (error.code() == ErrorCode::kUnsupportedVersion) {
      --batch->progress.unrefuted_attempts;
      route.window.fail(*batch, error);
    } else {
      route.window.distrust();
      parts_.topics.refresh(route.partition.topic);
      retry_or_fail(route, *batch, error);
    }
  }
}

void Sender::retry_or_fail(Route& route, Batch& batch, Error error) {
  BatchProgress& progress = batch.progress;
  if (progress.retries >= config_.retries) return route.window.fail(batch, std::move(error));
  const ClientConfig& client = config_.client;
  // The brokers learn of a new topic or leader at slightly different times, which is no fault.
  const proto::ErrorCodeInfo* info = proto::find_error_code(static_cast<int16_t>(error.code()));
  const bool is_routine = info != nullptr && info->refresh && progress.retries < kQuietRetries;
  client.log(is_routine ? LogLevel::kInfo : LogLevel::kWarn,
             "Retrying " + std::to_string(batch.count()) + " record(s): " + error.message());
  record(Sensor::kRecordRetry, batch.count());
  progress.retry_at_ns = parts_.loop.now_ns() + backoff_ns(client.retry_backoff_ms, client.retry_backoff_max_ms,
                                                           progress.retries++, parts_.loop.io().random());
  progress.error = std::move(error);
  if (draining()) parts_.signal.raise();
}

bool Sender::split(Route& route, Batch& batch) {
  if (batch.count() < 2) return false;
  Accumulator& accumulator = parts_.accumulator;
  std::vector<Batch*> parts;
  for (auto& part : batch.split()) {
    parts.push_back(accumulator.pool().adopt(std::move(part)));
    accumulator.outstanding().add_part(*parts.back(), batch);
  }
  if (parts.empty()) return false;
  route.partition.topic.compression_ratio = std::max(1.0F, batch.compression_ratio());
  route.window.replace(batch, parts);
  accumulator.retire(&batch);
  record(Sensor::kBatchSplit, 1);
  return true;
}

}  // namespace pelton::client::detail::produce
