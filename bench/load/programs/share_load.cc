// Loads for share groups. The topic must exist, and the group must be new and have share.auto.offset.reset=earliest.
// The program prints one JSON object. It fails unless every record is delivered once and its acceptance is confirmed.
//
// usage: share_load --port n --topic name --partitions n --records total --load fill
//        share_load --port n --topic name --partitions n --records total --load drain --group id --members n --pid n
//        share_load --port n --topic name --records total --load latency --group id
//
// "fill" spreads the records evenly over the partitions. "drain" consumes such a topic, and measures the CPU time of
// the process --pid. "latency" sends one record at a time to a waiting consumer. The first 10% of a load are not
// measured.
#include <fmt/core.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <deque>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "bench/load/client/latency_histogram.h"
#include "bench/load/client/options.h"
#include "bench/load/client/share_consumer.h"
#include "bench/load/client/topics.h"

namespace pelton::bench {
namespace {

constexpr size_t kValueBytes = 100;
constexpr int32_t kBatchRecords = 100;
constexpr int64_t kBatchesInFlight = 32;
constexpr int16_t kAcksAll = -1;
constexpr int kStalledMs = 60'000;
constexpr useconds_t kPauseUs = 1000;

struct ShareLoad {
  Endpoint endpoint;
  Topic topic;
  std::string group;
  int64_t partitions = 0;
  int64_t records = 0;
  int64_t members = 0;
  int64_t pid = 0;
};

void require_progress(int64_t last_progress_ns, std::string_view problem) {
  require(monotonic_ns() - last_progress_ns < int64_t{kStalledMs} * 1'000'000, problem);
}

// Returns when all members have the same epoch and a partition, and every partition has a member.
std::deque<ShareConsumer> join_group(const ShareLoad& load) {
  std::deque<ShareConsumer> members;
  for (int64_t i = 0; i < load.members; ++i) members.emplace_back(load.endpoint, load.group, load.topic, i);
  for (const int64_t started = monotonic_ns();; ::usleep(10 * kPauseUs)) {
    std::set<int32_t> assigned;
    bool stable = true;
    for (ShareConsumer& member : members) {
      member.heartbeat();
      assigned.insert(member.partitions().begin(), member.partitions().end());
      stable = stable && !member.partitions().empty() && member.member_epoch() == members.front().member_epoch();
    }
    if (stable && std::ssize(assigned) == load.partitions) return members;
    require_progress(started, "the group did not become stable");
  }
}

// Remembers which records have been delivered.
class Deliveries {
 public:
  explicit Deliveries(const ShareLoad& load) : per_partition_(load.records / load.partitions), seen_(load.records) {}

  int64_t count() const { return count_; }

  void add(const ShareConsumer::Range& range) {
    const int64_t base = range.partition * per_partition_;
    require(base >= 0 && base < std::ssize(seen_) && range.first_offset >= 0 &&
                range.first_offset <= range.last_offset && range.last_offset < per_partition_,
            "the broker delivered a record that was not produced");
    const auto first = seen_.begin() + base + range.first_offset, end = seen_.begin() + base + range.last_offset + 1;
    require(std::find(first, end, 1) == end, "a record was delivered twice");
    std::fill(first, end, 1);
    count_ += end - first;
  }

 private:
  int64_t per_partition_;
  std::vector<uint8_t> seen_;
  int64_t count_ = 0;
};

void fill(const ShareLoad& load) {
  require(load.records % (load.partitions * kBatchRecords) == 0, "--records must give each partition whole batches");
  KafkaClient producer(load.endpoint);
  const std::vector<uint8_t> batch = make_batch(kBatchRecords, kValueBytes);
  const int64_t batches = load.records / kBatchRecords;
  for (int64_t sent = 0, received = 0; received < batches;) {
    if (sent < batches && sent - received < kBatchesInFlight) {
      const auto partition = static_cast<int32_t>(sent++ % load.partitions);
      producer.send(PartitionProduce(load.topic, partition, kAcksAll, batch).request);
    } else {
      produced_at(producer.receive<proto::ProduceResponse>());
      ++received;
    }
  }
  fmt::print("{{\"records\": {}}}\n", load.records);
}

struct Progress {
  int64_t records = 0;
  int64_t fetches = 0;
  int64_t cpu_ns = 0;
  int64_t wall_ns = 0;
};

// Every member always has one ShareFetch in flight. The measurement ends with the last delivery, because the final
// acknowledgements are confirmed only when the wait of their fetch expires.
void drain(const ShareLoad& load) {
  std::deque<ShareConsumer> members = join_group(load);
  std::vector<pollfd> sockets;
  for (ShareConsumer& member : members) {
    member.send_fetch();
    sockets.push_back({member.fd(), POLLIN, 0});
  }
  Deliveries deliveries(load);
  Progress begin, end;
  int64_t fetches = 0, last_delivery_ns = monotonic_ns();
  const auto progress = [&] { return Progress{deliveries.count(), fetches, process_cpu_ns(load.pid), monotonic_ns()}; };
  for (size_t active = members.size(); active > 0;) {
    require(::poll(sockets.data(), sockets.size(), kStalledMs) > 0, "the broker does not respond");
    for (size_t i = 0; i < members.size(); ++i) {
      if (sockets[i].revents == 0) continue;
      const std::vector<ShareConsumer::Range>& ranges = members[i].receive_fetch();
      ++fetches;
      for (const ShareConsumer::Range& range : ranges) deliveries.add(range);
      if (!ranges.empty()) last_delivery_ns = monotonic_ns();
      if (begin.records == 0 && deliveries.count() > load.records / 10) begin = progress();
      if (end.records == 0 && deliveries.count() == load.records) end = progress();
      if (ranges.empty() && deliveries.count() == load.records) {
        sockets[i].fd = -1;
        --active;
      } else {
        members[i].send_fetch();
      }
    }
    require_progress(last_delivery_ns, "the broker does not deliver the remaining records");
  }
  require(end.records > begin.records, "--records is too small to measure");
  fmt::print("{{\"records\": {}, \"fetches\": {}, \"cpu_ns\": {}, \"wall_ns\": {}}}\n", end.records - begin.records,
             end.fetches - begin.fetches, end.cpu_ns - begin.cpu_ns, end.wall_ns - begin.wall_ns);
}

// Each record is accepted before the next one is sent, so a delivery never waits for an earlier state write.
void measure_latency(const ShareLoad& load) {
  require(load.members == 1 && load.partitions == 1, "the latency load has one member and one partition");
  std::deque<ShareConsumer> members = join_group(load);
  ShareConsumer& consumer = members.front();
  KafkaClient producer(load.endpoint);
  std::vector<uint8_t> frame = produce_frame(producer, load.topic, 0, kAcksAll, make_batch(1, kValueBytes));
  Deliveries deliveries(load);
  LatencyHistogram delivered, accepted;
  for (int64_t offset = 0; offset < load.records; ++offset) {
    consumer.send_fetch();
    ::usleep(kPauseUs);
    const int64_t sent_ns = monotonic_ns();
    producer.send_frame(frame);
    while (true) {
      for (const ShareConsumer::Range& range : consumer.receive_fetch()) deliveries.add(range);
      if (deliveries.count() > offset) break;
      require_progress(sent_ns, "the broker does not deliver the record");
      consumer.send_fetch();
    }
    const int64_t delivered_ns = monotonic_ns();
    consumer.acknowledge();
    if (offset >= load.records / 10) {
      accepted.add_ns(monotonic_ns() - delivered_ns);
      delivered.add_ns(delivered_ns - sent_ns);
    }
    require(produced_at(producer.receive<proto::ProduceResponse>()) == offset, "the topic was not empty");
  }
  fmt::print("{{\"delivered_us\": {}, \"accepted_us\": {}}}\n", delivered.json_us(), accepted.json_us());
}

void run_share_load(Options& options) {
  ShareLoad load{.endpoint = static_cast<uint16_t>(options.number("--port", 9092)),
                 .group = options.text("--group", "share-load"),
                 .partitions = options.number("--partitions", 1),
                 .records = options.number("--records", 0),
                 .members = options.number("--members", 1),
                 .pid = options.number("--pid", 0)};
  const std::string topic = options.text("--topic", "share-load"), name = options.text("--load", "");
  options.done();
  require(load.partitions > 0 && load.members > 0 && load.records > 0 && load.records % load.partitions == 0,
          "give at least 1 member, and the same positive number of records for each partition");
  require(name == "fill" || name == "drain" || name == "latency", "--load must be fill, drain or latency");
  raise_descriptor_limit();
  load.topic = find_topic(load.endpoint, topic);
  if (name == "fill") fill(load);
  if (name == "drain") drain(load);
  if (name == "latency") measure_latency(load);
}

}  // namespace
}  // namespace pelton::bench

int main(int argc, char** argv) {
  pelton::bench::Options options(argc, argv);
  pelton::bench::run_share_load(options);
}
