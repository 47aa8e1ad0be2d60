// Consumers that read a backlog at the same time, each on a thread of its own and in a fetch session with the limits of
// the Java consumer. Prints one JSON object when all have reached the ends of their partitions.
//
// usage: catch_up --port n --topic name [--partitions 1] [--consumers 1] [--fetches n] [--stride 0]
//          [--partition-bytes 1048576]
// The partitions are dealt to the consumers. If there are fewer, several consumers read each, and begin `stride`
// offsets apart. With --fetches, a consumer ends after so many.
#include <fmt/core.h>

#include <algorithm>
#include <cstdint>
#include <latch>
#include <list>
#include <map>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "bench/load/client/broker_errors.h"
#include "bench/load/client/options.h"
#include "bench/load/client/partition_requests.h"
#include "bench/load/client/topics.h"

namespace pelton::bench {
namespace {

constexpr int32_t kResponseBytes = 50 << 20;

class BacklogReader {
 public:
  BacklogReader(const Endpoint& endpoint, const Topic& topic, int32_t partition_bytes)
      : client_(endpoint), topic_(topic), partition_bytes_(partition_bytes) {}

  void assign(int32_t partition, int64_t offset) {
    offsets_[partition] = offset;
    moved_.insert(partition);
    unfinished_.insert(partition);
  }

  void run(int64_t max_fetches) {
    for (; !unfinished_.empty() && fetches < max_fetches; ++fetches) {
      const int64_t sent_ns = monotonic_ns();
      send();
      const auto response = client_.receive<proto::FetchResponse>();
      longest_ns = std::max(longest_ns, monotonic_ns() - sent_ns);
      take(response);
    }
  }

  int64_t fetches = 0;
  int64_t bytes = 0;
  int64_t longest_ns = 0;

 private:
  void send() {
    std::vector<proto::FetchRequest::FetchPartition> named;
    for (const auto& [partition, offset] : offsets_) {
      if (session_ != 0 && !moved_.contains(partition)) continue;
      named.push_back({.partition = partition, .fetch_offset = offset, .partition_max_bytes = partition_bytes_});
    }
    moved_.clear();
    proto::FetchRequest::FetchTopic topic{.topic = topic_.name, .topic_id = topic_.id, .partitions = named};
    client_.send(proto::FetchRequest{.max_wait_ms = 500,
                                     .min_bytes = 1,
                                     .max_bytes = kResponseBytes,
                                     .session_id = session_,
                                     .session_epoch = epoch_,
                                     .topics = {&topic, named.empty() ? 0U : 1U}});
  }

  void take(const proto::FetchResponse& response) {
    require_no_error("Fetch", response.error_code);
    session_ = response.session_id;
    if (session_ != 0) ++epoch_;
    for (const auto& topic : response.responses) {
      for (const auto& row : topic.partitions) {
        require_no_error("Fetch of a partition", row.error_code);
        int64_t& offset = offsets_[row.partition_index];
        offset = offset_after(row.records.bytes, offset);
        bytes += std::ssize(row.records.bytes);
        if (!row.records.bytes.empty()) moved_.insert(row.partition_index);
        if (offset >= row.high_watermark) unfinished_.erase(row.partition_index);
      }
    }
  }

  KafkaClient client_;
  const Topic& topic_;
  int32_t partition_bytes_;
  std::map<int32_t, int64_t> offsets_;
  std::set<int32_t> moved_;
  std::set<int32_t> unfinished_;
  int32_t session_ = 0;
  int32_t epoch_ = 0;
};

void run_together(std::list<BacklogReader>& readers, int64_t max_fetches) {
  std::latch start(std::ssize(readers) + 1);
  std::vector<std::thread> threads;
  for (BacklogReader& reader : readers) {
    threads.emplace_back([&] {
      start.arrive_and_wait();
      reader.run(max_fetches);
    });
  }
  start.arrive_and_wait();
  const int64_t began_ns = monotonic_ns();
  for (std::thread& thread : threads) thread.join();
  const int64_t took_ns = monotonic_ns() - began_ns;
  int64_t bytes = 0;
  int64_t fetches = 0;
  int64_t longest_ns = 0;
  for (const BacklogReader& reader : readers) {
    bytes += reader.bytes;
    fetches += reader.fetches;
    longest_ns = std::max(longest_ns, reader.longest_ns);
  }
  fmt::print("{{\"bytes\": {}, \"fetches\": {}, \"seconds\": {:.4f}, \"longest_us\": {}}}\n", bytes, fetches,
             static_cast<double>(took_ns) / 1e9, longest_ns / 1000);
}

}  // namespace
}  // namespace pelton::bench

int main(int argc, char** argv) {
  using namespace pelton::bench;
  Options options(argc, argv);
  const Endpoint endpoint = endpoint_of(options);
  const std::string name = options.text("--topic", "backlog");
  const int64_t partitions = std::max<int64_t>(options.number("--partitions", 1), 1);
  const int64_t consumers = std::max<int64_t>(options.number("--consumers", 1), 1);
  const int64_t max_fetches = options.number("--fetches", INT64_MAX);
  const int64_t stride = options.number("--stride", 0);
  const auto partition_bytes = static_cast<int32_t>(options.number("--partition-bytes", 1 << 20));
  options.done();
  raise_descriptor_limit();

  const Topic topic = find_topic(endpoint, name);
  std::list<BacklogReader> readers;
  for (int64_t consumer = 0; consumer < consumers; ++consumer) {
    BacklogReader& reader = readers.emplace_back(endpoint, topic, partition_bytes);
    for (int64_t partition = consumer % partitions; partition < partitions; partition += consumers) {
      reader.assign(static_cast<int32_t>(partition), consumer / partitions * stride);
    }
  }
  run_together(readers, max_fetches);
}
