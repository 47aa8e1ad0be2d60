// The reference for a first record to many logs and for the clean shutdown after it. It appends to one file in each of
// many directories. Its shutdown changes the files that Apache Kafka's format requires for a clean one: it extends each
// time index and renames each producer snapshot. One syncfs makes everything durable. Prints one JSON object with both
// times.
//
// usage: raw_many_logs --dir path [--logs 5000] [--bytes 170]
// It first creates the files that are missing, each with one durable record. That is not timed.
#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <string>
#include <string_view>

#include "bench/load/client/options.h"
#include "bench/load/client/sockets.h"

int main(int argc, char** argv) {
  using namespace pelton::bench;
  Options options(argc, argv);
  const std::string path = options.text("--dir", "");
  const int64_t logs = options.number("--logs", 5000);
  const std::string record(static_cast<size_t>(options.number("--bytes", 170)), 'r');
  options.done();
  const Fd directory(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!directory.valid()) fail("--dir");

  const auto append = [&](int64_t log, std::string_view file_name, std::string_view bytes) {
    const std::string name = fmt::format("{}/{}", log, file_name);
    const Fd file(::openat(directory.get(), name.c_str(), O_CREAT | O_WRONLY | O_APPEND | O_CLOEXEC, 0644));
    if (!file.valid() || ::write(file.get(), bytes.data(), bytes.size()) != std::ssize(bytes)) fail(name);
  };
  const auto rename = [&](int64_t log, std::string_view from, std::string_view to) {
    const std::string name = fmt::format("{}/{}", log, from);
    if (::renameat(directory.get(), name.c_str(), directory.get(), fmt::format("{}/{}", log, to).c_str()) != 0)
      fail(name);
  };
  const std::string index_entry(12, 'i');
  for (int64_t log = 0; log < logs; ++log) {
    if (::mkdirat(directory.get(), std::to_string(log).c_str(), 0755) == 0) {
      append(log, "0.log", record);
      append(log, "0.timeindex", index_entry);
      append(log, "1.snapshot", "snapshot");
    } else if (errno == EEXIST) {
      rename(log, "2.snapshot", "1.snapshot");
    } else {
      fail("mkdirat");
    }
  }
  if (::syncfs(directory.get()) != 0) fail("syncfs");

  const int64_t began = monotonic_ns();
  for (int64_t log = 0; log < logs; ++log) append(log, "0.log", record);
  const int64_t written = monotonic_ns();
  for (int64_t log = 0; log < logs; ++log) {
    append(log, "0.timeindex", index_entry);
    rename(log, "1.snapshot", "2.snapshot");
  }
  if (::syncfs(directory.get()) != 0) fail("syncfs");
  fmt::print("{{\"write_to_all_ms\": {:.3f}, \"stop_ms\": {:.3f}}}\n", static_cast<double>(written - began) / 1e6,
             static_cast<double>(monotonic_ns() - written) / 1e6);
}
