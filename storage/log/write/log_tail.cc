#include "storage/log/write/log_tail.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "storage/file/directory_work.h"
#include "storage/file/lookup_files.h"
#include "storage/file/open_file.h"
#include "storage/file/tail_reserve.h"
#include "storage/log/write/append_queue.h"
#include "storage/log/write/catch_up.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::storage {
namespace {

// A round waits behind the write of a whole tail. Each tail draws its size around this one, so logs with equal rates do
// not all reach it together. At 4 times that, the batches wait for the write in flight.
constexpr uint32_t kTailBytes = uint32_t{128} << 10;
// A log that could not use its tail writes directly for this long.
constexpr uint64_t kTailPauseNs = 1'000'000'000;

// Another thread or process may take what a write has freed of the reserve.
constexpr int kMaxSpendsPerWrite = 4;

Segment& segment_of_tail(const Log::Parts& log) { return log.segments.holding(log.offsets.file_end().segment_base); }

// The batch after a tail waits for a file thread, so a log does not alternate between the two ways.
void pause_tail(Log::Parts& log) { log.tail.paused_until_ns = log.storage.loop.now_ns() + kTailPauseNs; }

bool may_join(Log::Parts& log, uint64_t bytes) {
  if (log.tail.stuck || log.tail.goal > log.offsets.written_end().offset || !log.access.may(Activity::kTail)) {
    return false;
  }
  const uint64_t size = log.active().written() - log.active().file_end();
  // The metadata of tiered topics may use the disk's reserve, which no tail does.
  return size + bytes <= uint64_t{4} * kTailBytes && log.storage.tail_budget->has_room(bytes) &&
         log.home->tail_reserve->has_room(bytes) && !log.home->short_of_space() && !is_catching_up(log) &&
         !log.directory->contains("/__remote_log_metadata-") && log.sync.directory()->journal->expects(log, bytes);
}

}  // namespace

void grow_tail_reserve(Log::Parts& log) {
  const std::shared_ptr<TailReserve>& reserve = log.home->tail_reserve;
  const uint64_t budget_bytes = log.storage.tail_budget->limit;
  if (budget_bytes == 0 || !reserve->claim_growth(log.storage.loop.now_ns()) || log.home->short_of_space()) return;
  const auto grow = [reserve, budget_bytes](FileSystem& files) {
    reserve->grow(files, budget_bytes);
    return Status();
  };
  const std::string queue = log.sync.directory()->path + "/.tails";
  DirectoryWork& jobs = log.storage.files->work();
  if (jobs.busy(queue)) return;
  jobs.run(queue, nullptr, grow, nullptr);
  jobs.prioritize(queue);
}

bool join_tail(Log::Parts& log, const PendingWrite& batches) {
  if (!log.config.synced() || !log.sync.directory()->journal) return false;
  if (!may_join(log, batches.bytes)) pause_tail(log);
  if (log.storage.loop.now_ns() < log.tail.paused_until_ns) return false;
  Segment& active = log.active();
  if (!log.has_tail()) {
    log.access.begin(Activity::kTail);
    FileTail::Memory memory{log.storage.tail_blocks, log.storage.tail_budget, log.home->tail_reserve->tails()};
    active.set_tail(std::make_shared<FileTail>(std::move(memory), active.written()));
    log.tail.due_bytes = (kTailBytes / 2) + (log.storage.loop.io().random() % kTailBytes);
  }
  active.tail()->append(batches.pieces);
  return true;
}

void want_in_file(Log::Parts& log, int64_t offset, bool awaited) {
  offset = std::min(offset, log.offsets.written_end().offset);
  TailState& state = log.tail;
  if (offset <= std::max(log.offsets.file_end().offset, awaited ? state.awaited_goal : state.goal)) return;
  state.goal = std::max(state.goal, offset);
  if (awaited) state.awaited_goal = offset;
  log.storage.appends->mark_dirty(log);
}

void Log::Parts::clear_tail() {
  pause_tail(*this);
  want_in_file(*this, INT64_MAX);
}

bool may_after_tail(Log::Parts& log, Activity activity) {
  if (log.access.may(activity)) return true;
  if (log.has_tail()) log.clear_tail();
  return false;
}

bool is_tail_due(const Log::Parts& log) {
  if (!log.has_tail()) return false;
  const Segment& segment = segment_of_tail(log);
  if (&segment != &log.active()) return !log.access.is_active(Activity::kRenames);
  return log.tail.stuck || log.tail.goal > log.offsets.file_end().offset || !log.config.synced() ||
         segment.tail()->size() >= log.tail.due_bytes;
}

std::optional<JournaledBatches> copy_tail(const Log::Parts& log) {
  if (!log.has_tail()) return std::nullopt;
  const LogPosition& begin = log.offsets.file_end();
  return JournaledBatches{.segment_base = begin.segment_base,
                          .position = begin.position,
                          .base_offset = begin.offset,
                          .next_offset = log.offsets.written_end().offset,
                          .bytes = segment_of_tail(log).tail()->copy(),
                          .begins = begin.offset == 0 ? JournalBegins::kLog : JournalBegins::kNothing};
}

void drop_tail(Log::Parts& log) {
  if (!log.has_tail()) return;
  segment_of_tail(log).set_tail(nullptr);
  log.access.end(Activity::kTail);
  log.tail.stuck = false;
  log.offsets.note_in_file(log.offsets.written_end());
}

TailWrite::TailWrite(Log::Parts& log, bool starts_writeback)
    : tail_(segment_of_tail(log).tail()),
      pieces_(tail_->pieces()),
      position_(tail_->begin()),
      end_{log.offsets.written_end().offset, log.offsets.file_end().segment_base, tail_->end()},
      path_(segment_of_tail(log).path(kLogSuffix)),
      home_(log.home),
      starts_writeback_(starts_writeback),
      is_repeated_(log.tail.stuck) {}

// While the directory is short of space, what is free belongs to the operations that free more.
Status TailWrite::perform(FileSystem& files) {
  outcome_ = home_->short_of_space() ? sys_error(ENOSPC) : write(files);
  for (int spent = 0; spent < kMaxSpendsPerWrite && !outcome_ && !writeback_failed_; ++spent) {
    const bool lacks_space = outcome_.error().code == ENOSPC || outcome_.error().code == EDQUOT;
    if (!lacks_space || !home_->tail_reserve->spend(files, end_.position - position_, is_repeated_ || spent > 0)) break;
    outcome_ = write(files);
  }
  return outcome_;
}

// What a failed write has left in the file stays, because the next one writes the same bytes there.
Status TailWrite::write(FileSystem& files) {
  const Result<OpenFile> file = OpenFile::open(files, path_, OpenMode::kReadWrite);
  const Result<uint64_t> size = file ? files.size(file->fd()) : std::unexpected(file.error());
  if (!size) return std::unexpected(size.error());
  if (*size < position_ || *size > end_.position) return sys_error(ENOENT);  // Somebody has replaced the file.
  ++calls_;
  const Status wrote = files.pwritev(file->fd(), pieces_.data(), static_cast<int>(pieces_.size()), position_);
  if (!wrote || !starts_writeback_) return wrote;
  const Status started = files.start_write_back(file->fd(), position_, end_.position - position_);
  writeback_failed_ = !started;
  return started;
}

void TailWrite::note_result(Log::Parts& log) const {
  log.storage.counters.writes += calls_;
  if (!log.has_tail() || segment_of_tail(log).tail() != tail_) return;
  if (writeback_failed_) {
    if (log.sync.directory()->marks) log.sync.directory()->marks->note_failed_sync();
    return log.fail(outcome_.error());
  }
  log.tail.stuck = !outcome_;
  if (outcome_ && end_.offset == log.offsets.written_end().offset) {
    drop_tail(log);
  } else if (outcome_) {
    segment_of_tail(log).tail()->drop_before(end_.position);
    log.offsets.note_in_file(end_);
  }
  WritebackState& written_back = log.writeback;
  const auto clean_end = std::max(std::pair(written_back.segment_base, written_back.position),
                                  std::pair(log.sync.end().segment_base, log.sync.end().position));
  if (outcome_ && starts_writeback_ && clean_end == std::pair(end_.segment_base, position_)) {
    written_back.segment_base = end_.segment_base;
    written_back.position = end_.position;
  }
  if (log.sync.goal() > log.sync.end().offset) log.storage.syncs->want(log, log.sync.goal());
}

}  // namespace pelton::storage
