#include "bench/load/programs/closed_load.h"

#include <algorithm>
#include <limits>

namespace pelton::bench {

constexpr int64_t kLimitS = 600;

ClosedLoop::ClosedLoop(Generator& generator, const Endpoint& endpoint, const Topic& topic, const ClosedLoad& load)
    : generator_(generator), load_(load), share_(std::max<int64_t>(load.requests / load.connections, 1)),
      open_lanes_(load.connections) {
  for (int64_t i = 0; i < load.connections; ++i) {
    auto lane = std::make_unique<Lane>(generator.io(), endpoint, static_cast<Reader&>(*this));
    lane->sent_ns.resize(static_cast<size_t>(load.in_flight));
    lane->produce =
        produce_frame(lane->connection.client(), topic, static_cast<int32_t>(i % load.partitions), -1, load.batch);
    lanes_.push_back(std::move(lane));
  }
}

void ClosedLoop::run() {
  generator_.start_clock();
  for (auto& lane : lanes_) {
    lane->connection.begin();
    while (lane->sent < std::min(load_.in_flight, share_)) start(*lane);
  }
  auto never = [] { return std::numeric_limits<uint64_t>::max(); };
  generator_.run([&] { return open_lanes_ == 0; }, never, kLimitS);
  generator_.stop_clock();
  for (auto& lane : lanes_) lane->connection.end();
  generator_.run([&] { return std::ranges::all_of(lanes_, [](auto& lane) { return lane->connection.ended(); }); },
                 never, kLimitS);
  generator_.print_closed(share_ * load_.connections, bytes_, latency_);
}

void ClosedLoop::start(Lane& lane) {
  lane.sent_ns[static_cast<size_t>(lane.sent++ % load_.in_flight)] = monotonic_ns();
  lane.connection.send(lane.produce);
}

void ClosedLoop::on_answer(PipelinedConnection& from, Bytes frame) {
  Lane& lane = lane_of(from);
  produced_at(from.client().decode<proto::ProduceResponse>(frame));
  bytes_ += static_cast<int64_t>(load_.batch.size());
  latency_.add_ns(monotonic_ns() - lane.sent_ns[static_cast<size_t>(lane.answered % load_.in_flight)]);
  if (++lane.answered == share_) --open_lanes_;
  if (lane.sent < share_) start(lane);
}

ClosedLoop::Lane& ClosedLoop::lane_of(const PipelinedConnection& connection) {
  return **std::ranges::find_if(lanes_, [&](const auto& lane) { return &lane->connection == &connection; });
}

}  // namespace pelton::bench
