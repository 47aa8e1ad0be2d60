#include "broker/server/service/check_disk.h"

#include <fmt/format.h>
#include <pthread.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/server/service/command_line.h"
#include "broker/server/service/directory_owners.h"
#include "reactor/linux/posix_files.h"
#include "storage/dir/log_dir_survey.h"
#include "storage/file/open_file.h"
#include "storage/format/own_files.h"

namespace pelton::broker {
namespace {

constexpr auto kMaxDiskTestPhase = std::chrono::seconds(2);
// The directories share the first time. The rest, up to the second, is for operations that overrun their phase.
constexpr auto kDiskTestPlan = std::chrono::seconds(20);
constexpr auto kDiskTestLimit = std::chrono::seconds(28);

// While it exists, a signal or the time limit removes the file and ends the process.
class DiskTestGuard {
 public:
  DiskTestGuard(const std::string& path, std::chrono::seconds limit) {
    guarded_path = path.c_str();
    for (size_t i = 0; i < kSignals.size(); ++i) {
      sigaction(kSignals[i], nullptr, &previous_[i]);
      if (previous_[i].sa_handler != SIG_IGN || kSignals[i] == SIGALRM) std::signal(kSignals[i], &remove_and_end);
    }
    alarm(static_cast<unsigned>(std::max<int64_t>(limit.count(), 1)));
  }
  ~DiskTestGuard() {
    alarm(0);
    for (size_t i = 0; i < kSignals.size(); ++i) sigaction(kSignals[i], &previous_[i], nullptr);
  }
  DiskTestGuard(const DiskTestGuard&) = delete;
  DiskTestGuard& operator=(const DiskTestGuard&) = delete;

 private:
  static constexpr std::array kSignals = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGALRM};

  static void print(std::string_view text) {
    [[maybe_unused]] const ssize_t written = write(STDOUT_FILENO, text.data(), text.size());
  }

  static void remove_and_end(int signal) {
    if (signal == SIGALRM) print("error    disk test: the disk did not complete the test in time; check the device\n");
    unlink(guarded_path);
    if (signal == SIGALRM) _exit(kExitStart);
    // This lets a shell stop its script after Ctrl-C. Process 1 of a container survives it.
    std::signal(signal, SIG_DFL);
    sigset_t own;
    sigemptyset(&own);
    sigaddset(&own, signal);
    pthread_sigmask(SIG_UNBLOCK, &own, nullptr);
    std::raise(signal);
    _exit(128 + signal);
  }

  static inline std::atomic<const char*> guarded_path{nullptr};
  std::array<struct sigaction, kSignals.size()> previous_{};
};

// Takes the locks of a broker. Pelton locks the directory and its lock file, and Apache Kafka only the file.
Result<std::vector<storage::OpenFile>, std::string> lock_for_test(FileSystem& files, const std::string& directory) {
  std::vector<storage::OpenFile> locks;
  for (const std::string& path : {directory, directory + "/" + storage::kLockFile}) {
    if (!files.exists(path)) continue;
    const Result<FileFd> lock = files.lock(path);
    if (lock) {
      locks.emplace_back(files, *lock);
    } else if (lock.error().code == EWOULDBLOCK) {
      return std::unexpected(
          fmt::format("a broker or another process is using {}; stop it first, or omit --test-disk", directory));
    } else if (path != directory) {  // Some file systems, such as NFS, cannot lock a directory.
      return std::unexpected(fmt::format("cannot lock {}: {}", path, to_string(lock.error())));
    }
  }
  return locks;
}

void report_trial(const std::string& subject, const DiskTrial& trial, bool wants_journal) {
  const auto add = [&](std::string_view phase, const WriteLatency& latency) {
    CheckReport::result(subject, fmt::format("{:<18} p50 {:.3f} ms, p99 {:.3f} ms, max {:.3f} ms ({} {})", phase,
                                             latency.p50_ms, latency.p99_ms, latency.max_ms, latency.writes,
                                             trial.journal ? "journal writes" : "appends with fdatasync"));
  };
  add("alone:", trial.alone);
  add("beside writeback:", trial.beside_writeback);
  add("beside a deletion:", trial.beside_deletion);
  const double p99_ms = std::max({trial.alone.p99_ms, trial.beside_writeback.p99_ms, trial.beside_deletion.p99_ms});
  CheckReport::result(subject,
                      fmt::format("expect this disk to add {:.3f} ms to the latency of a synced topic, and {:.3f} "
                                  "ms at p99 during background work",
                                  trial.alone.p50_ms, p99_ms));
  for (const std::string& advice : advise_on_trial(trial, wants_journal)) CheckReport::advise_always(subject, advice);
}

}  // namespace

std::vector<std::string> advise_on_trial(const DiskTrial& trial, bool wants_journal) {
  constexpr double kImplausibleMs = 0.01;
  constexpr double kSlowMs = 2;
  const auto is_much_slower = [](double ms, double usual_ms) { return ms > 2 * usual_ms + kSlowMs; };
  std::vector<std::string> advice;
  if (trial.alone.p50_ms < kImplausibleMs) {
    advice.emplace_back(
        "the writes are too fast to have reached a disk; check that the file system and the hypervisor honor syncs");
  }
  if (trial.alone.p50_ms > kSlowMs) {
    advice.emplace_back(
        "durable writes are slow; use a local NVMe SSD with power-loss protection, or raise flush.messages for topics "
        "that may lose their latest records in a power loss");
  }
  if (!trial.journal) {
    advice.emplace_back(wants_journal ? "the file system lacks O_DIRECT, which the commit journal needs, so each "
                                        "partition is synced separately; use ext4 or XFS"
                                      : "the commit journal is off, so each partition is synced separately; remove "
                                        "pelton.journal.bytes=0");
  }
  if (is_much_slower(trial.alone.p99_ms, trial.alone.p50_ms)) {
    advice.emplace_back(
        "the latency varies even without background work; keep other writers off this disk, and check whether the "
        "volume limits its operations per second");
  }
  if (is_much_slower(trial.beside_writeback.p99_ms, trial.alone.p99_ms)) {
    advice.emplace_back(
        "writeback delays durable writes; use a disk with more throughput or with power-loss protection, and keep "
        "bulk traffic on another disk");
  }
  if (is_much_slower(trial.beside_deletion.p99_ms, trial.alone.p99_ms)) {
    advice.emplace_back(
        "deletions delay durable writes; if the file system is mounted with discard, remove that option and run "
        "fstrim at quiet times");
  }
  if (advice.empty()) advice.emplace_back("this disk suits synced topics, and needs no change");
  return advice;
}

void test_disks(const std::vector<std::string>& directories, bool wants_journal, CheckReport& report) {
  const auto started = std::chrono::steady_clock::now();
  PosixFiles files;
  auto directories_left = static_cast<int64_t>(directories.size());
  for (const std::string& directory : directories) {
    const auto spent = std::chrono::steady_clock::now() - started;
    // A fourth share is for the preparation and the removal.
    const auto phase =
        std::min<std::chrono::nanoseconds>((kDiskTestPlan - spent) / (4 * directories_left--), kMaxDiskTestPhase);
    const std::string subject = "disk of " + directory;
    const std::string existing = nearest_existing(directory);
    const auto locks = lock_for_test(files, existing);
    if (!locks) {
      report.error(kExitStart, subject, locks.error());
      continue;
    }
    const std::string path = fmt::format("{}/{}-disk-test.tmp", existing, storage::kProbePrefix);
    const DiskTestGuard guard(path, std::chrono::floor<std::chrono::seconds>(kDiskTestLimit - spent));
    if (const auto trial = run_disk_trial(path, wants_journal, phase)) {
      report_trial(subject, *trial, wants_journal);
    } else {
      report.error(kExitStart, subject, fmt::format("the test of {} failed: {}", path, to_string(trial.error())));
    }
  }
}

}  // namespace pelton::broker
