// The reference for durable appends to many logs: group commits without a broker, a client or a journal.
// Records for random files become due at a fixed rate. Each commit writes those that are due, starts the writeback of
// all its files, waits for it, and syncs each file. A record is timed from its due time. Prints one JSON object.
//
// usage: raw_commits --dir path [--partitions 24] [--records-per-s 2000] [--value-bytes 5000] [--seconds 5]
#include <fcntl.h>
#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <random>
#include <string>
#include <vector>

#include "bench/load/client/latency_histogram.h"
#include "bench/load/client/options.h"
#include "bench/load/programs/raw_journal.h"

namespace pelton::bench {
namespace {

// A producer has 5 requests of this size in flight, as in paced_load.cc.
constexpr int64_t kWindowBytes = int64_t{5} * 900'000;
constexpr int64_t kNsPerS = 1'000'000'000;

struct RawFile {
  Fd file;
  size_t due_bytes = 0;
};

void commit(std::vector<RawFile>& files, Bytes data) {
  for (const RawFile& each : files) {
    if (each.due_bytes == 0) continue;
    if (::write(each.file.get(), data.data(), each.due_bytes) != static_cast<ssize_t>(each.due_bytes)) fail("write");
    if (::sync_file_range(each.file.get(), 0, 0, SYNC_FILE_RANGE_WRITE) != 0) fail("sync_file_range");
  }
  for (const RawFile& each : files) {
    if (each.due_bytes == 0) continue;
    if (::sync_file_range(each.file.get(), 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE) != 0) fail("sync_file_range");
  }
  for (RawFile& each : files) {
    if (each.due_bytes > 0 && ::fdatasync(each.file.get()) != 0) fail("fdatasync");
    each.due_bytes = 0;
  }
}

}  // namespace
}  // namespace pelton::bench

int main(int argc, char** argv) {
  using namespace pelton::bench;
  Options options(argc, argv);
  const std::string directory = options.text("--dir", "");
  const int64_t partitions = options.number("--partitions", 24);
  const int64_t rate = options.number("--records-per-s", 2000);
  const int64_t value_bytes = options.number("--value-bytes", 5000);
  const int64_t records = rate * options.number("--seconds", 5);
  options.done();
  require(!directory.empty() && partitions > 0 && rate > 0, "--dir and positive numbers are required");
  require(value_bytes > 0 && value_bytes <= kWindowBytes, "a record must fit into the window");

  std::vector<RawFile> files;
  files.reserve(partitions);
  for (int64_t i = 0; i < partitions; ++i) files.push_back({create_file(fmt::format("{}/{}.log", directory, i), 0)});
  const std::vector<uint8_t> data(kWindowBytes, 'v');
  std::minstd_rand random(static_cast<uint32_t>(partitions));
  LatencyHistogram latency;
  const int64_t began_ns = monotonic_ns();
  for (int64_t done = 0; done < records;) {
    const int64_t due = ((monotonic_ns() - began_ns) * rate / kNsPerS) + 1;
    const int64_t end = std::min({due, done + (kWindowBytes / value_bytes), records});
    for (int64_t record = done; record < end; ++record) files[random() % files.size()].due_bytes += value_bytes;
    commit(files, data);
    for (const int64_t took_ns = monotonic_ns() - began_ns; done < end; ++done) {
      latency.add_ns(took_ns - (done * kNsPerS / rate));
    }
  }
  fmt::print("{{\"latency_us\": {}}}\n", latency.json_us());
}
