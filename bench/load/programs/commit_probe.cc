// Measures the time to the acknowledgement of a Produce request that has one record for every partition of a topic.
// One request is in flight at a time, and several topics are written in turn. Prints one JSON object.
//
// usage: commit_probe --port n --topic name... [--partitions 64] [--value-bytes 1024] [--warm-up-ms 0] [--ms 0]
//                     [--requests 1] [--dirty-file path [--dirty-mib 100]]
// The topics must exist. The measurement lasts for --ms, but at least for --requests. A warm-up has the same minimum.
// --dirty-file keeps an unrelated file dirty in the page cache: whenever a part of it has been written back, it is
// overwritten before the next request is timed.
#include <fcntl.h>
#include <fmt/core.h>
#include <unistd.h>

#include <array>
#include <optional>
#include <string>
#include <vector>

#include "bench/load/client/broker_errors.h"
#include "bench/load/client/latency_histogram.h"
#include "bench/load/client/options.h"
#include "bench/load/client/topics.h"

namespace pelton::bench {
namespace {

constexpr int64_t kMib = 1 << 20;
constexpr int64_t kNsPerMs = 1'000'000;

class DirtyFile {
 public:
  DirtyFile(const std::string& path, int64_t mib)
      : file_(::open(path.c_str(), O_CREAT | O_TRUNC | O_WRONLY | O_CLOEXEC, 0644)), size_(mib * kMib) {
    if (!file_.valid()) fail(path);
    // Closing the last descriptor discards the pages, so they cannot disturb the next load.
    ::unlink(path.c_str());
  }

  void keep_dirty() {
    if (dirty_bytes() >= size_) return;
    for (off_t at = 0; at < size_; at += kMib) {
      if (::pwrite(file_.get(), chunk_.data(), chunk_.size(), at) != kMib) fail("pwrite");
    }
    ++writes_;
  }
  int64_t writes() const { return writes_; }

 private:
  // Returns 0 before Linux 6.5, which lacks cachestat(2). The file is then overwritten before every request.
  int64_t dirty_bytes() const {
    constexpr long kCachestat = 451;
    constexpr size_t kDirtyPagesField = 1;
    const std::array<uint64_t, 2> whole_file{};
    std::array<uint64_t, 5> pages{};
    if (::syscall(kCachestat, file_.get(), whole_file.data(), pages.data(), 0) != 0) return 0;
    return static_cast<int64_t>(pages[kDirtyPagesField]) * ::getpagesize();
  }

  Fd file_;
  int64_t size_;
  int64_t writes_ = 0;
  std::vector<uint8_t> chunk_ = std::vector<uint8_t>(kMib, 'd');
};

std::vector<uint8_t> frame_for_all(const KafkaClient& client, const Topic& topic, size_t partitions, Bytes batch) {
  PartitionProduce produce(topic, 0, -1, batch);
  std::vector data(partitions, produce.data);
  for (size_t i = 0; i < partitions; ++i) data[i].index = static_cast<int32_t>(i);
  produce.of_topic.partition_data = data;
  return client.encode(produce.request);
}

// Returns the nanoseconds until the acknowledgement.
int64_t commit(KafkaClient& client, MutableBytes frame, size_t partitions) {
  const int64_t sent = monotonic_ns();
  client.send_frame(frame);
  const auto response = client.receive<proto::ProduceResponse>();
  const int64_t elapsed = monotonic_ns() - sent;
  require(response.responses.size() == 1 && response.responses[0].partition_responses.size() == partitions,
          "the Produce response lacks a partition");
  for (const auto& partition : response.responses[0].partition_responses) {
    require_no_error("Produce", partition.error_code);
  }
  return elapsed;
}

}  // namespace
}  // namespace pelton::bench

int main(int argc, char** argv) {
  using namespace pelton::bench;
  Options options(argc, argv);
  const Endpoint endpoint = endpoint_of(options);
  const std::vector<std::string> topics = options.all("--topic");
  const auto partitions = static_cast<size_t>(options.number("--partitions", 64));
  const std::vector<uint8_t> batch = make_batch(1, static_cast<size_t>(options.number("--value-bytes", 1024)));
  const int64_t warm_up_ms = options.number("--warm-up-ms", 0);
  const int64_t measured_ms = options.number("--ms", 0);
  const int64_t min_requests = options.number("--requests", 1);
  const std::string dirty_path = options.text("--dirty-file", "");
  const int64_t dirty_mib = options.number("--dirty-mib", 100);
  options.done();
  require(!topics.empty(), "--topic is required");

  KafkaClient client(endpoint);
  std::vector<std::vector<uint8_t>> frames;
  frames.reserve(topics.size());
  for (const auto& name : topics)
    frames.push_back(frame_for_all(client, find_topic(endpoint, name), partitions, batch));
  const int64_t warm_up_end = monotonic_ns() + warm_up_ms * kNsPerMs;
  for (int64_t sent = 0; warm_up_ms > 0 && (sent < min_requests || monotonic_ns() < warm_up_end); ++sent) {
    for (auto& frame : frames) commit(client, frame, partitions);
  }

  std::optional<DirtyFile> dirty;
  if (!dirty_path.empty()) dirty.emplace(dirty_path, dirty_mib);
  LatencyHistogram latency;
  const int64_t end = monotonic_ns() + measured_ms * kNsPerMs;
  do {
    if (dirty) dirty->keep_dirty();
    for (auto& frame : frames) latency.add_ns(commit(client, frame, partitions));
  } while (latency.count() < min_requests || monotonic_ns() < end);
  fmt::print("{{\"requests\": {}, \"dirty_writes\": {}, \"ack_us\": {}}}\n", latency.count(),
             dirty ? dirty->writes() : 0, latency.json_us());
}
