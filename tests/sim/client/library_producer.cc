#include "tests/sim/client/library_producer.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <initializer_list>
#include <string_view>
#include <utility>
#include <vector>

#include "client/producer/producer_core.h"
#include "tests/sim/client/records.h"

namespace pelton::sim {
namespace {

// No run lasts this long, so a producer with this timeout must deliver every record.
constexpr uint64_t kEndlessMs = 3'600'000;
// The clock also advances while the broker works, which can delay the producer's timers.
constexpr uint64_t kTimerSlackNs = 50 * kMilli;

template <class T>
T one_of(World& world, std::initializer_list<T> choices) {
  return choices.begin()[world.below(choices.size())];
}

}  // namespace

LibraryProducer::LibraryProducer(Context& context, size_t topic, bool idempotent)
    : context_(context),
      world_(context.world),
      topic_(topic),
      idempotent_(idempotent),
      disk_(world_),
      io_(world_, disk_, context.network, {}) {}

void LibraryProducer::start() {
  SimNetwork& network = context_.network;
  // Only the last address of the name leads to the broker.
  network.add_black_hole("10.9.9.9");
  network.add_name("broker", {"::1", "10.9.9.9", "127.0.0.1"});
  network.faults = {.black_hole = 0.05, .slow_connect = 0.05, .slow_lookup = 0.03, .failed_lookup = 0.1};
  act();
}

void LibraryProducer::act() {
  if (!context_.producing) {
    context_.network.faults = {};
    if (producer_ != nullptr && !closing_) begin_close(kEndlessMs);
    return;
  }
  world_.after(world_.latency(50 * kMilli, 500 * kMilli), [this] { act(); });
  // The producer would otherwise create the topic, with the broker's defaults.
  if (context_.topic_ids.empty() || closing_) return;
  if (producer_ == nullptr) return create_producer();
  for (uint64_t left = world_.latency(1, 150); left > 0; --left) send_record();
  if (world_.chance(0.03)) producer_->flush(std::chrono::milliseconds(0));
  if (world_.chance(0.06)) world_.after(world_.latency(kMilli, 50 * kMilli), [this] { disturb_connection(); });
  if (world_.chance(0.007)) begin_close(world_.chance(0.5) ? kEndlessMs : world_.below(2) * world_.below(500));
}

client::Properties LibraryProducer::draw_settings() {
  uint64_t linger_ms = one_of<uint64_t>(world_, {0, 0, 5, 5, 100});
  uint64_t request_timeout_ms = world_.between(300, 2000);
  uint64_t batch_size = one_of<uint64_t>(world_, {0, 300, 2048, 16384, 16384});
  delivery_timeout_ms_ = world_.chance(0.4) ? linger_ms + request_timeout_ms + world_.below(2000) : kEndlessMs;
  return {
      {"bootstrap.servers",
       fmt::format(fmt::runtime(one_of(world_, {"127.0.0.1:{0}", "unknown:{0},broker:{0}"})), context_.port)},
      {"client.id", "library"},
      {"enable.idempotence", idempotent_ ? "true" : "false"},
      {"compression.type", one_of(world_, {"none", "none", "gzip", "snappy", "lz4", "zstd"})},
      {"batch.size", std::to_string(batch_size)},
      {"linger.ms", std::to_string(linger_ms)},
      {"buffer.memory", std::to_string(world_.chance(0.3) ? 2 * batch_size + 8192 : 256 * 1024)},
      {"max.request.size", one_of(world_, {"20000", "1048576"})},
      {"max.in.flight.requests.per.connection", one_of(world_, {"1", "5", "5"})},
      {"request.timeout.ms", std::to_string(request_timeout_ms)},
      {"delivery.timeout.ms", std::to_string(delivery_timeout_ms_)},
      {"max.block.ms", std::to_string(delivery_timeout_ms_)},
      {"retry.backoff.ms", one_of(world_, {"5", "100"})},
      {"metadata.max.age.ms", one_of(world_, {"1000", "300000"})},
      {"socket.connection.setup.timeout.ms", "300"},
      {"socket.connection.setup.timeout.max.ms", "1000"},
  };
}

void LibraryProducer::create_producer() {
  client::Properties settings = draw_settings();
  client::ProducerOptions options;
  options.sender_thread = false;
  if (world_.prints_trace()) {
    for (const auto& [name, value] : settings.entries()) std::printf("library: %s=%s\n", name.c_str(), value.c_str());
    options.log = [](client::LogLevel, std::string_view text) {
      std::printf("library: %s\n", std::string(text).c_str());
    };
  }
  auto created = client::detail::ProducerCore::create(settings, std::move(options), &io_);
  if (!created) return bug(created.error().message());
  producer_ = *std::move(created);
  producer_number_ = context_.next_producer++;
  starting_ = true;
  has_expired_record_ = false;
  wake_ns_ = 0;
}

void LibraryProducer::send_record() {
  const TopicSpec& topic = context_.model.topics()[topic_];
  RecordId id{producer_number_, 0, next_record_++};
  std::vector<uint8_t> value = record_value(id, world_.latency(20, kMaxRecordBytes - 200));
  std::string key = std::to_string(world_.below(20));
  client::ProducerRecord record{.topic = topic.name, .value = as_text(value)};
  if (world_.chance(0.3)) record.key = key;
  if (world_.chance(0.3)) record.partition = static_cast<int32_t>(world_.below(topic.partitions));
  uint64_t deadline_ns = world_.now_ns() + (starting_ ? 2 : 1) * delivery_timeout_ms_ * kMilli;
  pending_[id] = {deadline_ns, record.partition.value_or(-1), context_.model.moment(topic_, 0)};
  inside_send_ = true;
  client::Error error =
      producer_->send(record, [this, id](const client::RecordMetadata& metadata, const client::Error& outcome) {
        on_delivery(id, metadata, outcome);
      });
  inside_send_ = false;
  if (static_cast<bool>(error) == pending_.contains(id))
    bug(to_string(id) + ": the result of send() contradicts the callback");
}

void LibraryProducer::on_delivery(const RecordId& id, const client::RecordMetadata& metadata,
                                  const client::Error& error) {
  auto entry = pending_.extract(id);
  if (entry.empty()) return bug(to_string(id) + ": the callback ran twice");
  const Pending& sent = entry.mapped();
  // A broker's startup blocks the simulation's thread, so a timer that was set in time can run much later.
  if (std::min(world_.now_ns(), wake_ns_) > sent.deadline_ns + kTimerSlackNs)
    return bug(fmt::format("{}: the callback ran {} ms late, with delivery.timeout.ms={}", to_string(id),
                           (world_.now_ns() - sent.deadline_ns) / kMilli, delivery_timeout_ms_));
  if (error && !metadata.possibly_written) context_.model.never_written(id);
  if (error) return check_failure(id, error, metadata.possibly_written);
  if (metadata.offset < 0 || (sent.partition >= 0 && metadata.partition != sent.partition))
    return bug(fmt::format("{}: acknowledged for partition {} at offset {}", to_string(id), metadata.partition,
                           metadata.offset));
  ++acknowledged_;
  if (pending_.empty()) starting_ = false;
  context_.model.acked(topic_, metadata.partition, metadata.offset, id, -1, sent.moment);
}

void LibraryProducer::check_failure(const RecordId& id, const client::Error& error, bool possibly_written) {
  using client::ErrorCode;
  world_.trace("library record fails", id.number, static_cast<uint64_t>(-static_cast<int64_t>(error.code())));
  bool may_expire = delivery_timeout_ms_ != kEndlessMs;
  if ((inside_send_ || (starting_ && may_expire)) && error.code() == ErrorCode::kBufferExhausted)
    return world_.count(Fault::kFullBuffer);
  if (forced_close_ && error.code() == ErrorCode::kClosed) return world_.count(Fault::kAbandonedRecord);
  if (may_expire && error.code() == ErrorCode::kTimedOut) {
    has_expired_record_ = true;
    return world_.count(Fault::kExpiredRecord);
  }
  // After an expired batch, a successor is not numbered again if an earlier attempt of it may reach the log.
  if (has_expired_record_ && possibly_written && error.code() == ErrorCode::kOutOfOrderSequenceNumber)
    return world_.count(Fault::kExpiredRecord);
  bug(fmt::format("{} failed with {}: {}", to_string(id), to_string(error.code()), error.message()));
}

void LibraryProducer::disturb_connection() {
  SimNetwork::ConnectionPtr connection = context_.network.any_dialed();
  if (connection == nullptr || connection->connecting() || !context_.producing) return;
  if (world_.chance(0.4)) {
    world_.count(Fault::kLostResponses);
    world_.trace("responses are lost", connection->id());
    return connection->drop_responses();
  }
  world_.count(Fault::kReset);
  connection->reset(world_.chance(0.5) ? Side::kClient : Side::kServer);
}

void LibraryProducer::begin_close(uint64_t timeout_ms) {
  world_.trace("library producer closes", timeout_ms);
  closing_ = true;
  forced_close_ = timeout_ms != kEndlessMs;
  producer_->begin_close(std::chrono::milliseconds(timeout_ms));
  wake_ns_ = 0;
}

void LibraryProducer::finish_close() {
  if (!pending_.empty())
    bug(to_string(pending_.begin()->first) + ": the callback had not run when the producer closed");
  if (producer_->metrics().at("batch-split-total") > 0) world_.count(Fault::kSplittingProducer);
  producer_.reset();
  closing_ = forced_close_ = false;
  if (io_.open_sockets() != 0 || io_.leases_out() != 0) bug("a closed producer has kept a socket or a receive buffer");
}

uint64_t LibraryProducer::next_wake_ns() const {
  if (producer_ == nullptr) return UINT64_MAX;
  return io_.has_work() ? 0 : wake_ns_;
}

bool LibraryProducer::run_once() {
  if (next_wake_ns() > world_.now_ns()) return false;
  world_.spend(world_.between(kMicro, 8 * kMicro));
  producer_->poll(std::chrono::milliseconds(0));
  if (closing_ && producer_->closed()) {
    finish_close();
  } else {
    wake_ns_ = producer_->loop().sleep_deadline().value_or(UINT64_MAX);
  }
  return true;
}

}  // namespace pelton::sim
