#include "storage/log/read/read_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <memory>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "reactor/net/read_ahead.h"
#include "storage/file/disk_job.h"
#include "storage/file/lookup_files.h"
#include "storage/file/read_traffic.h"
#include "storage/log/core/log_parts.h"
#include "storage/segment/range_check.h"

namespace pelton::storage {

// What a segment needs once a client reads more than its latest appends.
struct ReadChecks {
  struct Pending {
    uint64_t begin = 0;
    uint64_t end = 0;
    std::string queue;
  };

  std::vector<Pending> pending;
  std::vector<std::pair<int64_t, int64_t>> unreported;  // A check may outlive the log, so the next read reports these.
  uint64_t requested_end = 0;                           // The kernel has been asked to read ahead up to here.
  SegmentReaders readers;
  // The kernel's own readahead costs less CPU time, because it uses large folios, but is too short for a disk with a
  // high latency. After a slow check, the checks up to this position request their ranges explicitly.
  uint64_t slow_until = 0;
  // A check has failed without a result. Reads that need one get its error for a moment.
  SysError failure;
  uint64_t failure_until_ns = 0;
  uint64_t paused_until_ns = 0;  // A slow check has found unreadable bytes, whose error lasts until then.
};

namespace {

// This bounds a check, and so the wait of a reader. A slice may end early once it has this size.
constexpr uint64_t kMaxCheckBytes = uint64_t{8} << 20;
constexpr uint64_t kMinCheckAheadBytes = uint64_t{128} << 10;
constexpr uint64_t kSlowNsPerByte = 2;
constexpr uint64_t kSlowDiskBytes = uint64_t{64} << 20;
constexpr uint64_t kSlowFailureNs = 5'000'000'000;  // A check's duration includes its wait in the queue.
constexpr uint64_t kMaxDamagePauseNs = 60'000'000'000;
// The kernel's readahead may load this much after the range of a check.
constexpr uint64_t kReadAheadReach = uint64_t{16} << 20;

class ReadCheck {
 public:
  using Run = CheckedRuns::Run;
  using Located = Result<std::optional<CheckedBatch>>;

  ReadCheck(Log::Parts& log, size_t index, FileFd file)
      : log_(log),
        segment_(log.segments[index]),
        file_(file),
        file_end_{.position = segment_.file_end(),
                  .next_offset = log.segments.end_of(index, log.offsets.file_end().offset)},
        now_ns_(log.storage.loop.now_ns()) {}

  Located locate(int64_t offset, uint64_t max_bytes, std::optional<BatchPlace> known) {
    // The lookup that has missed a page has loaded others without a check.
    if (log_.storage.files->take_miss(file_)) segment_.distrusts_checks = true;
    if (segment_.distrusts_checks && !was_just_checked(offset)) {
      segment_.distrusts_checks = false;
      forget();
    }
    for (bool has_failed = false;;) {
      report();
      const Run* run = segment_.checked.floor(offset);
      Status checked;
      if (run == nullptr || offset >= run->end.next_offset || (run->error != 0 && now_ns_ >= run->fresh_until_ns)) {
        checked = check_for_reader(offset, max_bytes);
      } else if (run->error != 0) {
        return deliver(SysError{run->error});
      } else {
        const Result<std::optional<BatchPlace>> place = known ? known : locate_in(*run, offset, max_bytes);
        const int error = place ? 0 : place.error().code;
        // The bytes have changed since their check, and a new one finds out where the later batches begin.
        if (error == kEvicted || (error == EBADMSG && !std::exchange(has_failed, true))) {
          forget();
          continue;
        }
        if (!place) return std::unexpected(place.error());
        if (!*place) return std::nullopt;
        const BatchPlace batch = place->value_or(BatchPlace{});
        const uint64_t wanted_end = batch.position + std::max<uint64_t>(max_bytes, batch.size);
        const uint64_t needed_end = std::min(wanted_end, batch.position + kMaxCheckBytes);
        if (!is_cached(*run, batch.position, wanted_end)) {
          const CheckedBatch fresh{batch, run->fresh_to};
          const bool is_fresh = run->is_fresh(batch.position, now_ns_);
          forget();
          if (is_fresh) return fresh;
        } else if (run->end.position < needed_end && may_grow(*run)) {
          checked = check_for_reader(run->end.next_offset, needed_end - run->end.position);
        } else {
          const CheckedBatch found{batch, run->end};
          check_ahead(*run, batch.position, wanted_end);
          return found;
        }
      }
      if (!checked) return deliver(checked.error());
    }
  }

 private:
  static constexpr int kEvicted = -1;  // locate_in() returns it in place of an errno.
  enum class Purpose : uint8_t { kWaitingReader, kNextSlice, kQuickReader };

  [[nodiscard]] Io& io() const { return log_.storage.loop.io(); }
  void forget() { segment_.checked.forget(file_end_); }

  // The disk may recover at any time. Once a reader has its error, the next turn tries again, unless that is slow.
  std::unexpected<SysError> deliver(SysError error) {
    if (error.code == EAGAIN || error.code == EBADMSG || now_ns_ < checks().paused_until_ns) {
      return std::unexpected(error);
    }
    checks().failure_until_ns = std::min(checks().failure_until_ns, now_ns_ + 1);
    std::vector<Run> unreadable;
    for (const Run* run = segment_.checked.after(nullptr); run != nullptr; run = segment_.checked.after(run)) {
      if (run->error == EIO && now_ns_ < run->fresh_until_ns) unreadable.push_back(*run);
    }
    for (const Run& run : unreadable) segment_.checked.add(run, now_ns_, 1);
    return std::unexpected(error);
  }

  // Where nothing stays cached, each page that the lookup misses would otherwise cost another check.
  [[nodiscard]] bool was_just_checked(int64_t offset) const {
    const Run* run = segment_.checked.floor(offset);
    return run != nullptr && run->is_fresh(run->begin.position, now_ns_) && offset < run->fresh_to.next_offset;
  }

  ReadChecks& checks() {
    if (!segment_.read_checks) segment_.read_checks = std::make_shared<ReadChecks>();
    return *segment_.read_checks;
  }

  void report() {
    if (!segment_.read_checks) return;
    for (const auto& [begin, end] : std::exchange(checks().unreported, {})) log_.observer.report_damage({begin, end});
  }

  Result<std::optional<BatchPlace>> locate_in(const Run& run, int64_t offset, uint64_t max_bytes) {
    const uint64_t end = std::min(run.end.position, segment_.written());
    if (const auto found = segment_.locate_in_window(offset, end, run.begin.position)) return found;
    const Result<OffsetIndex::Around> entries = segment_.entries_around(offset);
    if (!entries) return std::unexpected(entries.error());
    // A read of a header that misses its page would start the kernel's readahead.
    const uint64_t first = std::max(entries->floor.position, run.begin.position);
    if (!run.is_fresh(first, now_ns_) && !is_cached(run, first, slice_end(*entries, max_bytes))) {
      return sys_error(kEvicted);
    }
    const auto place = segment_.locate_near(*entries, offset, end, run.begin.position);
    // The offset lies in a gap, and the reader must not pass the damaged batch after it.
    if (place && !*place && run.end.position < file_end_.position) return sys_error(EBADMSG);
    return place;
  }

  // Returns a position after the slice that begins between these entries, so that the slice needs no probe of its own.
  // Its first batch may exceed a small limit.
  uint64_t slice_end(const OffsetIndex::Around& entries, uint64_t max_bytes) {
    if (!entries.next) return UINT64_MAX;
    const uint64_t end = entries.next->position + max_bytes;
    if (max_bytes >= 2 * (entries.next->position - entries.floor.position)) return end;
    const auto later = segment_.entries_around(entries.next->offset).value_or(OffsetIndex::Around{}).next;
    return later ? std::max(end, later->position) : UINT64_MAX;
  }

  bool is_cached(const Run& run, uint64_t begin, uint64_t end) {
    end = std::min({end, run.end.position, file_end_.position});
    if (run.is_fresh(begin, now_ns_)) begin = run.fresh_to.position;
    if (run.is_fresh(end - 1, now_ns_)) end = run.fresh_from;
    return begin >= end || segment_.cached.contains(io(), {file_, begin, end - begin}, now_ns_);
  }

  // Returns whether unchecked bytes follow the run.
  [[nodiscard]] bool may_grow(const Run& run) const {
    const Run* next = segment_.checked.after(&run);
    return run.end.position < file_end_.position &&
           (next == nullptr ||
            (next->begin.position > run.end.position && next->begin.next_offset > run.end.next_offset));
  }

  // The check of a reader's next slice runs while this one is sent, if the reader returns soon. Only a quick one gets
  // larger checks and the disk's read-ahead.
  void check_ahead(const Run& run, uint64_t begin, uint64_t end) {
    if (!log_.storage.files->in_lookup() || !may_grow(run)) return;
    const auto [returns_soon, progress, ahead] =
        checks().readers.note(begin, std::min(end, run.end.position), now_ns_, *log_.storage.read_traffic);
    const uint64_t bytes = std::clamp(std::max(end - begin, ahead), kMinCheckAheadBytes, kMaxCheckBytes / 2);
    const bool reads_on = std::max(end - begin, 2 * progress) >= kMinCheckAheadBytes;
    if (!returns_soon || !reads_on || run.end.position >= end + bytes) return;
    const uint64_t checked_end = run.end.position + bytes;
    std::ignore = start(run.end.next_offset, bytes, ahead > 0 ? Purpose::kQuickReader : Purpose::kNextSlice);
    if (checked_end > checks().slow_until) return;
    uint64_t& requested = checks().requested_end;
    if (requested < checked_end || requested > checked_end + kMaxCheckBytes) requested = checked_end;
    for (; requested + ReadAhead::kStep <= std::min(checked_end + ahead, file_end_.position);
         requested += ReadAhead::kStep) {
      if (!io().cached(file_, requested, ReadAhead::kStep)) io().read_ahead(file_, requested, ReadAhead::kStep);
    }
  }

  Status check_for_reader(int64_t offset, uint64_t bytes) {
    if (log_.storage.files->gives_up_instead_of_waiting()) return sys_error(EAGAIN);
    const Result<std::string> queue = start(offset, std::min(bytes, kMaxCheckBytes), Purpose::kWaitingReader);
    if (!queue) return std::unexpected(queue.error());
    if (queue->empty()) return {};
    log_.storage.files->await_work(*queue);
    return sys_error(EAGAIN);
  }

  // Finds the places from which a check may reach `offset`. A damaged header confirms no entry, so there are two.
  Status find_start(RangeCheck& check) {
    ScanCursor from{.next_offset = segment_.base_offset()};
    if (const Run* run = segment_.checked.floor(check.offset)) {
      from = check.offset < run->end.next_offset ? run->begin : run->end;
    }
    check.survey.cursor = from;
    for (int64_t offset = check.offset; offset > from.next_offset && check.entries.size() < 2;) {
      const Result<OffsetIndexEntry> entry = segment_.offset_index().lookup(segment_.path(kOffsetIndexSuffix), offset);
      if (!entry && entry.error().code != EBADMSG) return std::unexpected(entry.error());
      if (!entry || entry->position <= from.position || entry->position >= file_end_.position) break;
      check.entries.push_back(*entry);
      offset = entry->offset - 1;
    }
    return {};
  }

  // Returns the queue of the check that covers `offset`. Outside a lookup, the check runs at once and has none.
  Result<std::string> start(int64_t offset, uint64_t bytes, Purpose purpose) {
    const bool is_ahead = purpose != Purpose::kWaitingReader;
    if (now_ns_ < checks().failure_until_ns) return std::unexpected(checks().failure);
    auto check = std::make_shared<RangeCheck>(RangeCheck{.file = file_, .offset = offset, .bytes = bytes});
    if (const Status found = find_start(*check); !found) return std::unexpected(found.error());
    const uint64_t begin =
        check->entries.empty() ? check->survey.cursor.value_or(ScanCursor{}).position : check->entries[0].position;
    const bool waits = log_.storage.files->in_lookup();
    for (const ReadChecks::Pending& each : checks().pending) {
      if (waits && each.begin <= begin && begin <= each.end) return each.queue;
    }
    if (const Run* next = segment_.checked.after(segment_.checked.floor(offset));
        next != nullptr && next->error == 0 &&
        !is_cached(*next, next->begin.position, begin + bytes + kReadAheadReach)) {
      forget();
    }
    check->pin = SegmentPin(&segment_);
    check->requests_range = !is_ahead || begin < checks().slow_until || !check->entries.empty();
    check->survey.size = file_end_.position;
    check->survey.limits = {segment_.base_offset(), file_end_.next_offset, file_end_.next_offset};
    check->survey.epochs = log_.epochs.history();
    auto run = [check, &closing = log_.storage.closing](FileSystem& files) { return check->run(files, closing); };
    auto finish = [check, state = segment_.read_checks, begin, &loop = log_.storage.loop, began_ns = now_ns_,
                   is_ahead](Status outcome) {
      std::erase_if(state->pending, [&](const ReadChecks::Pending& each) { return each.begin == begin; });
      take_result(*check, outcome, state.get(), began_ns, loop.now_ns(), is_ahead);
    };
    if (!waits) {
      finish(run(io().files()));
      return std::string();
    }
    if (log_.home != nullptr && log_.home->scheduler) check->pacer = make_read_pacer(log_.home->scheduler);
    // Each log directory has a lane for these jobs, so no roll waits behind them. Cached ranges have another one.
    const bool is_cold = !io().cached(file_, begin, std::min(bytes + 1, file_end_.position - begin));
    check->protects_pages = is_cold && purpose != Purpose::kQuickReader;
    std::string queue =
        fmt::format("{}:{}#{}@{}", is_cold ? "reads" : "checks", *log_.directory, segment_.base_offset(), begin);
    checks().pending.push_back({begin, begin + bytes, queue});
    log_.storage.files->work().run(queue, &log_.storage, std::move(run), std::move(finish));
    return queue;
  }

  static void take_result(const RangeCheck& check, Status outcome, ReadChecks* state, uint64_t began_ns,
                          uint64_t now_ns, bool is_ahead) {
    Segment& segment = check.pin.segment();
    if (segment.read_checks.get() != state) return;  // The segment has been truncated.
    // An I/O error is kept only for the reader that has asked for the check.
    const uint64_t error_ns = is_ahead ? 0 : CheckedRuns::kFreshNs;
    if (!outcome) {
      state->failure = outcome.error();
      state->failure_until_ns = std::max(state->failure_until_ns, now_ns + error_ns);
    }
    if (now_ns - began_ns > std::max(check.bytes, kMaxCheckBytes / 2) * kSlowNsPerByte) {
      state->slow_until = check.survey.cursor.value_or(ScanCursor{}).position + kSlowDiskBytes;
    }
    // A bad sector can take seconds, and its readers must not occupy the disk's lane.
    const uint64_t pause_ns = std::clamp(10 * (now_ns - began_ns), CheckedRuns::kFreshNs, kMaxDamagePauseNs);
    for (const Run& run : check.runs) {
      const bool is_quick_error = run.error == EIO && now_ns - began_ns < kSlowFailureNs;
      if (run.error == EIO && !is_quick_error) state->paused_until_ns = now_ns + pause_ns;
      const uint64_t kept_ns = is_quick_error ? error_ns : pause_ns;
      segment.checked.add(run, now_ns, run.error != 0 ? kept_ns : CheckedRuns::kFreshNs);
    }
    state->unreported.insert(state->unreported.end(), check.damaged.begin(), check.damaged.end());
  }

  Log::Parts& log_;
  Segment& segment_;
  FileFd file_;
  ScanCursor file_end_;
  uint64_t now_ns_;
};

}  // namespace

Result<std::optional<CheckedBatch>> locate_checked(Log::Parts& log, size_t index, int64_t offset, uint64_t max_bytes,
                                                   std::optional<BatchPlace> known) {
  Segment& segment = log.segments[index];
  if (segment.written() == 0) return std::nullopt;
  // No check would reach such an offset, which stems from a damaged header or index.
  if (offset >= log.segments.end_of(index, log.offsets.written_end().offset)) return sys_error(EBADMSG);
  const Result<FileFd> file = segment.file();
  if (!file) return std::unexpected(file.error());
  return ReadCheck(log, index, *file).locate(std::max(offset, segment.base_offset()), max_bytes, known);
}

}  // namespace pelton::storage
