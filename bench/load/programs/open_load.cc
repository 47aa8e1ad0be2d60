#include "bench/load/programs/open_load.h"

#include <fmt/core.h>

#include <algorithm>
#include <cerrno>
#include <limits>

namespace pelton::bench {
namespace {

constexpr int64_t kSecond = 1'000'000'000;
constexpr int64_t kDrainS = 20;

}  // namespace

OpenLoop::OpenLoop(Generator& generator, const Endpoint& endpoint, const Topic& topic, const OpenLoad& load)
    : generator_(generator), topic_(topic), load_(load) {
  std::vector<uint8_t> batch = make_batch(load.records, load.value_bytes);
  for (int32_t i = 0; i < load.partitions; ++i) {
    lanes_.push_back(std::make_unique<Lane>(generator.io(), endpoint, static_cast<Reader&>(*this), i));
    lanes_.back()->produce = produce_frame(lanes_.back()->producer.client(), topic, i, -1, batch);
  }
}

void OpenLoop::run() {
  begin_ns_ = monotonic_ns();
  window_begins_ns_ = begin_ns_ + load_.warm_up_s * kSecond;
  window_ends_ns_ = window_begins_ns_ + load_.seconds * kSecond;
  for (auto& lane : lanes_) {
    lane->producer.begin();
    lane->consumer.begin();
    ask(*lane);
  }
  const int64_t gives_up_ns = window_ends_ns_ + kDrainS * kSecond;
  generator_.run([&] { return clock_ == Clock::kStopped && (drained() || monotonic_ns() > gives_up_ns); },
                 [&] { return send_due(); }, load_.warm_up_s + load_.seconds + 2 * kDrainS);
  // What never came took at least until now.
  if (load_.batches_per_s > 0)
    for (auto& lane : lanes_)
      for (int64_t n = lane->consumed; n < lane->due; ++n)
        if (counts(intended_ns(*lane, n))) latency_.add_ns(monotonic_ns() - intended_ns(*lane, n));
  end_connections();
  report();
}

void OpenLoop::end_connections() {
  for (auto& lane : lanes_) {
    lane->producer.end();
    lane->consumer.end();
  }
  auto ended = [](const auto& lane) { return lane->producer.ended() && lane->consumer.ended(); };
  generator_.run([&] { return std::ranges::all_of(lanes_, ended); },
                 [] { return std::numeric_limits<uint64_t>::max(); }, kDrainS);
}

// Sends what is due and returns when the next batch is.
uint64_t OpenLoop::send_due() {
  int64_t now = monotonic_ns();
  if (clock_ == Clock::kBefore && now >= window_begins_ns_) {
    clock_ = Clock::kRunning;
    generator_.start_clock();
  }
  if (now >= window_ends_ns_) {
    if (clock_ == Clock::kRunning) generator_.stop_clock();
    clock_ = Clock::kStopped;
    return static_cast<uint64_t>(now + kSecond / 100);
  }
  if (load_.batches_per_s == 0) {
    for (auto& lane : lanes_) {
      lane->due = lane->acknowledged + load_.in_flight;
      send(*lane);
    }
    return static_cast<uint64_t>(now + kSecond / 100);
  }
  auto lanes = static_cast<int64_t>(lanes_.size());
  while (begin_ns_ + due_ * kSecond / load_.batches_per_s <= now) {
    Lane& lane = *lanes_[static_cast<size_t>(due_ % lanes)];
    // One that waits for answers is late by the broker's fault.
    if (lane.sent == lane.due && lane.sent - lane.acknowledged < load_.in_flight)
      late_.add_ns(now - intended_ns(lane, lane.due));
    ++lane.due;
    ++due_;
    send(lane);
  }
  return static_cast<uint64_t>(begin_ns_ + due_ * kSecond / load_.batches_per_s);
}

void OpenLoop::send(Lane& lane) {
  while (lane.sent < lane.due && lane.sent - lane.acknowledged < load_.in_flight) {
    lane.producer.send(lane.produce);
    ++lane.sent;
  }
}

void OpenLoop::ask(Lane& lane) {
  std::vector<uint8_t> fetch =
      fetch_frame(lane.consumer.client(), topic_, lane.partition, lane.consumed * load_.records, FetchLimits{});
  lane.consumer.send(fetch);
}

void OpenLoop::on_answer(PipelinedConnection& from, Bytes frame) {
  for (auto& lane : lanes_) {
    if (&lane->consumer == &from) return take_records(*lane, frame);
    if (&lane->producer != &from) continue;
    produced_at(from.client().decode<proto::ProduceResponse>(frame));
    ++lane->acknowledged;
    if (load_.batches_per_s == 0 && clock_ != Clock::kStopped) lane->due = lane->acknowledged + load_.in_flight;
    return send(*lane);
  }
}

void OpenLoop::take_records(Lane& lane, Bytes frame) {
  Bytes records = fetched_records(lane.consumer.client().decode<proto::FetchResponse>(frame));
  int64_t now = monotonic_ns();
  int64_t end = offset_after(records, lane.consumed * load_.records) / load_.records;
  if (counts(now)) in_window_ += end - lane.consumed;
  for (; lane.consumed < end; ++lane.consumed)
    if (load_.batches_per_s > 0 && counts(intended_ns(lane, lane.consumed)))
      latency_.add_ns(now - intended_ns(lane, lane.consumed));
  ask(lane);
}

int64_t OpenLoop::intended_ns(const Lane& lane, int64_t n) const {
  return begin_ns_ + (n * static_cast<int64_t>(lanes_.size()) + lane.partition) * kSecond / load_.batches_per_s;
}

bool OpenLoop::drained() const {
  return load_.batches_per_s == 0 ||
         std::ranges::all_of(lanes_, [](const auto& lane) { return lane->consumed >= lane->due; });
}

void OpenLoop::report() const {
  double per_s = static_cast<double>(in_window_) / static_cast<double>(load_.seconds);
  std::string latency = load_.batches_per_s == 0
                            ? ""
                            : fmt::format(R"("consumed_us": {}, "curve_us": {}, )", latency_.json_us(),
                                          latency_.curve_us());
  fmt::print(R"({{"intended_per_s": {}, "consumed_per_s": {:.0f}, {}"generator": {}}})"
             "\n",
             load_.batches_per_s, per_s, latency, generator_.json(late_, latency_));
}

}  // namespace pelton::bench
