#include "storage/log/recovery/recovery.h"

#include <algorithm>
#include <limits>

#include <fmt/format.h>

#include "reactor/base/log.h"
#include "storage/file/lookup_files.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"
#include "storage/journal/journal_replay.h"
#include "storage/log/files/remote_join.h"
#include "storage/log/files/resume_point_file.h"
#include "storage/log/recovery/log_inspection.h"
#include "storage/log/replay/segment_scan.h"
#include "storage/log/replay/transaction_check.h"
#include "storage/log/write/log_deletion.h"
#include "storage/producer/open_transactions.h"
#include "storage/producer/producer_snapshot.h"
#include "storage/segment/damage_survey.h"
#include "storage/segment/kept_files.h"
#include "storage/segment/loss_marker.h"
#include "storage/segment/segment_rewrite.h"
#include "storage/segment/stored_points.h"

namespace pelton::storage {
namespace {

using Loaded = Result<void, std::string>;

// Returns "t:0" for the directory "/data/t-0".
std::string partition_argument(const std::string& directory) {
  std::string name = directory.substr(directory.rfind('/') + 1);
  if (const size_t dash = name.rfind('-'); dash != std::string::npos) name[dash] = ':';
  return name;
}

class Loader {
 public:
  Loader(Log::Parts& parts, const LoadOptions& options) : parts_(parts), options_(options) {}

  Loaded run() {
    if (Loaded prepared = prepare_files(); !prepared) return prepared;
    if (is_too_long()) return failed({E2BIG});
    Result<Inspection> found = inspect(has_marker() ? std::optional(0) : std::nullopt);
    if (!found) return failed(found.error());
    const bool replays_oldest = found->recover_from == 0U && !found->resumes;
    if (Status read = replays_oldest ? check_start_snapshot(*found) : Status(); !read) return failed(read.error());
    plan_ = plan_load(expected_, found->holes, role_of(parts_.config), acceptance_.accepted());
    if (plan_.remedy == Remedy::kRefuse) return refuse_plan();
    // A later load with tiering on then finds the remote records.
    if (has_marker() && parts_.config.remote_topic && !parts_.config.remote_system) {
      if (Status asked = request_remote_prefix(parts_.files, *parts_.directory); !asked) return failed(asked.error());
    }
    if (Status dropped = drop_unused_resume_point(*found); !dropped) return failed(dropped.error());
    parts_.offsets.note_found_end(found->next_offset);
    if (Status trimmed = remove_padding(); !trimmed) return failed(trimmed.error());
    Loaded repaired = found->recover_from ? recover(*found) : rebuild_indexes(*found);
    if (!repaired) return repaired;
    if (Loaded marked = mark_gaps(plan_.gaps); !marked) return marked;
    if (Status saved = renew_tier_marker(); !saved) return failed(saved.error());
    if (Loaded settled = settle(); !settled) return settled;
    if (Status ended = end_replays(); !ended) return failed(ended.error());
    if (Status consumed = has_marker() ? consume_marker() : Status(); !consumed) return failed(consumed.error());
    if (Status removed = remove_request(); !removed) return failed(removed.error());
    // The replay of the metadata log can still refuse it, so that report is removed later (metadata_log.cc).
    const bool ends_report = acceptance_.report && !evidence_.is_metadata_log;
    if (Status removed = ends_report ? remove_loss_report(parts_.files, *parts_.directory) : Status(); !removed) {
      return failed(removed.error());
    }
    if (Status saved = renew_resume_point(*found); !saved) return failed(saved.error());
    if (Status noted = note_findings(*found); !noted) return failed(noted.error());
    delete_leftovers();
    for (auto& segment : parts_.segments) parts_.storage.descriptors->close(*segment);
    return {};
  }

 private:
  bool after_truncation() const { return options_.claims.after_truncation; }
  const PartitionFiles& files() const { return evidence_.files; }
  bool has_marker() const { return acceptance_.has_marker; }

  // Finishes what earlier work has left, so that the log has a segment. The evidence is constant once this returns.
  Loaded prepare_files() {
    if (Status read = after_truncation() ? Status() : read_acceptance(); !read) return failed(read.error());
    if (Loaded known = has_accepted_loss() ? await_remote_prefix() : Loaded(); !known) return known;
    if (Loaded replayed = finish_replay(); !replayed) return replayed;
    if (Status restored = restore_tail(); !restored) return failed(restored.error());
    if (Loaded joined = has_reply_ ? join_remote() : Loaded(); !joined) return joined;
    if (Loaded read = read_files(); !read) return read;
    // A tiered log syncs its directory before a deletion, so it cannot lose the name of its newest segment.
    const bool lost_newest = files().segments.empty() && !files().deleted.empty() && !files().has_tier_marker;
    if (Loaded back = lost_newest ? bring_back_last() : Loaded(); !back) return back;
    if (Loaded known = expected_.needs_store && !has_reply_ ? await_remote_prefix() : Loaded(); !known) return known;
    return files().segments.empty() ? create_first_segment() : Loaded();
  }

  Status read_acceptance() {
    const Result<LossAcceptance> found = read_loss_acceptance(parts_.files, *parts_.directory);
    if (!found) return std::unexpected(found.error());
    acceptance_ = *found;
    if (!found->has_void_marker) return {};
    // The object store may have what the log lacks, and taking that loses nothing.
    Status asked = parts_.config.remote_topic ? request_remote_prefix(parts_.files, *parts_.directory, true) : Status();
    return asked ? discard_loss_marker(parts_.files, *parts_.directory, "no loss has been reported") : asked;
  }

  // Reads the evidence, and opens the segments.
  Loaded read_files() {
    Result<PartitionFiles> listed = collect_partition_files(parts_.files, *parts_.directory);
    if (!listed) return failed(listed.error());
    if (listed->damaged_swap) return refused_swap(*listed->damaged_swap);
    LogClaims claims = options_.claims;
    claims.clean = claims.clean && journal_end_ == 0;
    claims.durable_offset = std::max(claims.durable_offset, journal_end_);
    const bool inherited = parts_.home != nullptr && parts_.home->inherited;
    std::string path;
    Evidence known{claims, parts_.config, inherited, has_marker(), std::move(*listed)};
    Result<Evidence> read = read_evidence(parts_.files, *parts_.directory, std::move(known), path);
    if (!read) parts_.state.note_load_error(read.error());
    if (!read) return std::unexpected(sentence(path, read.error()));
    evidence_ = std::move(*read);
    expected_ = expect(evidence_);
    parts_.epochs.load(evidence_.epochs.value_or(std::vector<LeaderEpochEntry>()));
    listed_epoch_ = parts_.epochs.history().latest();
    parts_.producers.note_found_snapshots(files().snapshots);
    return open_listed_segments();
  }

  Result<Inspection> inspect(std::optional<int64_t> check_from) {
    return inspect_log(parts_, expected_, check_from, acceptance_.standing_report());
  }

  std::unexpected<std::string> failed(SysError error) const {
    if (error.code == EBADMSG) return refused(*parts_.directory + ": a segment holds bytes that are not valid batches");
    return failed_call(error);
  }

  std::unexpected<std::string> failed_call(SysError error) const {
    parts_.state.note_load_error(error);
    if (error.code == ENODATA) return std::unexpected(*parts_.directory + ": its newest batches cannot be read (EIO)");
    return std::unexpected(sentence(*parts_.directory, error));
  }

  std::string describe(const LogHole& hole) const {
    using enum LogHole::Kind;
    const std::string path = parts_.segments[hole.segment].path(kLogSuffix);
    if (hole.kind == kForeignFormat) {
      return fmt::format(
          "{}: the batch at position {} (from offset {}) is intact, but Pelton cannot read {}. The broker that wrote "
          "it can copy the records to a new topic in message format v2",
          path, hole.position, hole.first_offset, hole.format);
    }
    if (hole.may_be_torn && hole.first_offset >= expected_.durable_end) {
      return fmt::format("{} is damaged at offset {}", *parts_.directory, hole.first_offset);
    }
    return fmt::format("{}, although everything before offset {} was on stable storage",
                       hole.kind == kBytes
                           ? fmt::format("{}: bytes {} to {} (from offset {}) are not valid batches", path,
                                         hole.position, parts_.segments[hole.segment].size(), hole.first_offset)
                           : fmt::format("{}: the log ends at offset {}", *parts_.directory, hole.first_offset),
                       expected_.durable_end);
  }

  Loaded refuse_plan() {
    if (plan_.stop->kind != LogHole::Kind::kStartSnapshot) return refused(describe(*plan_.stop), plan_.loss);
    // This refusal offers no loss of records, so its report lets the marker accept none.
    if (const auto offer = report_loss(parts_.files, *parts_.directory, {}); !offer) return failed(offer.error());
    parts_.state.note_load_error({EBADMSG});
    return std::unexpected(fmt::format(
        "{} is damaged, and the earlier segments are only in the object store. Put a copy in place, or create the "
        "empty file {} to take the store's. Without it, transactions that were open at offset {} may appear "
        "committed",
        parts_.segments[0].path(kSnapshotSuffix), parts_.path(kAcceptLossMarker), oldest_base()));
  }

  std::unexpected<std::string> refused(const std::string& reason, const Loss& loss = {}) const {
    // The load that follows a failed truncation reports the loss.
    const Refusal refusal{reason, loss, files().finished_swap, parts_.config.remote_storage};
    const Result<std::string> text =
        after_truncation() ? reason : refuse_log(parts_.files, *parts_.directory, acceptance_, refusal);
    if (!text) return failed_call(text.error());
    parts_.state.note_load_error({EBADMSG});
    return std::unexpected(*text);
  }

  std::unexpected<std::string> refused_swap(const std::string& damage) const {
    parts_.state.note_load_error({EBADMSG});
    return std::unexpected(fmt::format(
        "cannot finish an interrupted compaction, because {}. No segment was modified. Put an intact copy of that file "
        "in place, or move all *{} files out of the directory to continue with the segments that remain. Records of "
        "segments that the compaction had already deleted are then missing",
        damage, kSwapSuffix));
  }

  std::unique_ptr<Segment> make_segment(int64_t base_offset) {
    auto segment = std::make_unique<Segment>(*parts_.storage.descriptors, *parts_.storage.index_blocks,
                                             parts_.directory, base_offset);
    segment->set_index_interval(parts_.config.index_interval_bytes);
    return segment;
  }

  bool has_accepted_loss() const {
    return parts_.config.remote_storage && !after_truncation() &&
           (has_marker() || parts_.files.exists(parts_.path(kPrefixRequest)) ||
            (parts_.config.replicated && parts_.files.exists(parts_.path(kAdoptMarker))));
  }

  Loaded await_remote_prefix() {
    const Status asked = request_remote_prefix(parts_.files, *parts_.directory, has_marker());
    if (!asked) return failed(asked.error());
    const Result<bool> replied = read_prefix_reply(parts_.files, *parts_.directory, prefix_);
    if (!replied) return failed(replied.error());
    has_reply_ = *replied;
    if (has_reply_) return {};
    parts_.state.note_load_error({ECANCELED});
    return std::unexpected(
        "it waits for the list of its remote segments, so that it keeps their records. It comes online by itself once "
        "__remote_log_metadata and the object store can be read");
  }

  Loaded join_remote() {
    if (Status dropped = invalidate_resume_point(parts_.files, *parts_.directory); !dropped) {
      return failed(dropped.error());
    }
    const int64_t start = std::max<int64_t>(options_.claims.log_start_offset, 0);
    const Loss local{prefix_ ? prefix_->end_offset : start, std::max(options_.claims.durable_offset, journal_end_)};
    const bool replicated = parts_.config.replicated;
    const Status joined = join_remote_prefix(parts_.files, *parts_.directory, prefix_,
                                             {start, std::max(start, replicated ? 0 : local.end_offset), replicated,
                                              !joins_for_marker() || acceptance_.accepts(local)});
    if (joined) return {};
    if (joined.error().code != ECANCELED) return failed(joined.error());
    return refused_before_join(fmt::format("{}: the object store ends at offset {}, and no local batch continues there",
                                           *parts_.directory, local.first_offset),
                               local);
  }

  // The operator or a journal replay may have removed the marker since the request.
  bool joins_for_marker() const {
    return has_reply_ && (has_marker() || is_request_of_loss_marker(parts_.files, *parts_.directory));
  }

  // The marker's request goes too, so that the next load does not wait for the store.
  std::unexpected<std::string> refused_before_join(const std::string& reason, const Loss& loss) const {
    const Status removed = joins_for_marker() ? remove_prefix_request(parts_.files, *parts_.directory) : Status();
    return removed ? refused(reason, loss) : failed(removed.error());
  }

  // A repair that does not know the topic leaves a request in any log. It stays while the broker has tiering off.
  Status remove_request() {
    const bool done = has_reply_ || (files().has_prefix_request && !parts_.config.remote_topic);
    return done ? remove_prefix_request(parts_.files, *parts_.directory) : Status();
  }

  // If the batches do not fit the files any more, the log is refused unless it reaches their end by itself.
  Status restore_tail() {
    if (options_.tail == nullptr) return {};
    const RestoreOutcome outcome = restore_entries(parts_.files, *parts_.directory, {.in_memory = options_.tail});
    acceptance_.has_marker = has_marker() && parts_.files.exists(parts_.path(kAcceptLossMarker));
    return outcome.kind == RestoreOutcome::Kind::kFailed ? std::unexpected(outcome.error) : Status();
  }

  Loaded finish_replay() {
    if (parts_.home == nullptr || !parts_.home->unfinished_replay) return {};
    JournalReplay& replay = *parts_.home->unfinished_replay;
    auto end = replay.finish(parts_.files, *parts_.directory, parts_.topic_id, /*accept_loss=*/false);
    // Restored records can outdate the marker.
    acceptance_.has_marker = has_marker() && parts_.files.exists(parts_.path(kAcceptLossMarker));
    if (!end && end.error().end_offset > 0) {
      if (Loaded allowed = check_journal_loss(end.error()); !allowed) return allowed;
      end = replay.finish(parts_.files, *parts_.directory, parts_.topic_id, /*accept_loss=*/true);
    }
    if (!end) {
      parts_.state.note_load_error(end.error().cause);
      return std::unexpected(end.error().text);
    }
    journal_end_ = std::max(journal_end_, *end);
    return {};
  }

  // The journal's entries cannot be taken back once they are given up, so the whole loss is checked before that.
  Loaded check_journal_loss(const JournalReplay::Fault& fault) {
    if (acceptance_.accepts({0, INT64_MAX})) return {};
    if (Loaded read = read_files(); !read) return read;
    const int64_t remote_end = prefix_ ? prefix_->end_offset : 0;
    Loss loss{expected_.log_start, std::max(expected_.durable_end, fault.end_offset)};
    const std::optional<Loss> known = acceptance_.standing_report();
    if (known && known->covers({fault.first_offset, fault.end_offset})) {
      loss = *known;
    } else if (!parts_.segments.empty()) {
      if (is_too_long()) return failed({E2BIG});
      const Result<Inspection> found = inspect(has_marker() ? remote_end : expected_.recovery_point);
      if (!found) return failed(found.error());
      const LoadPlan plan = plan_load(expected_, found->holes, role_of(parts_.config), Loss{});
      loss = {std::min(found->next_offset, fault.first_offset),
              std::max({loss.end_offset, plan.loss.end_offset, found->next_offset})};
    }
    loss.first_offset = std::max(loss.first_offset, remote_end);
    journal_end_ = fault.end_offset;
    return acceptance_.accepts(loss) ? Loaded() : refused_before_join(fault.text, loss);
  }

  Loaded open_listed_segments() {
    parts_.segments.clear();
    for (const SegmentFiles& names : files().segments) {
      auto segment = make_segment(names.base_offset);
      Result<FileFd> fd = segment->file();
      if (!fd) return failed(fd.error());
      Result<uint64_t> size = parts_.files.size(*fd);
      if (!size) return failed(size.error());
      if (*size > std::numeric_limits<int32_t>::max()) return failed({EFBIG});
      segment->set_size(*size);
      segment->set_name_durable();  // LogDir::settle() sees to it
      if (evidence_.resume) segment->aborts_checksum = evidence_.resume->aborts_checksum(names.base_offset, *size);
      parts_.segments.push_back(std::move(segment));
    }
    return {};
  }

  Loaded create_first_segment() {
    const LogHole all{.kind = LogHole::Kind::kShortEnd, .first_offset = expected_.log_start};
    const LoadPlan plan = plan_load(expected_, {&all, 1}, role_of(parts_.config), acceptance_.accepted());
    const std::string reason =
        fmt::format("{}: there are no segment files, although offsets {} to {} were on stable storage",
                    *parts_.directory, expected_.log_start, expected_.durable_end - 1);
    if (plan.remedy == Remedy::kRefuse) return refused(reason, plan.loss);
    if (plan.stop) log_warn("{}; the log continues at offset {}", reason, plan.continued_at);
    const Loaded created = start_empty(plan.stop ? plan.continued_at : expected_.log_start);
    if (!created) return created;
    evidence_.files.segments.push_back({oldest_base()});
    expected_ = expect(evidence_);
    return {};
  }

  // Everything was deleted, and the name of the empty segment behind it is lost: the last one says where the log
  // ends.
  Loaded bring_back_last() {
    std::string name = parts_.path(segment_file_name(files().deleted.back(), kLogSuffix));
    if (Status renamed = parts_.files.rename(name + kDeletedSuffix, name); !renamed) return failed(renamed.error());
    return read_files();
  }

  std::string deleted_path(int64_t base) { return parts_.path(segment_file_name(base, kLogSuffix)) + kDeletedSuffix; }

  // When their names are on stable storage.
  void delete_leftovers() {
    std::vector<std::string> doomed;
    doomed.reserve(plan_.leftovers.size());
    for (int64_t base : plan_.leftovers) doomed.push_back(deleted_path(base));
    if (options_.leftovers != nullptr) {
      *options_.leftovers = std::move(doomed);
    } else {
      parts_.storage.deletions->delete_files(std::move(doomed), 0, parts_.sync.directory());
    }
  }

  Loaded start_empty(int64_t offset) {
    auto segment = make_segment(offset);
    // Indexes may be left from a segment of this name that was removed.
    if (Status removed = remove_indexes(parts_.files, segment->path("")); !removed) return failed(removed.error());
    if (Status created = segment->create(); !created) return failed(created.error());
    parts_.segments.push_back(std::move(segment));
    return {};
  }

  // A recovery of the oldest segment needs the transactions that began in the object store (start_snapshots.h).
  Status check_start_snapshot(Inspection& found) {
    if (!expected_.tier) return {};
    const auto text = read_file(parts_.files, parts_.segments[0].path(kSnapshotSuffix), kMaxSnapshotBytes);
    if (!text) return text.error().code == ENOENT ? Status() : std::unexpected(text.error());
    if (is_producer_snapshot(as_bytes(*text))) return {};
    found.holes.push_back({.kind = LogHole::Kind::kStartSnapshot, .first_offset = oldest_base()});
    return {};
  }

  Status renew_tier_marker() {
    if (expected_.log_start < options_.claims.log_start_offset && parts_.home != nullptr) {
      log_warn("{}: {} is missing, so a release without tiered storage may have raised the log start to {}. The log "
               "starts at offset {} again and keeps its remote segments; repeat any DeleteRecords request",
               *parts_.directory, kTierGuard, options_.claims.log_start_offset, expected_.log_start);
      parts_.home->lower_checkpoints(directory_name(), {INT64_MAX, expected_.log_start, INT64_MAX});
      if (Status lowered = parts_.home->sync_checkpoints(); !lowered) return lowered;
    }
    if (!expected_.tier_outdated) return {};
    TierMarker marker = *expected_.tier;
    marker.local_start_offset = oldest_base();
    return save_tier_marker(parts_.files, *parts_.directory, marker);
  }

  // Recovery may have rebuilt the epochs from the local batches alone.
  void restore_remote_epochs() {
    const LeaderEpochs all = expected_.tier->followed_by(parts_.epochs.history(), oldest_base());
    if (all.entries() != parts_.epochs.history().entries()) parts_.epochs.rewrite().load(all.entries());
  }

  std::string directory_name() const { return parts_.directory->substr(parts_.directory->rfind('/') + 1); }

  Status remove_padding() {
    for (const LogHole& zeros : plan_.padding) {
      Segment& segment = parts_.segments[zeros.segment];
      const uint64_t size = zeros.position;
      log_warn("{}: removing {} bytes of zero padding from position {}; no record is affected",
               segment.path(kLogSuffix), segment.size() - size, size);
      if (Status cut = segment.truncate(size); !cut) return cut;
    }
    return {};
  }

  Loaded rebuild_indexes(const Inspection& found) {
    for (size_t index : found.reindex) {
      Segment& segment = parts_.segments[index];
      Status rebuilt = scan_segment(parts_, segment, ScanFor::kIndexes);
      if (rebuilt) rebuilt = segment.finish();
      if (!rebuilt) return failed(rebuilt.error());
      // A log can roll at its recovery point, which then does not cover the indexes of the closed segment.
      const bool rolled_there = !expected_.clean && index + 1 < parts_.segments.size() &&
                                parts_.segments[index + 1].base_offset() == expected_.recovery_point;
      if (rolled_there) continue;
      log_warn("Rebuilt the indexes of {}, which were missing or damaged", segment.path(kLogSuffix));
    }
    return {};
  }

  Loaded recover(const Inspection& found) {
    size_t first = *found.recover_from;
    int64_t first_base = parts_.segments[first].base_offset();
    save_gap_epochs(plan_.gaps);
    // The state before the first batch that is scanned.
    const int64_t start = std::min(std::max(expected_.log_start, oldest_base()), first_base);
    if (found.resumes) {
      parts_.epochs.rewrite().load(resume_->epochs);
      parts_.offsets.reset(start, {resume_->offset, first_base, resume_->position});
      parts_.producers.restore(parts_, resume_->producer_snapshot);
    } else {
      if (Loaded epochs = find_old_epochs(first); !epochs) return epochs;
      parts_.epochs.rewrite().truncate_from_end(first_base);
      parts_.offsets.reset(start, {first_base, first_base, 0});
      // This reads batches that the inspection has not seen, so it comes before the other repairs.
      if (Status loaded = parts_.producers.load(parts_); !loaded) return failed(loaded.error());
    }
    if (Loaded rebuilt = rebuild_indexes(found); !rebuilt) return rebuilt;
    if (Status kept = keep_newer_files(first); !kept) return failed(kept.error());
    const std::string reason = plan_.stop ? describe(*plan_.stop) : "";
    if (Status cut = plan_.stop ? cut_log(*plan_.stop, found.next_offset) : Status(); !cut) return failed(cut.error());
    parts_.offsets.note_found_end(found.next_offset);
    if (Loaded done = plan_.remedy == Remedy::kCutAccepted ? skip_lost_offsets(reason) : Loaded(); !done) return done;
    if (Loaded marked = mark_skipped_damage(first); !marked) return marked;
    if (Status scanned = scan_from(first, found.resumes ? resume_ : nullptr); !scanned) return failed(scanned.error());
    note_aborts(first);
    return finish_from(first);
  }

  // Returns what a recovery from `recovery_point` has to read.
  uint64_t bytes_to_scan(int64_t recovery_point, const ResumePoint* point) const {
    LogPosition from{.segment_base = parts_.segments.holding(recovery_point).base_offset()};
    if (point != nullptr && point->segment_base >= from.segment_base) from = {0, point->segment_base, point->position};
    uint64_t bytes = 0;
    for (size_t i = parts_.segments.index_of(from.segment_base); i < parts_.segments.size(); ++i) {
      bytes += parts_.segments[i].size();
    }
    return bytes - std::min(bytes, from.position);
  }

  // A load that has used up a marker, a reply or the journal's entries is not repeated.
  bool is_too_long() const {
    if (expected_.clean || has_marker() || has_reply_ || journal_end_ > 0) return false;
    return bytes_to_scan(expected_.recovery_point, expected_.resume) > options_.max_scan_bytes;
  }

  // A recovery may change the segments that it reads from their beginning.
  Status drop_unused_resume_point(const Inspection& found) {
    const std::optional<ResumePoint>& point = evidence_.resume;
    const bool precedes_scan =
        point && (!found.recover_from || point->segment_base < parts_.segments[*found.recover_from].base_offset());
    if (found.resumes || precedes_scan) resume_ = &*point;
    return resume_ != nullptr || !files().has_resume_point ? Status()
                                                           : invalidate_resume_point(parts_.files, *parts_.directory);
  }

  // Without a new point, a second crash would repeat this recovery.
  Status renew_resume_point(const Inspection& found) {
    const int64_t unsynced = found.recover_from ? expected_.recovery_point : parts_.offsets.next();
    parts_.bytes_after_resume_point = bytes_to_scan(unsynced, resume_);
    if (parts_.bytes_after_resume_point < parts_.config.resume_point_bytes || skipped_damage_) return {};
    return save_resume_point(parts_, unsynced);
  }

  // The scan that follows builds the producer state without the damaged batches.
  Loaded mark_skipped_damage(size_t first) {
    for (size_t i = first; i < parts_.segments.size(); ++i) {
      const Segment& segment = parts_.segments[i];
      if (segment.damage.empty()) continue;
      skipped_damage_ = true;
      if (std::ranges::binary_search(files().replays, segment.base_offset())) continue;
      Status marked = write_file_atomically(parts_.files, segment.path(kReplaySuffix), "");
      if (!marked) return failed(marked.error());
    }
    // Appends must not depend on a damaged file.
    return parts_.active().damage.empty() ? Loaded() : start_empty(parts_.offsets.next());
  }

  // The markers stay until the rebuilt files are durable.
  Status end_replays() {
    if (files().replays.empty()) return {};
    for (const SyncPath& path : parts_.storage.files->unsynced().take(*parts_.directory)) {
      if (Status synced = sync_once(parts_.files, path); !synced) return synced;
    }
    for (const int64_t base : files().replays) {
      const Segment& segment = parts_.segments.holding(base);
      if (segment.base_offset() == base && !segment.damage.empty()) continue;
      Status removed = parts_.files.unlink(parts_.path(segment_file_name(base, kReplaySuffix)));
      if (!removed) return removed;
    }
    return {};
  }

  // Recovery is about to replace the snapshots and transaction indexes from this segment on.
  Status keep_newer_files(size_t first) {
    for (int64_t offset : parts_.producers.snapshots()) {
      if (offset <= parts_.segments[first].base_offset()) continue;
      std::string path = parts_.path(segment_file_name(offset, kSnapshotSuffix));
      if (Status kept = keep_if_newer(parts_.files, path, kSnapshotVersion); !kept) return kept;
    }
    for (size_t i = first; i < parts_.segments.size(); ++i) {
      std::string path = parts_.segments[i].path(kTransactionIndexSuffix);
      if (Status kept = keep_if_newer(parts_.files, path, TransactionIndex::kVersion); !kept) return kept;
    }
    return {};
  }

  // Later segments go first, so that a load that fails in between leaves the damage to be found again.
  Status cut_log(const LogHole& at, int64_t next_offset) {
    Segment& segment = parts_.segments[at.segment];
    std::string path = segment.path(kLogSuffix);
    while (parts_.segments.size() > at.segment + 1) {
      Segment& later = parts_.active();
      std::string name = later.path(kLogSuffix);
      log_warn("{} segment {} ({} bytes from offset {}), because the log is cut at offset {} in {}",
               plan_.keeps_bytes ? "Setting aside" : "Deleting", name, later.size(), later.base_offset(), next_offset,
               path);
      Status removed = plan_.keeps_bytes ? keep_segment(parts_.files, name) : parts_.files.unlink(name);
      if (removed) removed = remove_indexes(parts_.files, later.path(""));
      if (!removed) return removed;
      parts_.segments.pop_back();
    }
    if (at.position >= segment.size()) return {};
    if (Status kept = plan_.keeps_bytes ? keep_tail(parts_.files, segment, at.position) : Status(); !kept) return kept;
    log_warn("Truncating {} at position {}: {} bytes from offset {} on are not valid batches. {}", path, at.position,
             segment.size() - at.position, next_offset,
             plan_.keeps_bytes ? fmt::format("They are kept in a file named *{}", kCutSuffix)
                                : fmt::format("They lie above the recovery point {}", expected_.durable_end));
    return segment.truncate(at.position);
  }

  Loaded skip_lost_offsets(const std::string& reason) {
    log_warn("Accepting a loss of records: {}. The log keeps the records before offset {} and continues at offset {}",
             reason, parts_.offsets.next(), plan_.continued_at);
    if (plan_.continued_at <= parts_.offsets.next()) return {};
    Result<FileFd> fd = parts_.active().file();
    if (Status synced = fd ? parts_.files.sync(*fd) : std::unexpected(fd.error()); !synced) {
      return failed(synced.error());
    }
    parts_.offsets.note_found_end(plan_.continued_at);
    left_gap_ = true;
    return start_empty(parts_.offsets.next());
  }

  // The marker counts for one load. After a gap it becomes the note that explains the gap to later loads.
  Status consume_marker() {
    std::string marker = parts_.path(kAcceptLossMarker);
    Status done = parts_.files.sync_directory(*parts_.directory);
    if (const int64_t end = parts_.offsets.next(); done && end < expected_.durable_end && parts_.home != nullptr) {
      parts_.home->lower_checkpoints(directory_name(), {end, parts_.offsets.start(), end});
      done = parts_.home->sync_checkpoints();
    }
    if (!done) return done;
    done = left_gap_ ? parts_.files.rename(marker, parts_.active().path(kAcceptedGapSuffix))
                     : parts_.files.unlink(marker);
    if (!done) return done;
    log_info("Removed {} after checking every batch of the partition", marker);
    return parts_.files.sync_directory(*parts_.directory);
  }

  // Without a durable mark behind it, the next load would take a gap for a torn tail and cut the log there. A full disk
  // may have no room for that mark, so the names of these files suffice. Their text is the first offset of the gap.
  // A file goes only once those that replace it exist.
  Status update_known_gaps() {
    const auto path_of = [&](int64_t base) { return parts_.path(segment_file_name(base, kKnownGapSuffix)); };
    for (const int64_t end : plan_.void_acceptances) {
      const std::string path = parts_.path(segment_file_name(end, kAcceptedGapSuffix));
      if (parts_.files.unlink(path)) log_warn("Removed {}, because no reported gap matches it", path);
    }
    for (const OffsetRange& gap : plan_.known_gaps) {
      const auto noted = evidence_.reported_gap_starts.find(gap.end);
      if (noted != evidence_.reported_gap_starts.end() && noted->second <= gap.begin) continue;
      if (write_file_atomically(parts_.files, path_of(gap.end), std::to_string(gap.begin))) continue;
      if (Status wrote = write_file_atomically(parts_.files, path_of(gap.end), ""); !wrote) return wrote;
    }
    for (const int64_t base : files().known_gaps) {
      if (std::ranges::binary_search(plan_.known_gaps, base, {}, &OffsetRange::end)) continue;
      (void)parts_.files.unlink(path_of(base));
    }
    return {};
  }

  // An empty segment takes the place of missing oldest ones. The log start would otherwise rise, and followers would
  // then delete their copies of those records.
  Loaded mark_gaps(const std::vector<OffsetRange>& gaps) {
    if (after_truncation()) return {};  // Such a load does not look for gaps.
    const Status recorded = update_known_gaps();
    if (gaps.empty()) return {};
    // A gap marker has to stay alone in its segment.
    if (gaps.back().end > parts_.active().base_offset()) {
      if (Status finished = parts_.active().finish(); !finished) return failed(finished.error());
      if (Loaded created = start_empty(gaps.back().end); !created) return created;
    }
    if (gaps.front().begin < oldest_base()) {
      // Only the empty segment makes this gap look like a torn tail. The other gaps are no worse off than before.
      if (!recorded) return failed(recorded.error());
      if (Loaded created = start_empty(gaps.front().begin); !created) return created;
      parts_.active().set_name_durable();  // Without the file, the next load finds the same gap.
      parts_.segments.move_last_to_front();
    }
    const std::string remedy =
        parts_.config.replicated
            ? fmt::format("They are copied from another replica if it has them, and consumers wait while one may have "
                          "them. Otherwise put the files back and restart the broker, or accept the loss with "
                          "'pelton-cli partition accept-loss {}'",
                          partition_argument(*parts_.directory))
            : fmt::format("Consumers skip them{}{}. Put the files back, also over empty ones, and restart the broker, "
                          "or stop it and accept the loss with 'pelton-cli log repair {} --execute'",
                          parts_.config.remote_storage ? " unless the object store has them" : "",
                          parts_.config.compact_policy ? ", and the log is not compacted" : "", *parts_.directory);
    const OffsetRange& gap = gaps.front();
    const Result<std::string> snapshot =
        read_file(parts_.files, parts_.path(segment_file_name(gap.begin, kSnapshotSuffix)), kMaxSnapshotBytes);
    const bool follows_records = gap.begin > parts_.offsets.start();
    log_error("{}: segments with offsets {} to {} are missing{}. {}, or by creating the empty file {} before a "
              "restart{}{}",
              *parts_.directory, gap.begin, gap.end - 1,
              gaps.size() > 1 ? fmt::format(", in the first of {} gaps", gaps.size()) : "", remedy,
              parts_.path(segment_file_name(gap.end, kAcceptedGapSuffix)),
              follows_records ? ". " + describe_open_transactions(gap.begin, as_bytes(snapshot.value_or(""))) : "",
              gaps.size() > 1 ? ". The transactions that were open at the later gaps are unknown, so aborted records "
                                "before those may appear committed"
                              : "");
    return {};
  }

  // An adoption counts for one load, because the copy may be outdated at a later one.
  Status note_findings(const Inspection& found) {
    if (options_.findings == nullptr) return {};
    // The checkpoint entry that explains these gaps does not outlast a crash. The next load repeats a failed write.
    for (const int64_t base : plan_.compacted_gaps) {
      (void)write_file_atomically(parts_.files, parts_.path(segment_file_name(base, kAcceptedGapSuffix)), "");
    }
    LoadFindings& findings = *options_.findings;
    findings.gaps = plan_.gaps;
    if (!parts_.config.replicated) return {};
    const bool adopts = parts_.files.exists(parts_.path(kAdoptMarker));
    if (Status removed = adopts ? parts_.files.unlink(parts_.path(kAdoptMarker)) : Status(); !removed) {
      return removed;
    }
    findings.gap_markers = found.gap_markers;
    findings.skipped_damage = skipped_damage_ && parts_.producers.state().map().has_transactional_producer();
    findings.damage.clear();
    for (const auto& segment : parts_.segments) {
      for (const DamagedSpan& span : segment->damage) {
        if (span.end_offset <= std::max(span.first_offset, parts_.local_start())) continue;
        findings.damage.push_back({span.first_offset, span.end_offset});
      }
    }
    if (wrong_epoch_ && (findings.damage.empty() || findings.damage.back().end <= wrong_epoch_->begin)) {
      findings.damage.push_back(*wrong_epoch_);
    }
    findings.unconfirmed_epoch_end = unconfirmed_epoch_end_;
    if (!findings.damage.empty()) {
      log_error("{} is damaged at offset {}. It is repaired from another replica if one has these records",
                *parts_.directory, findings.damage.front().begin);
    }
    findings.adopted = findings.adopted || adopts || has_marker();
    // A recovery or a journal replay may have written to the segment.
    if (parts_.config.compact_policy && expected_.clean) {
      findings.modified_ms = parts_.active().modified_ms().value_or(0);
    }
    return {};
  }

  // The transaction indexes that were made again are in the page cache only.
  void note_aborts(size_t first) {
    for (size_t i = first; i + 1 < parts_.segments.size() && !parts_.sync.has_unsynced_roll(); ++i) {
      bool aborts = parts_.segments[i].transaction_index().file().entries() > 0;
      if (aborts) parts_.sync.hold_recovery_point(parts_.segments[i].base_offset());
    }
  }

  int64_t oldest_base() const { return parts_.segments[0].base_offset(); }

  bool knows_epoch_of(const proto::BatchView& batch) const {
    return batch.partition_leader_epoch() == parts_.epochs.history().epoch_of(batch.base_offset());
  }

  // Returns whether the loaded epochs are complete up to the segment at `first`.
  Result<bool> epochs_reach(size_t first) {
    Result<FileFd> fd = parts_.segments[first].file();
    if (!fd) return std::unexpected(fd.error());
    IntactHeaders front(parts_.files, *fd, parts_.segments[first].size(), parts_.segments[first].damage);
    if (front.next() == ReadStep::kBatch) return knows_epoch_of(front->header());
    // The segment is empty or torn, so the last batch before it decides.
    while (first > 0 && parts_.segments[first - 1].size() == 0) --first;
    return first == 0 ? false : knows_last_epoch_of(parts_.segments[first - 1]);
  }

  Result<bool> knows_last_epoch_of(Segment& segment) {
    if (!segment.damage.empty()) return false;
    Result<OffsetIndexEntry> indexed = segment.offset_index().last(segment.path(kOffsetIndexSuffix));
    // Damaged indexes have not been rebuilt yet.
    bool usable = indexed && indexed->position < segment.size() && segment.verify(*indexed).value_or(false);
    Result<FileFd> fd = segment.file();
    if (!fd) return std::unexpected(fd.error());
    HeaderReader headers(parts_.files, *fd, usable ? indexed->position : 0, segment.size());
    bool known = true;
    ReadStep step = headers.next();
    for (; step == ReadStep::kBatch; step = headers.next()) known = knows_epoch_of(headers.header());
    if (step == ReadStep::kFailed) return std::unexpected(headers.error());
    return known;
  }

  // A damaged header in a segment that the inspection has not read would corrupt the rebuilt epochs.
  Status survey_if_suspect(size_t index, uint64_t from) {
    Segment& segment = parts_.segments[index];
    const int64_t end = parts_.segments[index + 1].base_offset();
    const LeaderEpochs& listed = parts_.epochs.history();
    if (headers_look_intact(parts_.files, segment, segment.size(), end, listed, from).value_or(false)) return {};
    DamageSurvey survey = survey_of(parts_, expected_, index, /*epochs_may_lag=*/true);
    const Status surveyed = survey.step(parts_.files);
    segment.damage = std::move(survey.spans);
    return surveyed;
  }

  // Only the file has the epochs of missing segments, and a repair accepts no batch with another epoch.
  void save_gap_epochs(const std::vector<OffsetRange>& gaps) {
    const LeaderEpochs& listed = parts_.epochs.history();
    for (const OffsetRange& gap : gaps) {
      gap_epochs_.push_back({listed.epoch_of(gap.begin), gap.begin});
      for (const LeaderEpochEntry& entry : listed.entries()) {
        if (entry.start_offset > gap.begin && entry.start_offset < gap.end) gap_epochs_.push_back(entry);
      }
    }
  }

  void restore_gap_epochs_before(const Segment& segment) {
    auto next = gap_epochs_.begin();
    for (; next != gap_epochs_.end() && next->start_offset < segment.base_offset(); ++next) {
      LeaderEpochs& epochs = parts_.epochs.rewrite();
      if (next->epoch > epochs.latest()) epochs.assign(next->epoch, next->start_offset);
    }
    gap_epochs_.erase(gap_epochs_.begin(), next);
  }

  // Epochs that began before the scan starts come from the file. It may be older than the log (it is
  // written without waiting for the disk): then they are looked up in the headers, from the resume point on.
  Loaded find_old_epochs(size_t first) {
    // A scan of the whole log needs no entry. A wrong one below the first segment would hide all lower epochs.
    Result<bool> known = first == 0 || !evidence_.epochs ? false : epochs_reach(first);
    if (!known && !(parts_.config.replicated && known.error().code == EIO)) return failed(known.error());
    if (known.value_or(false)) return {};
    const ResumePoint none;
    const ResumePoint& point = resume_ != nullptr && !expected_.clean ? *resume_ : none;
    const size_t begin = parts_.segments.index_of(point.segment_base);
    for (size_t i = begin; i < first && parts_.config.replicated; ++i) {
      const Status surveyed = survey_if_suspect(i, i == begin ? point.position : 0);
      if (!surveyed) return failed(surveyed.error());
    }
    parts_.epochs.load(point.epochs);
    // The survey has read the whole segment, and may have found damage before the point.
    const bool resumes = parts_.segments[begin].damage.empty();
    if (!resumes) parts_.epochs.rewrite().truncate_from_end(point.segment_base);
    for (size_t i = begin; i < first; ++i) {
      restore_gap_epochs_before(parts_.segments[i]);
      Status found = take_epochs_from_headers(parts_, parts_.segments[i], i == begin && resumes ? point.position : 0);
      if (!found) return failed(found.error());
    }
    return {};
  }

  // A rise of the log start shortens the epoch file and the next resume point at once. A power loss can keep these and
  // undo the rise. Followers would then get the first batches with the epoch 0, and no upload could include them.
  Status restore_first_epochs() {
    const LeaderEpochs listed = parts_.epochs.history();
    const LeaderEpochEntry known =
        listed.entries().empty() ? LeaderEpochEntry{INT32_MAX, parts_.offsets.next()} : listed.entries().front();
    if (!has_batch_before(parts_, known)) return {};
    const size_t first = parts_.segments.index_of(parts_.local_start());
    const size_t last = parts_.segments.index_of(known.start_offset - 1);
    Status read;
    for (size_t i = first; read && i <= last && i + 1 < parts_.segments.size() && parts_.config.replicated; ++i) {
      if (parts_.segments[i].damage.empty()) read = survey_if_suspect(i, 0);
    }
    LeaderEpochs& epochs = parts_.epochs.rewrite();
    epochs.load({});
    for (size_t i = first; read && i <= last; ++i) read = take_epochs_from_headers(parts_, parts_.segments[i]);
    epochs.truncate_from_end(read ? known.start_offset : 0);
    std::vector<LeaderEpochEntry> all = epochs.entries();
    std::erase_if(all, [&](const LeaderEpochEntry& entry) { return entry.epoch > known.epoch; });
    all.insert(all.end(), listed.entries().begin(), listed.entries().end());
    epochs.load(all);
    // A bad sector in these batches does not keep the log offline.
    return !read && read.error().code == EIO ? Status() : read;
  }

  Status scan_from(size_t first, const ResumePoint* point) {
    for (size_t i = first; i < parts_.segments.size(); ++i) {
      Segment& segment = parts_.segments[i];
      if (i > first) {
        parts_.producers.state().set_end_offset(segment.base_offset());
        if (Status wrote = parts_.producers.write_snapshot(parts_, segment.base_offset()); !wrote) return wrote;
      }
      restore_gap_epochs_before(segment);
      Status scanned = scan_segment(parts_, segment, ScanFor::kEverything, std::exchange(point, nullptr));
      if (!scanned) return scanned;
    }
    return {};
  }

  Loaded finish_from(size_t first) {
    for (size_t i = first; i < parts_.segments.size(); ++i) {
      Segment& segment = parts_.segments[i];
      if (i + 1 < parts_.segments.size()) {
        if (Status finished = segment.finish(); !finished) return failed(finished.error());
      }
      // The last process may have died, or lacked the space, before it could record a failed sync.
      const LogClaims& claims = options_.claims;
      const bool follows_crash = !claims.clean && !claims.was_served && !claims.after_truncation;
      if (!claims.sync_failed && !(follows_crash && parts_.config.synced())) continue;
      Status wrote = write_again(parts_.files, segment, expected_.durable_end, claims.sync_failed);
      if (wrote && claims.sync_failed && i + 1 == parts_.segments.size()) wrote = set_size_again(segment);
      if (!wrote) return failed(wrote.error());
    }
    return {};
  }

  // The rest of the state follows from the segments and the log's end.
  // No later batch can reveal a raised epoch in the last one. If it is above the partition's, every leader would reject
  // this replica, and an unclean election would take it for the most complete one.
  void check_last_epoch() {
    const int32_t epoch = parts_.epochs.history().latest();
    if (epoch <= std::min(listed_epoch_, options_.max_leader_epoch)) return;
    const std::optional<OffsetRange> last = last_batch_of_own_epoch(parts_);
    if (!last) return;
    const int32_t before = parts_.epochs.history().epoch_of(last->begin - 1);
    if (epoch <= options_.max_leader_epoch) {
      unconfirmed_epoch_end_ = last->end;
    } else if (before <= options_.max_leader_epoch) {  // An adopted log can have higher epochs than its partition.
      parts_.epochs.truncate_from_end(last->begin);
      parts_.epochs.rewrite().assign(likely_epoch(epoch, std::max(before, 0), options_.max_leader_epoch), last->begin);
      wrong_epoch_ = last;
    }
  }

  Loaded settle() {
    const int64_t start = plan_.log_start;
    if (start > parts_.offsets.next()) {
      // Everything that is left was deleted by raising the log start. The snapshots go first: a start that finds no
      // segments would believe them.
      // A wrong number in the checkpoint looks the same, so the records are kept.
      log_warn("{}: the log ends at offset {}, but {} gives {} as its start. It continues empty, and its records are "
               "kept in files named *{}; delete those if the start is right",
               *parts_.directory, parts_.offsets.next(), kLogStartOffsetCheckpoint, start, kCutSuffix);
      parts_.producers.discard(parts_);
      for (auto& segment : parts_.segments) {
        std::string name = segment->path(kLogSuffix);
        Status removed = segment->size() > 0 ? keep_segment(parts_.files, name) : parts_.files.unlink(name);
        if (!removed) return failed(removed.error());
        (void)remove_indexes(parts_.files, segment->path(""));
      }
      parts_.segments.clear();
      // The epochs of the offsets up to the start are unknown, and a wrong one would look like a diverged log.
      parts_.epochs.rewrite().load({});
      if (Loaded empty = start_empty(start); !empty) return empty;
      parts_.offsets.note_found_end(start);
    }
    parts_.offsets.reset(start, {parts_.offsets.next(), parts_.active().base_offset(), parts_.active().size()});
    parts_.sync.reset_end(parts_.offsets.written_end());
    if (Status done = parts_.config.replicated ? correct_leader_epochs(parts_) : Status(); !done) {
      return failed(done.error());
    }
    if (Status done = restore_first_epochs(); !done) return failed(done.error());
    if (start < oldest_base()) restore_remote_epochs();
    parts_.epochs.truncate_from_end(parts_.offsets.next());
    if (parts_.config.replicated) check_last_epoch();
    parts_.epochs.truncate_from_start(start);
    if (!parts_.producers.loaded()) {
      if (Status loaded = parts_.producers.load(parts_); !loaded) return failed(loaded.error());
    }
    // The file has a version that Pelton does not know.
    if (!evidence_.epochs && parse_number<int32_t>(evidence_.epochs_version).value_or(0) > 0) {
      if (Status kept = keep_newer(parts_.files, parts_.path(kLeaderEpochCheckpoint)); !kept) {
        return failed(kept.error());
      }
    }
    if (Status flushed = parts_.epochs.flush(parts_.files, *parts_.directory); !flushed) return failed(flushed.error());
    parts_.draw_roll_jitter();
    parts_.producers.limit_idle_offset(parts_.offsets.next());
    parts_.producers.drop_stray_snapshots(parts_);
    return {};
  }

  Log::Parts& parts_;
  const LoadOptions& options_;
  LossAcceptance acceptance_;
  int64_t journal_end_ = 0;  // The journal has had records up to this offset, which its first replay has postponed.
  std::optional<RemotePrefix> prefix_;
  bool has_reply_ = false;  // The broker has reported `prefix_`, which may be empty.
  Evidence evidence_;
  Expected expected_;
  LoadPlan plan_;
  const ResumePoint* resume_ = nullptr;  // This point stays valid after the load.
  std::vector<LeaderEpochEntry> gap_epochs_;
  bool left_gap_ = false;
  bool skipped_damage_ = false;
  int32_t listed_epoch_ = -1;  // This is the last epoch in leader-epoch-checkpoint.
  int64_t unconfirmed_epoch_end_ = -1;
  std::optional<OffsetRange> wrong_epoch_;
};

}  // namespace

Loaded load_log_parts(Log::Parts& parts, const LoadOptions& options) {
  return Loader(parts, options).run();
}

}  // namespace pelton::storage
