#include "reactor/linux/bulk_sync.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <set>
#include <system_error>
#include <thread>
#include <vector>

#include "reactor/core/cores.h"

namespace pelton::posix {
namespace {

// Concurrent syncs share journal commits and cache flushes. Each thread holds one descriptor.
constexpr size_t kMaxThreads = 16;
constexpr size_t kPathsPerThread = 4;
// syncfs also writes the data of other programs, so a shorter list is faster without it.
constexpr size_t kMinPathsForSyncfs = 256;

void write_back_file_systems(FileSystem& files, std::span<const SyncPath> paths) {
  std::set<dev_t> devices;
  for (const SyncPath& each : paths) {
    struct stat info{};
    if (!each.is_directory || ::stat(each.path.c_str(), &info) != 0 || !devices.insert(info.st_dev).second) continue;
    Result<FileFd> directory = files.open(each.path, OpenMode::kDirectory);
    if (!directory) continue;
    // syncfs leaves the error of each file in place for that file's own sync to report.
    (void)::syncfs(*directory);
    files.close(*directory);
  }
}

}  // namespace

Status sync_in_parallel(FileSystem& files, std::span<const SyncPath> paths) {
  if (paths.size() >= kMinPathsForSyncfs) write_back_file_systems(files, paths);
  std::atomic<size_t> next{0};
  std::atomic<int> error{0};
  // An error does not end the loop. Each file reports its error once, and a file left out would fail the next startup.
  auto work = [&] {
    for (size_t at = next++; at < paths.size(); at = next++) {
      if (Status synced = sync_path(files, paths[at]); !synced) error = synced.error().code;
    }
  };
  std::vector<std::jthread> threads;
  for (size_t count = 1; count < std::min(paths.size() / kPathsPerThread, kMaxThreads); ++count) {
    try {
      threads.emplace_back([&] {
        run_on_any_core();
        work();
      });
    } catch (const std::system_error&) {
      break;  // The threads that exist do all the work.
    }
  }
  work();
  threads.clear();
  return error == 0 ? Status() : sys_error(error);
}

}  // namespace pelton::posix
