// The reference for a first record to many logs and for the clean shutdown after it. It appends to one file in each of
// many directories, and then makes them all durable with one syncfs. Prints one JSON object with both times.
//
// usage: raw_many_logs --dir path [--logs 5000] [--bytes 170]
// It first creates the files that are missing, each with one durable record. That is not timed.
#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <string>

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

  const auto append = [&](int64_t log) {
    const std::string name = fmt::format("{}/0.log", log);
    const Fd file(::openat(directory.get(), name.c_str(), O_CREAT | O_WRONLY | O_APPEND | O_CLOEXEC, 0644));
    if (!file.valid() || ::write(file.get(), record.data(), record.size()) != std::ssize(record)) fail(name);
  };
  for (int64_t log = 0; log < logs; ++log) {
    if (::mkdirat(directory.get(), std::to_string(log).c_str(), 0755) == 0) {
      append(log);
    } else if (errno != EEXIST) {
      fail("mkdirat");
    }
  }
  if (::syncfs(directory.get()) != 0) fail("syncfs");

  const int64_t began = monotonic_ns();
  for (int64_t log = 0; log < logs; ++log) append(log);
  const int64_t written = monotonic_ns();
  if (::syncfs(directory.get()) != 0) fail("syncfs");
  fmt::print("{{\"write_to_all_ms\": {:.3f}, \"stop_ms\": {:.3f}}}\n", static_cast<double>(written - began) / 1e6,
             static_cast<double>(monotonic_ns() - written) / 1e6);
}
