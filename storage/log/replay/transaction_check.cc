#include "storage/log/replay/transaction_check.h"

#include <algorithm>
#include <cerrno>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "storage/file/lookup_files.h"
#include "storage/file/open_file.h"
#include "storage/producer/producer_snapshot.h"
#include "storage/segment/stored_points.h"

namespace pelton::storage {

struct TransactionCheck {
  // The stages after kCompare have found that the index disagrees with the batch headers.
  enum class Stage : uint8_t { kCompare, kVerify, kRebuild };

  // A worker thread owns this part while `queue` is set.
  struct Progress {
    ProducerState state;
    SegmentAborts aborts;
    uint64_t position = 0;               // The segment has been replayed up to here.
    bool knows_earlier_batches = false;  // Otherwise the replay has begun with an empty state.
    bool verified = false;
    std::optional<int64_t> damaged_offset;
  };

  Stage stage = Stage::kCompare;
  std::optional<std::string> queue;  // It names the DirectoryWork queue of the job in flight.
  Status job_outcome;                // The next pass returns this error instead of reading.
  Progress progress;
};

namespace {

// In place of a removed batch, compaction may leave a header without a producer, which belongs to no transaction.
Result<bool> has_first_batch(Log::Parts& log, const AbortedTransaction& entry) {
  Result<LogReader::Found> first = LogReader(log).find_batch(entry.first_offset);
  if (!first) return std::unexpected(first.error());
  if (first->segment == nullptr || first->place.base_offset != entry.first_offset) return false;
  if (first->place.size > proto::kBatchHeaderSize) return true;
  Result<FileFd> fd = first->segment->file();
  if (!fd) return std::unexpected(fd.error());
  HeaderReader headers(log.files, *fd, first->place.position, first->segment->written());
  ReadStep step = headers.just_next();
  if (step == ReadStep::kFailed) return std::unexpected(headers.error());
  return step != ReadStep::kBatch || headers.header().has_producer_id();
}

// Compaction drops an entry once the transaction's batches are gone, although a snapshot may still show the transaction
// as open. Such a marker may or may not have an entry.
Status excuse_compacted(Log::Parts& log, const Segment& segment, SegmentAborts& aborts) {
  std::vector<AbortedTransaction> required;
  for (const AbortedTransaction& entry : aborts.entries) {
    Result<bool> has_batches = entry.first_offset >= segment.base_offset() ? true : has_first_batch(log, entry);
    if (!has_batches) return std::unexpected(has_batches.error());
    if (*has_batches) {
      required.push_back(entry);
    } else {
      aborts.other_markers.emplace_back(entry.last_offset, entry.producer_id);
    }
  }
  aborts.entries = std::move(required);
  std::ranges::sort(aborts.other_markers);
  return {};
}

// Skips the batches before the resume point if its checksum confirms their entries in `indexed`.
void skip_to_resume_point(const ResumePoint& point, const std::vector<AbortedTransaction>& indexed,
                          TransactionCheck::Progress& progress) {
  const auto is_later = [&](const AbortedTransaction& entry) { return entry.last_offset >= point.offset; };
  std::vector<AbortedTransaction> earlier(indexed.begin(), std::ranges::find_if(indexed, is_later));
  if (point.aborts_checksum(point.segment_base, point.position) != checksum_of_aborts(earlier)) return;
  progress = {.aborts = {.entries = std::move(earlier)}, .position = point.position, .knows_earlier_batches = true};
  replay_producer_snapshot(point.producer_snapshot, progress.state);
  progress.state.set_end_offset(point.offset);
}

// Continues the check of one segment as far as one lookup can.
class IndexComparison {
 public:
  IndexComparison(Log::Parts& log, size_t index, uint64_t& budget)
      : log_(log), index_(index), segment_(log.segments[index]), budget_(budget) {}

  Status run() {
    const auto indexed = segment_.transaction_index().all(segment_.path(kTransactionIndexSuffix));
    if (!indexed && indexed.error().code != EBADMSG) return std::unexpected(indexed.error());
    if (indexed && segment_.aborts_checksum == checksum_of_aborts(*indexed)) return {};
    if (const Status started = segment_.transaction_check ? Status() : start(); !started) return started;
    if (!indexed) check().stage = Stage::kRebuild;
    const Status done = indexed ? correct(*indexed) : rebuild();
    // If the batches are damaged, a well-formed index is the best information there is.
    return indexed && !done && done.error().code == EBADMSG ? Status() : done;
  }

 private:
  using Stage = TransactionCheck::Stage;
  using Progress = TransactionCheck::Progress;

  [[nodiscard]] TransactionCheck& check() const { return *segment_.transaction_check; }

  // Earlier segments are read only to rebuild the index, not to check it.
  Status start() {
    Result<SnapshotChoice> before = newest_snapshot(log_, segment_.base_offset());
    if (!before) return std::unexpected(before.error());
    segment_.transaction_check = std::make_shared<TransactionCheck>();
    check().progress.knows_earlier_batches = before->offset == segment_.base_offset() || segment_.base_offset() == 0;
    if (before->offset == segment_.base_offset()) check().progress.state = std::move(before->state);
    return {};
  }

  Status correct(const std::vector<AbortedTransaction>& indexed) {
    if (check().stage == Stage::kCompare) {
      const Result<bool> agrees = compare(indexed);
      if (!agrees) return std::unexpected(agrees.error());
      if (*agrees) {
        segment_.aborts_checksum = checksum_of_aborts(indexed);
        return {};
      }
      check().stage = needs_intact_batches(log_.config, indexed) ? Stage::kVerify : Stage::kRebuild;
    }
    if (check().stage == Stage::kVerify) {
      const Status verified = verify();
      // The index may be lost, and only the repaired batches can show that.
      if (!verified && verified.error().code == EBADMSG && indexed.empty()) log_.may_lack_aborts = true;
      if (!verified) return verified;
      check().stage = Stage::kRebuild;
    }
    return rebuild();
  }

  Result<bool> compare(const std::vector<AbortedTransaction>& indexed) {
    // A repair installs its segment before it has removed the resume point.
    const bool may_skip = check().progress.position == 0 && !log_.renames;
    if (const Status replayed = replay(may_skip ? std::optional(indexed) : std::nullopt); !replayed)
      return std::unexpected(replayed.error());
    const SegmentAborts& aborts = check().progress.aborts;
    if (!log_.config.compact_policy) return index_agrees(indexed, aborts, check().progress.knows_earlier_batches);
    SegmentAborts expected = aborts;
    const Status excused = excuse_compacted(log_, segment_, expected);
    if (!excused) return std::unexpected(excused.error());
    return index_agrees(indexed, expected, /*exact=*/false);
  }

  // Fails with EBADMSG if a batch is damaged. A replicated log reports that.
  Status verify() {
    const auto scan = [size = segment_.file_end(), limits = written_limits(log_, index_)](
                          FileSystem& files, FileFd file, Progress& progress) -> Status {
      const Result<std::optional<int64_t>> damaged = find_damaged_batch(files, file, size, limits);
      if (!damaged) return std::unexpected(damaged.error());
      progress.verified = true;
      progress.damaged_offset = *damaged;
      return {};
    };
    const Status scanned = check().progress.verified ? Status() : run_pass(segment_, segment_.file_end(), scan);
    if (!scanned) return LogReader(log_).suspect(segment_, segment_.base_offset(), scanned.error());
    const std::optional<int64_t> damaged = check().progress.damaged_offset;
    return damaged ? Status(LogReader(log_).suspect(segment_, *damaged, {EBADMSG})) : Status();
  }

  Status rebuild() {
    if (!check().progress.knows_earlier_batches) {
      Result<SnapshotChoice> before = newest_snapshot(log_, segment_.base_offset());
      if (!before) return std::unexpected(before.error());
      if (before->offset < 0) before->state.set_end_offset(log_.segments[0].base_offset());
      check().progress = {.state = std::move(before->state), .knows_earlier_batches = true};
    }
    Status done = check().progress.position == 0 ? replay_earlier_segments() : Status();
    if (done) done = replay();
    return done ? repair_transaction_index(log_.files, segment_, check().progress.aborts.entries) : done;
  }

  // Compaction may replace these segments between two lookups, so only the state's end offset marks the progress.
  Status replay_earlier_segments() {
    for (size_t i = log_.segments.index_of(check().progress.state.end_offset()); i < index_; ++i) {
      Segment& earlier = log_.segments[i];
      if (earlier.removed()) continue;
      const auto pass = [base = earlier.base_offset(), size = earlier.file_end(),
                         end = log_.segments[i + 1].base_offset()](FileSystem& files, FileFd file, Progress& progress) {
        uint64_t position = 0;
        SegmentAborts ignored;
        const Status replayed = replay_headers(files, file, base, position, size, progress.state, ignored);
        if (replayed) progress.state.set_end_offset(end);
        return replayed;
      };
      if (const Status replayed = run_pass(earlier, earlier.written(), pass); !replayed) return replayed;
    }
    return {};
  }

  // An active segment may have grown while a worker was reading it. With `indexed`, the pass may skip ahead.
  Status replay(std::optional<std::vector<AbortedTransaction>> indexed = std::nullopt) {
    // A worker cannot read the tail, which is left to the next lookup.
    const uint64_t rest = segment_.written() - check().progress.position;
    const uint64_t size =
        rest > budget_ ? std::max(segment_.file_end(), check().progress.position) : segment_.written();
    const auto pass = [base = segment_.base_offset(), size, directory = log_.directory, entries = std::move(indexed)](
                          FileSystem& files, FileFd file, Progress& progress) {
      const auto point =
          entries && size > kTransactionCheckBudget ? find_resume_point(files, *directory) : std::nullopt;
      if (entries && point && point->segment_base == base && point->position <= size)
        skip_to_resume_point(*point, *entries, progress);
      return replay_headers(files, file, base, progress.position, size, progress.state, progress.aborts);
    };
    return run_pass(segment_, rest, pass);
  }

  // Runs a pass over `bytes` of a segment at once if the budget covers them, and otherwise starts it on a worker.
  template <class Pass>
  Status run_pass(Segment& source, uint64_t bytes, const Pass& pass) {
    if (const Status earlier = std::exchange(check().job_outcome, {}); !earlier) return earlier;
    if (bytes > budget_) return start_job(source, pass);
    budget_ -= bytes;
    const Result<FileFd> file = source.file();
    if (!file) return std::unexpected(file.error());
    return pass(log_.files, *file, check().progress);
  }

  // The job gets its own descriptor, because the log may rename, replace or close the file meanwhile.
  template <class Pass>
  Status start_job(const Segment& source, const Pass& pass) {
    const Result<FileFd> opened = log_.files.open(source.path(kLogSuffix), OpenMode::kRead);
    if (!opened) return std::unexpected(opened.error());
    // The checks of a log directory have their own lane, so that no roll waits for them.
    const std::string queue = directory_part(*log_.directory) + "/.transaction-checks/";
    check().queue = queue;
    const std::weak_ptr<TransactionCheck> weak = segment_.transaction_check;
    log_.storage.files->work().run(
        queue, nullptr,
        [weak, pass, &closing = log_.storage.closing,
         file = OpenFile(log_.storage.loop.io().files(), *opened)](FileSystem& files) -> Status {
          if (closing) return sys_error(ECANCELED);
          const std::shared_ptr<TransactionCheck> alive = weak.lock();
          return alive ? pass(files, file.fd(), alive->progress) : Status();
        },
        [weak](Status outcome) {
          const std::shared_ptr<TransactionCheck> alive = weak.lock();
          if (!alive) return;
          alive->queue.reset();
          alive->job_outcome = outcome;
        });
    log_.storage.files->await_work(queue);
    return sys_error(EAGAIN);
  }

  Log::Parts& log_;
  size_t index_;
  Segment& segment_;
  uint64_t& budget_;
};

bool is_index_refuted(const Segment& segment) {
  return segment.transaction_check && segment.transaction_check->stage != TransactionCheck::Stage::kCompare;
}

}  // namespace

Status check_transaction_index(Log::Parts& log, size_t index, bool even_without_file, uint64_t& budget) {
  Segment& segment = log.segments[index];
  IndexFile& file = segment.transaction_index().file();
  if (!file.opened()) {
    if (const Status opened = file.open(segment.path(kTransactionIndexSuffix)); !opened) return opened;
  }
  const bool has_begun = segment.transaction_check != nullptr;
  if (has_begun && segment.transaction_check->queue) {
    log.storage.files->await_work(*segment.transaction_check->queue);
    return sys_error(EAGAIN);
  }
  if (segment.transactions_checked && !file.damaged()) return {};
  // Queued batches may have entries but are not in the file, so a later call does the check.
  if (segment.size() > segment.written()) return is_index_refuted(segment) ? sys_error(EAGAIN) : Status();
  const bool has_file = !file.missing() || file.entries() > 0;
  if (!has_begun && !has_file && !even_without_file) return {};
  if (has_begun || has_file || log.producers.state().map().has_transactional_producer()) {
    if (segment.removed()) return {};
    // A segment with located damage is checked again after its repair.
    const Status compared = segment.damage.empty() ? IndexComparison(log, index, budget).run() : Status();
    // A worker cannot open a removed file, although the log may still have it open.
    if (!compared) return compared.error().code == ENOENT && !is_index_refuted(segment) ? Status() : compared;
  }
  segment.transaction_check.reset();
  segment.transactions_checked = true;
  return {};
}

}  // namespace pelton::storage
