// A shard's storage on real files, with a clock, syncs and faults in the hands of the test.
#pragma once

#include <algorithm>
#include <deque>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <sys/stat.h>
#include <unistd.h>

#include <gtest/gtest.h>

#include "proto/records/batch_builder.h"
#include "reactor/core/loop.h"
#include "reactor/linux/posix_files.h"
#include "storage/dir/log_dir.h"
#include "storage/format/durable_marks.h"
#include "storage/format/own_files.h"
#include "storage/log/core/log_compaction.h"
#include "storage/log/core/log_reader.h"
#include "storage/log/core/shard_storage.h"
#include "storage/log/write/append_queue.h"
#include "storage/log/write/sync_queue.h"
#include "storage/segment/timestamp_search.h"
#include "tests/unit/reactor/temp_dir.h"

namespace pelton::storage::test {

// Real files that fail when told to, and count the calls.
class FaultyFiles final : public FileSystem {
 public:
  Result<FileFd> open(const std::string& path, OpenMode mode) override {
    ++calls;
    if (no_descriptor()) return sys_error(EMFILE);
    if ((mode == OpenMode::kCreate || mode == OpenMode::kCreateNew) && no_space(path)) return sys_error(ENOSPC);
    Result<FileFd> fd = files_.open(path, mode);
    if (fd) {
      paths[*fd] = path;
      ++open_files;
    }
    return fd;
  }
  void close(FileFd fd) override {
    ++calls;
    --open_files;
    files_.close(fd);
  }
  Result<size_t> pread(FileFd fd, MutableBytes into, uint64_t position) override {
    ++calls;
    ++reads;
    if ((!unreadable.empty() && paths[fd].ends_with(unreadable)) || has_bad_block(fd, position, into.size())) {
      ++unread;
      return sys_error(EIO);
    }
    const Result<size_t> got = files_.pread(fd, into, position);
    bytes_read += got.value_or(0);
    return got;
  }
  uint64_t bytes_read = 0;
  Result<size_t> pread_uncached(FileFd fd, MutableBytes into, uint64_t position) override {
    read_directly.push_back(paths[fd]);
    return pread(fd, into, position);
  }
  std::vector<std::string> read_directly;
  uint64_t cached_prefix(FileFd /*fd*/, uint64_t position, uint64_t length) override {
    return std::min(length, cached_end - std::min(cached_end, position));
  }
  Status load(FileFd fd, uint64_t position, uint64_t length) override {
    loads.push_back({fd, position, length});
    return {};
  }
  uint64_t cached_end = 0;  // Every file is cached up to this position.
  std::vector<FileRange> loads;
  // Fails with write_error after write_budget bytes, as a full disk does: what fits is written.
  Status pwritev(FileFd fd, const iovec* pieces, int count, uint64_t position) override {
    ++calls;
    if (paths[fd].ends_with(".log")) log_writes.push_back(position);
    written.push_back(paths[fd]);
    if (Status allowed = check_blocks(fd, {pieces, static_cast<size_t>(count)}, position); !allowed) return allowed;
    if (no_space(paths[fd])) {
      iovec part{pieces[0].iov_base, pieces[0].iov_len / 2};
      (void)files_.pwritev(fd, &part, 1, position);
      return sys_error(ENOSPC);
    }
    if (write_error == 0 || !paths[fd].ends_with(fail_suffix)) {
      return files_.pwritev(fd, pieces, count, position);
    }
    for (int i = 0; i < count && write_budget > 0; ++i) {
      iovec part{pieces[i].iov_base, std::min(pieces[i].iov_len, write_budget)};
      if (Status wrote = files_.pwritev(fd, &part, 1, position); !wrote) return wrote;
      position += part.iov_len;
      write_budget -= part.iov_len;
    }
    return sys_error(write_error);
  }
  Result<uint64_t> size(FileFd fd) override {
    ++calls;
    return files_.size(fd);
  }
  Status truncate(FileFd fd, uint64_t size) override {
    std::erase_if(bad_blocks, [&](uint64_t block) { return paths[fd].ends_with(".log") && block >= size; });
    return files_.truncate(fd, size);
  }
  Status allocate(FileFd fd, uint64_t size) override { return files_.allocate(fd, size); }
  Status sync(FileFd) override {
    ++syncs;
    return sync_error == 0 ? Status() : sys_error(sync_error);
  }
  Status write_back(FileFd fd, uint64_t position, uint64_t length) override {
    writebacks.push_back({fd, position, length});
    if (in_write_back) std::exchange(in_write_back, nullptr)();
    return writeback_error == 0 ? Status() : sys_error(std::exchange(writeback_error, 0));
  }
  uint64_t shrink_unlinked(FileFd fd, uint64_t bytes) override {
    struct stat info{};
    if (::fstat(fd, &info) != 0 || info.st_nlink > 0 || !shrinks_files) return 0;
    const uint64_t freed = std::min(bytes, files_.size(fd).value_or(0));
    if (freed > 0 && files_.truncate(fd, *files_.size(fd) - freed)) shrinks.push_back(freed);
    return freed;
  }
  Status rename(const std::string& from, const std::string& to) override {
    if (no_space(to)) return sys_error(ENOSPC);
    return files_.rename(from, to);
  }
  Status unlink(const std::string& path) override { return files_.unlink(path); }
  Status make_directory(const std::string& path) override { return files_.make_directory(path); }
  Status remove_directory(const std::string& path) override { return files_.remove_directory(path); }
  Status sync_directory(const std::string& path) override {
    synced_directories.push_back(path);
    return directory_sync_error == 0 ? Status() : sys_error(directory_sync_error);
  }
  Status sync_paths(std::span<const SyncPath> all) override {
    ++bulk_syncs;
    for (const SyncPath& each : all) bulk_synced.insert(each.path);
    return sync_error == 0 ? Status() : sys_error(sync_error);
  }
  bool exists(const std::string& path) override { return files_.exists(path); }
  Result<std::vector<DirectoryEntry>> list(const std::string& path) override {
    ++calls;
    if (no_descriptor()) return sys_error(EMFILE);
    return files_.list(path);
  }
  Result<int64_t> modified_ms(const std::string& path) override { return files_.modified_ms(path); }
  Result<FileSystemSpace> space(const std::string& path) override {
    return reported_space ? *reported_space : files_.space(path);
  }
  Result<FileFd> lock(const std::string& path) override {
    Result<FileFd> fd = files_.lock(path);
    if (fd) ++open_files;
    return fd;
  }

  // That many calls that need room work, and then none until it is set again.
  std::optional<int> room;
  std::optional<FileSystemSpace> reported_space;
  std::string full;  // paths that begin so have none
  int refused = 0;   // for want of room
  // The process has as many files open as it may.
  bool no_descriptors = false;
  int unopened = 0;  // for want of one
  int write_error = 0;
  size_t write_budget = 0;
  std::string fail_suffix = ".log";
  int sync_error = 0;
  int directory_sync_error = 0;
  std::string unreadable;  // files whose name ends so give EIO
  int unread = 0;          // how often
  // The 4 KiB blocks at these positions of any segment give EIO until they are written whole or cut off.
  std::set<uint64_t> bad_blocks;
  bool no_growth = false;  // A write beyond the end of its file gives ENOSPC.
  std::vector<uint64_t> log_writes;  // their positions
  std::vector<std::string> written;  // files, by every write
  int calls = 0;
  int reads = 0;
  int open_files = 0;
  int syncs = 0;
  int bulk_syncs = 0;
  std::set<std::string> bulk_synced;
  std::vector<FileRange> writebacks;
  std::function<void()> in_write_back;  // The next write_back() calls it.
  int writeback_error = 0;  // Like the kernel, the next write_back() alone reports it.
  bool shrinks_files = false;  // Unlike the real call, it ignores other openers.
  std::vector<uint64_t> shrinks;
  std::vector<std::string> synced_directories;
  std::map<FileFd, std::string> paths;

 private:
  bool has_bad_block(FileFd fd, uint64_t position, uint64_t length) {
    const auto bad = bad_blocks.lower_bound(position - (position % kDirectAlignment));
    return bad != bad_blocks.end() && *bad < position + length && paths[fd].ends_with(".log");
  }
  // The kernel reads a block before it writes a part of it.
  Status check_blocks(FileFd fd, std::span<const iovec> pieces, uint64_t position) {
    uint64_t end = position;
    for (const iovec& piece : pieces) end += piece.iov_len;
    if (no_growth && end > files_.size(fd).value_or(0)) return sys_error(ENOSPC);
    if (!has_bad_block(fd, position, end - position)) return {};
    std::erase_if(bad_blocks, [&](uint64_t block) { return position <= block && block + kDirectAlignment <= end; });
    return has_bad_block(fd, position, end - position) ? sys_error(EIO) : Status();
  }
  bool no_descriptor() {
    if (no_descriptors) ++unopened;
    return no_descriptors;
  }
  bool no_space(const std::string& path) {
    if (full.empty() || !path.starts_with(full)) {
      if (!room || (*room)-- > 0) return false;
      room = 0;
    }
    ++refused;
    return true;
  }
  PosixFiles files_;
};

// A sync or unlink that was started and waits for the test to end it.
struct Started {
  Op* op = nullptr;
  FileFd file = -1;
  bool directory = false;
};

class TestIo final : public Io {
 public:
  uint64_t now_ns() override { return time_ns; }
  int64_t wall_ms() override { return static_cast<int64_t>(time_ns / 1'000'000); }
  uint64_t random() override { return random_state = random_state * 6364136223846793005u + 1442695040888963407u; }
  FileSystem& files() override { return fs; }
  void poll(ReadyList& ready, std::optional<uint64_t>) override {
    if (auto_complete) {
      while (!started.empty()) end(0);
    }
    while (!holds_writes && !writes.empty()) end_write();
    while (!holds_tasks && !tasks.empty()) end_task();
    for (Completion* done : ended_) ready.push_back(*done);
    ended_.clear();
  }
  void wake() override {}
  bool writeback_pressure() override { return under_pressure; }

  void sync(FileFd file, Op& op) override { start({&op, file, false}); }
  void sync_directory(FileFd directory, Op& op) override { start({&op, directory, true}); }
  void unlink(const char* path, Op& op) override {
    op.done.mark_started();
    op.done.set_result(fs.unlink(path) ? 0 : -ENOENT);
    ended_.push_back(&op.done);
  }
  void remove_directory(const char* path, Op& op) override {
    op.done.mark_started();
    Status removed = fs.remove_directory(path);
    op.done.set_result(removed ? 0 : -removed.error().code);
    ended_.push_back(&op.done);
  }
  void write(FileFd file, uint64_t position, WriteOp& op) override {
    op.done.mark_started();
    writes.push_back({&op, file, position});
  }
  void run_task(FileTask& task) override {
    task.done.mark_started();
    tasks.push_back(&task);
  }
  // Performs the oldest asynchronous write, or fails it with the errno `error`.
  void end_write(int error = 0) {
    auto [op, file, position] = writes.front();
    writes.pop_front();
    Status wrote = error == 0 ? fs.pwritev(file, op->pieces, op->count, position) : sys_error(error);
    size_t bytes = 0;
    for (int i = 0; i < op->count; ++i) bytes += op->pieces[i].iov_len;
    op->done.set_result(wrote ? static_cast<int32_t>(bytes) : -wrote.error().code);
    ended_.push_back(&op->done);
  }
  // Runs the oldest task.
  void end_task() {
    FileTask& task = *tasks.front();
    tasks.pop_front();
    task.done.set_result(task.work(task.owner, fs));
    ended_.push_back(&task.done);
  }
  struct StartedWrite {
    WriteOp* op;
    FileFd file;
    uint64_t position;
  };
  std::deque<StartedWrite> writes;
  std::deque<FileTask*> tasks;
  // While these are false, each poll() performs all writes and tasks that have been started.
  bool holds_writes = false;
  bool holds_tasks = false;
  bool under_pressure = false;

  // Ends the oldest sync that was started.
  void end(int32_t result) {
    Started first = started.front();
    started.pop_front();
    first.op->done.set_result(result);
    ended_.push_back(&first.op->done);
  }

  // Storage knows no sockets.
  Result<SocketFd> listen(const SocketAddress&, int) override { return sys_error(ENOSYS); }
  Result<SocketFd> start_connect(const SocketAddress&) override { return sys_error(ENOSYS); }
  Status connect_result(SocketFd) override { return sys_error(ENOSYS); }
  void resolve(ResolveOp&) override { FAIL(); }
  void cancel_resolve(ResolveOp&) override { FAIL(); }
  Result<SocketAddress> local_address(SocketFd) override { return sys_error(ENOSYS); }
  Result<SocketAddress> peer_address(SocketFd) override { return sys_error(ENOSYS); }
  void set_buffer_sizes(SocketFd, int, int) override {}
  void accept(SocketFd, AcceptOp&) override { FAIL(); }
  void stop_accept(AcceptOp&) override { FAIL(); }
  void recv(SocketFd, RecvOp&) override { FAIL(); }
  void release(const Lease&) override { FAIL(); }
  void send(SocketFd, SendOp&) override { FAIL(); }
  uint32_t lease_bytes() const override { return 0; }
  std::optional<Lease> lease() override { return std::nullopt; }
  bool leases_are_scarce() const override { return true; }
  // Names are in memory, and of what files hold what was read off the shard's path.
  int64_t try_open(const std::string& path, OpenMode mode) override {
    Result<FileFd> file = fs.open(path, mode);
    return file ? *file : -file.error().code;
  }
  int64_t try_read(FileFd file, MutableBytes into, uint64_t position) override {
    ++tried_reads;
    if (!tells_what_is_cached) return -EOPNOTSUPP;
    for (uint64_t page = position / kPage; page * kPage < position + into.size(); ++page)
      if (!in_memory_.contains({fs.paths[file], page})) return -EAGAIN;
    return ::pread(file, into.data(), into.size(), static_cast<off_t>(position));
  }
  void read(FileFd file, uint64_t position, ReadOp& op) override {
    read_ahead(file, position, op.into.size());
    op.done.mark_started();
    op.done.set_result(read_error != 0 ? -read_error : static_cast<int32_t>(op.into.size()));
    ended_.push_back(&op.done);
  }
  void read_ahead(FileFd file, uint64_t position, uint64_t length) override {
    for (uint64_t page = position / kPage; read_error == 0 && page * kPage < position + length; ++page)
      in_memory_.insert({fs.paths[file], page});
  }
  void look_up(const char*, Op&) override { FAIL(); }
  int64_t try_send(SocketFd, const iovec*, int, bool) override { return -ENOSYS; }
  int64_t try_sendfile(SocketFd, FileFd, uint64_t, size_t) override { return -ENOSYS; }
  std::optional<Pipe> borrow_pipe() override { return std::nullopt; }
  void give_back(const Pipe&, bool) override { FAIL(); }
  void fill(const Pipe&, FileFd, uint64_t, size_t, Op&) override { FAIL(); }
  int64_t try_drain(SocketFd, const Pipe&, size_t, bool) override { return -ENOSYS; }
  void poll_writable(SocketFd, Op&) override { FAIL(); }
  void finish_sending(SocketFd) override {}
  void shutdown(SocketFd) override {}
  void close(SocketFd) override {}
  bool cached(FileFd, uint64_t, size_t) override { return says_cached; }
  void load_all(const std::string& path) {
    for (uint64_t page = 0; page * kPage < std::filesystem::file_size(path); ++page) in_memory_.insert({path, page});
  }

  FaultyFiles fs;
  bool auto_complete = true;
  int read_error = 0;  // of reads off the shard's path
  int tried_reads = 0;
  bool tells_what_is_cached = true;
  bool says_cached = true;
  std::deque<Started> started;
  uint64_t time_ns = 1'700'000'000'000'000'000;
  uint64_t random_state = 1;

 private:
  void start(Started what) {
    what.op->done.mark_started();
    started.push_back(what);
  }
  static constexpr uint64_t kPage = 4096;
  std::vector<Completion*> ended_;
  std::set<std::pair<std::string, uint64_t>> in_memory_;
};

struct Observer final : LogObserver {
  void on_written() override {
    ++written;
    if (when_written) when_written();
  }
  void on_synced() override { ++synced; }
  void on_suspended(SysError error) override {
    ++suspensions;
    last_error = error;
  }
  void on_log_failed(SysError error) override {
    ++failures;
    last_error = error;
  }
  void on_read_failed(SysError error) override {
    ++unread;
    last_error = error;
  }
  void report_damage(OffsetRange range) override { damage.push_back(range); }
  std::vector<OffsetRange> damage;
  int unread = 0;
  int written = 0;
  int synced = 0;
  int suspensions = 0;
  int failures = 0;
  SysError last_error;
  std::function<void()> when_written;
};

struct BatchSpec {
  int records = 1;
  size_t value_bytes = 10;
  int64_t timestamp = 1'700'000'000'000;
  int64_t timestamp_step = 0;
  int64_t producer_id = -1;
  int16_t producer_epoch = -1;
  int32_t sequence = -1;
  bool transactional = false;
  proto::Codec codec = proto::Codec::kNone;
  uint8_t fill = 'v';
};

inline std::vector<uint8_t> make_batch(const BatchSpec& spec) {
  proto::BatchOptions options;
  options.producer_id = spec.producer_id;
  options.producer_epoch = spec.producer_epoch;
  options.base_sequence = spec.sequence;
  options.transactional = spec.transactional;
  options.codec = spec.codec;
  proto::BatchBuilder builder(options);
  std::vector<uint8_t> value(spec.value_bytes, spec.fill);
  for (int i = 0; i < spec.records; ++i) {
    builder.append(spec.timestamp + i * spec.timestamp_step, std::nullopt, Bytes(value));
  }
  std::vector<uint8_t> bytes;
  EXPECT_TRUE(builder.build(bytes).has_value());
  return bytes;
}

inline std::vector<uint8_t> make_marker(int64_t producer_id, int16_t epoch, proto::ControlType type,
                                        int32_t coordinator_epoch) {
  proto::BatchOptions options;
  options.producer_id = producer_id;
  options.producer_epoch = epoch;
  options.transactional = true;
  options.control = true;
  std::vector<uint8_t> bytes;
  proto::build_end_transaction_marker(options, 1'700'000'000'000, type, coordinator_epoch, bytes);
  return bytes;
}

inline std::string read_all(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
}
inline void write_all(const std::string& path, const std::string& content) {
  std::ofstream file(path, std::ios::binary | std::ios::trunc);
  file << content;
}

inline proto::ErrorCode code_of(SysError error) {
  return error.code == EBADMSG ? proto::ErrorCode::kCorruptMessage : proto::ErrorCode::kKafkaStorageError;
}

// Whole lookups by time, without limits.
inline Result<TimestampOffset, proto::ErrorCode> offset_for_timestamp(Log& log, int64_t timestamp,
                                                                      const LogPosition& upper) {
  int64_t segment = -1;
  while (true) {
    auto search = log.reader().search_timestamp(timestamp, upper, segment);
    if (!search) return std::unexpected(search.error());
    if (!*search) return TimestampOffset{};
    auto found = (*search)->run(TimestampSearch::kNoLimits, nullptr);
    if (!found) return std::unexpected(code_of(found.error()));
    if ((*found)->offset >= 0) return **found;
    segment = (*search)->segment_end;
  }
}
inline Result<TimestampOffset, proto::ErrorCode> max_timestamp(Log& log, const LogPosition& upper) {
  auto search = log.reader().search_max_timestamp(upper);
  if (!search) return std::unexpected(search.error());
  if (!*search) return TimestampOffset{};
  auto found = (*search)->run(TimestampSearch::kNoLimits, nullptr);
  if (!found) return std::unexpected(code_of(found.error()));
  return **found;
}

// Of a LogDir, or of all.
template <class Directory>
Status write_checkpoints(Directory& directory, const std::vector<PartitionCheckpoint>& all) {
  directory.note_checkpoints(all);
  return directory.save_checkpoints();
}

// One data directory with the partition "t-0". stop() and start() play a restart.
class Harness {
 public:
  explicit Harness(LogConfig config_ = {}) : config(config_) { start(); }
  ~Harness() {
    log.reset();
    storage.reset();
  }

  void start() {
    loop = std::make_unique<Loop>(io);
    storage = std::make_unique<ShardStorage>(*loop, 100);
    auto opened = LogDir::open(io, {.path = dir / "data"});
    ASSERT_TRUE(opened.has_value()) << opened.error().text;
    log_dir = std::move(*opened);
    if (log_dir->partitions().empty()) {
      auto created = log_dir->create_log(*storage, observer, id, topic_id, config);
      ASSERT_TRUE(created.has_value()) << to_string(created.error());
      log = std::move(*created);
      return;
    }
    auto loaded = log_dir->load_log(*storage, observer, id, config);
    load_error = loaded ? "" : loaded.error().text;
    if (loaded) log = std::move(*loaded);
    if (loaded && config.replicated) log_dir->all_loaded();
  }
  // The process dies: what is in the files stays, nothing more is written.
  void crash() {
    log.reset();
    storage.reset();
    log_dir.reset();
    batches.clear();
  }
  // The machine goes down: nobody knows what was synced since the last checkpoint.
  void lose_power() {
    crash();
    for (const auto& entry : std::filesystem::directory_iterator(dir / "data")) {
      if (entry.path().filename().string().starts_with(kDurableMarks)) std::filesystem::remove(entry.path());
    }
  }
  void stop() {
    ASSERT_TRUE(log->close().has_value());
    save_checkpoints();
    ASSERT_TRUE(log_dir->mark_clean_shutdown().has_value());
    crash();
  }
  void save_checkpoints() {
    ASSERT_TRUE(
        write_checkpoints(*log_dir, {{id, log->recovery_point(), log->log_start_offset(), log->written_end().offset,
                                      topic_id, nullptr, log->compaction().clean_end()}}));
    write_all(dir / "data/log-start-offset-checkpoint", log_dir->format_log_starts());
  }
  void restart() {
    stop();
    start();
  }

  AppendResult append(const BatchSpec& spec, int32_t epoch = 0) {
    return append_bytes(make_batch(spec), epoch);
  }
  // The bytes stay until the harness ends, as the log asks.
  AppendResult append_bytes(std::vector<uint8_t> bytes, int32_t epoch = 0,
                            AppendOrigin origin = AppendOrigin::kClient) {
    batches.push_back(std::move(bytes));
    return log->append(batches.back(), epoch, origin, io.wall_ms());
  }
  // Runs one iteration, and more while workers of the append path are busy and not held back.
  void turn() {
    while (loop->run_turn(false) && !io.holds_tasks && storage && storage->appends->has_jobs()) {
    }
  }
  // Until nothing happens: syncs end by themselves.
  void settle() {
    for (int i = 0; i < 6; ++i) turn();
    for (int i = 0; i < 1000 && io.auto_complete && storage && !storage->syncs->idle(); ++i) turn();
  }
  // Lets time pass until a truncation has ended, or for `limit_ms`.
  void run_truncation(int limit_ms = 5000) {
    for (int i = 0; i < limit_ms && log->truncating(); ++i) {
      io.time_ns += 1'000'000;
      turn();
    }
  }
  std::string partition(const std::string& name) const { return dir / ("data/t-0/" + name); }

  std::string read_bytes(int64_t offset, uint32_t max_bytes, bool whole = true) {
    auto slice = log->read(offset, max_bytes, log->written_end(), whole);
    if (!slice || slice->length == 0) return {};
    std::string bytes(slice->length, '\0');
    auto got = slice->read(io.fs, MutableBytes(reinterpret_cast<uint8_t*>(bytes.data()), bytes.size()));
    EXPECT_EQ(*got, bytes.size());
    return bytes;
  }

  pelton::test::TempDir dir;
  LogConfig config;
  TestIo io;
  std::unique_ptr<Loop> loop;
  std::unique_ptr<ShardStorage> storage;
  std::unique_ptr<LogDir> log_dir;
  std::unique_ptr<Log> log;
  Observer observer;
  TopicPartition id{"t", 0};
  Uuid topic_id{{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}};
  std::string load_error;
  std::deque<std::vector<uint8_t>> batches;
};

}  // namespace pelton::storage::test
