#include "broker/server/service/disk_trial.h"

#include <sys/uio.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <random>
#include <string>
#include <system_error>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

#include "reactor/linux/posix_files.h"
#include "storage/file/disk_job.h"
#include "storage/file/open_file.h"

namespace pelton::broker {
namespace {

using TrialClock = std::chrono::steady_clock;
// It works until the given time.
using BackgroundWork = std::function<Status(TrialClock::time_point)>;

constexpr size_t kTrialWriteBytes = 4096;
constexpr size_t kTrialStepBytes = 1 << 20;
constexpr uint64_t kTrialRingBytes = 4 << 20;
constexpr uint64_t kMaxTrialBulkBytes = 256 << 20;
// The rate stays below the limit of operations per second that common cloud volumes have.
constexpr auto kTrialWriteInterval = std::chrono::milliseconds(1);

// The bytes are random, because a file system or a disk may compress them.
struct alignas(kTrialWriteBytes) TrialData {
  TrialData() { std::ranges::generate(words, std::mt19937_64()); }
  std::array<uint64_t, kTrialStepBytes / sizeof(uint64_t)> words;
};

class TrialRun {
 public:
  TrialRun(std::string path, std::chrono::nanoseconds phase) : path_(std::move(path)), phase_(phase) {}
  ~TrialRun() { std::ignore = files_.unlink(path_); }
  TrialRun(const TrialRun&) = delete;
  TrialRun& operator=(const TrialRun&) = delete;

  Result<DiskTrial> run(bool wants_journal) {
    std::ignore = files_.unlink(path_);
    auto bulk = storage::OpenFile::open(files_, path_, OpenMode::kCreatePrivate);
    if (!bulk) return std::unexpected(bulk.error());
    if (Status limited = limit_space(); !limited) return std::unexpected(limited.error());
    if (Status unlinked = files_.unlink(path_); !unlinked) return std::unexpected(unlinked.error());
    auto durable = open_durable_file(wants_journal);
    if (!durable) return std::unexpected(durable.error());

    DiskTrial trial{.journal = journal_};
    const auto measure_into = [&](WriteLatency& latency, const BackgroundWork& work) -> Status {
      const auto measured = measure(durable->fd(), work);
      if (!measured) return std::unexpected(measured.error());
      latency = *measured;
      return {};
    };
    Status done = measure_into(trial.alone, [](auto /*end*/) { return Status(); });
    if (done) done = measure_into(trial.beside_writeback, [&](auto end) { return write_bulk(bulk->fd(), end); });
    if (done) done = files_.sync(bulk->fd());
    if (done) done = measure_into(trial.beside_deletion, [&](auto end) { return shrink_bulk(bulk->fd(), end); });
    if (!done) return std::unexpected(done.error());
    return trial;
  }

 private:
  Status limit_space() {
    const auto space = files_.space(path_);
    if (!space) return std::unexpected(space.error());
    // A file system without a size limit reports no blocks.
    if (space->total_bytes == 0) return {};
    const uint64_t allowed = space->usable_bytes / 4;
    if (allowed < kTrialRingBytes + kTrialStepBytes) return sys_error(ENOSPC);
    bulk_steps_ = std::min(bulk_steps_, (allowed - kTrialRingBytes) / kTrialStepBytes);
    return {};
  }

  Status write(FileFd file, size_t bytes, uint64_t position) {
    const iovec piece{.iov_base = data_->words.data(), .iov_len = bytes};
    return files_.pwritev(file, &piece, 1, position);
  }

  // This file keeps its name, because btrfs and ZFS skip the sync of an unlinked file.
  Result<storage::OpenFile> open_durable_file(bool wants_journal) {
    auto buffered = storage::OpenFile::open(files_, path_, OpenMode::kCreatePrivate);
    if (!buffered || !wants_journal) return buffered;
    auto direct = storage::OpenFile::open(files_, path_, OpenMode::kDurableWrite);
    if (!direct && direct.error().code == EINVAL) return buffered;
    if (!direct) return direct;
    journal_ = true;
    // The journal's blocks are written in advance too. A slow disk gets a shorter ring.
    const auto end = TrialClock::now() + phase_ / 4;
    ring_bytes_ = 0;
    do {
      constexpr size_t kPieceBytes = 256 << 10;
      if (Status wrote = write(direct->fd(), kPieceBytes, ring_bytes_); !wrote) return std::unexpected(wrote.error());
      ring_bytes_ += kPieceBytes;
    } while (ring_bytes_ < kTrialRingBytes && TrialClock::now() < end);
    return direct;
  }

  Result<WriteLatency> write_durably(FileFd file, TrialClock::time_point end) {
    std::vector<double> times;
    do {
      if (position_ == ring_bytes_) {
        position_ = 0;
        if (Status cut = journal_ ? Status() : files_.truncate(file, 0); !cut) return std::unexpected(cut.error());
      }
      const auto started = TrialClock::now();
      storage::DiskScheduler::Sync in_flight;
      in_flight.begin(job_.disk());
      Status done = write(file, kTrialWriteBytes, position_);
      if (done && !journal_) done = files_.sync(file);
      in_flight.end();
      if (!done) return std::unexpected(done.error());
      const std::chrono::nanoseconds took = TrialClock::now() - started;
      job_.disk().note_client_sync(static_cast<uint64_t>(took.count()), job_.disk().now_ns());
      job_.disk().note_waiting_clients(job_.disk().now_ns());
      times.push_back(std::chrono::duration<double, std::milli>(took).count());
      position_ += kTrialWriteBytes;
      std::this_thread::sleep_until(started + kTrialWriteInterval);
    } while (TrialClock::now() < end);
    std::ranges::sort(times);
    return WriteLatency{times.size(), times[times.size() / 2], times[times.size() * 99 / 100], times.back()};
  }

  Result<WriteLatency> measure(FileFd file, const BackgroundWork& work) {
    const auto end = TrialClock::now() + phase_;
    Status worked;
    std::jthread worker;
    try {
      worker = std::jthread([&] { worked = work(end); });
    } catch (const std::system_error& error) {
      return sys_error(error.code().value());
    }
    auto latency = write_durably(file, end);
    worker.join();
    if (!worked) return std::unexpected(worked.error());
    return latency;
  }

  [[nodiscard]] uint64_t step_bytes(storage::DiskOperation operation) const {
    return std::min<uint64_t>(job_.step_bytes(operation), kTrialStepBytes);
  }

  Status write_bulk(FileFd file, TrialClock::time_point end) {
    for (uint64_t position = 0; TrialClock::now() < end;) {
      const uint64_t bytes = step_bytes(storage::DiskOperation::kWrite);
      if (position + bytes > bulk_steps_ * kTrialStepBytes) position = 0;
      if (Status wrote = write(file, bytes, position); !wrote) return wrote;
      const Result<uint64_t> flushed = job_.write_back_step(files_, {file, position, bytes});
      if (!flushed) return std::unexpected(flushed.error());
      position += *flushed;
    }
    return {};
  }

  // The file is small, so its steps are spread over the phase. Each is synced, or its discard would wait for a later
  // commit.
  Status shrink_bulk(FileFd file, TrialClock::time_point end) {
    const auto size = files_.size(file);
    if (!size) return std::unexpected(size.error());
    const auto began = TrialClock::now();
    Status cut;
    for (uint64_t left = *size; left > 0 && cut && TrialClock::now() < end;) {
      left -= job_.run_step(files_, storage::DiskOperation::kFree, left, [&](uint64_t bytes, uint64_t /*until_ns*/) {
        cut = files_.truncate(file, left - bytes);
        if (cut) cut = files_.sync(file);
        return bytes;
      });
      std::this_thread::sleep_until(end - ((end - began) * static_cast<double>(left) / static_cast<double>(*size)));
    }
    return cut;
  }

  PosixFiles files_;
  std::string path_;
  std::chrono::nanoseconds phase_;
  std::unique_ptr<TrialData> data_ = std::make_unique<TrialData>();
  storage::DiskJob job_{std::make_shared<storage::DiskScheduler>(path_, 0), storage::DiskWork::kWriteback};
  bool journal_ = false;
  uint64_t ring_bytes_ = kTrialRingBytes;
  uint64_t position_ = 0;
  uint64_t bulk_steps_ = kMaxTrialBulkBytes / kTrialStepBytes;
};

}  // namespace

Result<DiskTrial> run_disk_trial(const std::string& path, bool wants_journal, std::chrono::nanoseconds phase) {
  return TrialRun(path, phase).run(wants_journal);
}

}  // namespace pelton::broker
