// What a turn of a large fetch session costs: many partitions, of which one has data. The session is made once; each
// turn fetches one batch of that partition and tells the next offset, and nothing of the others. Prints one JSON
// object: the broker's CPU for each turn.
//
// usage: session_load --port n --pid n --topic name [--partitions 1000] [--turns 20000] [--batches 1000]
//          [--records 4] [--value-bytes 1024]
// The topic is there, with so many partitions, all empty.
#include <fmt/core.h>

#include <algorithm>
#include <string>
#include <vector>

#include "bench/load/client/latency_histogram.h"
#include "bench/load/client/options.h"
#include "bench/load/client/partition_requests.h"
#include "bench/load/client/session_consumer.h"
#include "bench/load/client/topics.h"

namespace pelton::bench {
namespace {

struct Load {
  uint16_t port;
  int64_t pid;
  int32_t partitions;
  int64_t turns;
  int64_t batches;
  int32_t records;
  size_t value_bytes;
};

void fill(const Load& load, const Topic& topic) {
  BrokerLink link(load.port);
  const std::vector<uint8_t> batch = make_batch(load.records, load.value_bytes);
  const PartitionProduce produce(topic, 0, -1, batch);
  for (int64_t i = 0; i < load.batches; ++i) link.call<proto::ProduceResponse>(produce.request, produced_at);
}

// Each turn brings one batch; from the end it goes back to the beginning.
void turn(SessionConsumer& consumer) {
  if (consumer.offset() >= consumer.high_watermark()) consumer.seek(0);
  consumer.send();
  errno = 0;
  if (consumer.receive() == 0) fail("a turn without records");
}

void run(const Load& load, const Topic& topic) {
  FetchLimits one_batch{.max_wait_ms = 500, .min_bytes = 1, .max_bytes = 1};
  SessionConsumer consumer(load.port, topic, one_batch, load.partitions - 1);
  fill(load, topic);
  auto timed_fetch = [&] {
    const int64_t sent = monotonic_ns();
    turn(consumer);
    return monotonic_ns() - sent;
  };
  for (int64_t i = 0; i < load.turns / 4 + 1; ++i) timed_fetch();
  LatencyHistogram latency;
  int64_t cpu = process_cpu_ns(load.pid), began = monotonic_ns();
  for (int64_t i = 0; i < load.turns; ++i) latency.add_ns(timed_fetch());
  cpu = process_cpu_ns(load.pid) - cpu;
  errno = 0;
  if (!consumer.in_session()) fail("the broker has given no session");
  double seconds = static_cast<double>(monotonic_ns() - began) / 1e9;
  fmt::print(R"({{"turns": {}, "seconds": {:.3f}, "cpu_us_per_turn": {:.3f}, "request_bytes": {}, "answer_bytes": {}, )"
             R"("turn_us": {}}})"
             "\n",
             load.turns, seconds, static_cast<double>(cpu) / 1e3 / static_cast<double>(load.turns),
             consumer.request_bytes(), consumer.answer_bytes(), latency.json_us());
  consumer.end_session();
}

}  // namespace
}  // namespace pelton::bench

int main(int argc, char** argv) {
  using namespace pelton::bench;
  Options options(argc, argv);
  auto positive = [&](const char* name, int64_t otherwise) {
    return std::max<int64_t>(options.number(name, otherwise), 1);
  };
  Load load{.port = static_cast<uint16_t>(options.number("--port", 9092)),
            .pid = options.number("--pid", 0),
            .partitions = static_cast<int32_t>(positive("--partitions", 1000)),
            .turns = positive("--turns", 20'000),
            .batches = positive("--batches", 1000),
            .records = static_cast<int32_t>(positive("--records", 4)),
            .value_bytes = static_cast<size_t>(positive("--value-bytes", 1024))};
  std::string name = options.text("--topic", "session");
  options.done();
  run(load, find_topic(load.port, name));
}
