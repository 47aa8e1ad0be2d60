#include "storage/log/files/remote_join.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <string_view>
#include <utility>
#include <vector>

#include "reactor/base/log.h"
#include "storage/file/batch_reader.h"
#include "storage/file/open_file.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"
#include "storage/format/placeholders.h"
#include "storage/format/tier_marker.h"
#include "storage/log/core/log.h"
#include "storage/log/files/partition_files.h"
#include "storage/producer/producer_snapshot.h"
#include "storage/segment/kept_files.h"

namespace pelton::storage {
namespace {

// Any other reply has the log start, the end offset, the leader epochs and the producer snapshot, separated by NUL.
constexpr std::string_view kNoPrefixReply = "none\n";

Result<std::vector<int64_t>> list_segment_bases(FileSystem& files, const std::string& directory) {
  const auto entries = files.list(directory);
  if (!entries) return std::unexpected(entries.error());
  std::vector<int64_t> bases;
  for (const DirectoryEntry& entry : *entries) {
    const auto base = parse_number<int64_t>(std::string_view(entry.name).substr(0, entry.name.find('.')));
    if (base && entry.name == segment_file_name(*base, kLogSuffix)) bases.push_back(*base);
  }
  std::ranges::sort(bases);
  return bases;
}

bool has_batches(FileSystem& files, const std::string& directory, const std::vector<int64_t>& bases) {
  if (bases.size() != 1) return !bases.empty();
  const auto file = OpenFile::open(files, directory + "/" + segment_file_name(bases[0], kLogSuffix), OpenMode::kRead);
  return !file || files.size(file->fd()).value_or(1) > 0;
}

class RemoteJoin {
 public:
  RemoteJoin(FileSystem& files, const std::string& directory, const RemotePrefix& prefix, const JoinLimits& limits)
      : files_(files), directory_(directory), prefix_(prefix), limits_(limits), end_(prefix.end_offset) {
    history_.load(prefix.epochs);
    history_.truncate_from_end(end_);
  }

  Status run(const std::vector<int64_t>& bases, bool may_skip_oldest) {
    const auto later = std::ranges::lower_bound(bases, end_);
    const std::vector<int64_t> copied(bases.begin(), later);
    if (copied.empty() && !may_skip_oldest && *later > end_) return save_marker(end_);
    if (!copied.empty()) {
      next_ = copied.front();
      intact_ = !files_.exists(path(next_, kSnapshotSuffix)) || has_snapshot(next_);
    }
    for (const int64_t base : copied) {
      if (const Status scanned = scan(base); !scanned) return scanned;
    }
    if (diverged_) return {};
    // The replay marker shows that an earlier attempt may have set the damaged segment aside already.
    if (intact_ && next_ >= end_ && !files_.exists(path(end_, kReplaySuffix))) return save_marker(copied.front());
    const bool continues = (later != bases.end() && *later == end_) || (tail_ && next_ == end_);
    if (!continues && !limits_.may_lose_records) return sys_error(ECANCELED);

    Status done = prepare_recovery();
    if (done && later == bases.end()) done = write_first_segment(std::max({end_, next_, limits_.min_end_offset}));
    if (done && later != bases.end() && *later > end_) done = write_first_segment(*later);
    if (done) done = files_.sync_directory(directory_);
    for (const int64_t base : copied) {
      if (done) done = keep_segment(files_, path(base, kLogSuffix));
      if (done) done = remove_indexes(files_, path(base, ""));
    }
    if (!done) return done;
    log_warn("{}: the records before offset {} are served from the object store{}", directory_, end_,
             copied.empty() ? "" : ". Their local segments are kept in files named *.cut, which you can delete");
    return save_marker(end_);
  }

 private:
  [[nodiscard]] std::string path(int64_t base, const char* suffix) const {
    return directory_ + "/" + segment_file_name(base, suffix);
  }

  [[nodiscard]] bool has_snapshot(int64_t offset) const {
    const Result<std::string> bytes = read_file(files_, path(offset, kSnapshotSuffix), kMaxSnapshotBytes);
    return bytes && is_producer_snapshot(as_bytes(*bytes));
  }

  // Follows the batches up to the end of the prefix.
  Status scan(int64_t base) {
    const auto file = OpenFile::open(files_, path(base, kLogSuffix), OpenMode::kRead);
    const Result<uint64_t> size = file ? files_.size(file->fd()) : std::unexpected(file.error());
    if (!size) return std::unexpected(size.error());
    if (std::exchange(next_, base) != base) intact_ = false;
    tail_.reset();
    BatchReader batches(files_, file->fd(), 0, *size);
    ReadStep step = batches.next();
    for (; step == ReadStep::kBatch; step = batches.next()) {
      const proto::BatchView batch(batches.batch());
      // No CRC covers the base offset, so it has to continue the previous batch or the prefix.
      if (next_ >= end_ || batch.base_offset() == end_) {
        intact_ = intact_ && next_ >= end_;
        next_ = std::max(next_, end_);
        tail_ = SegmentTail{path(base, kLogSuffix), batches.position()};
        return {};
      }
      const bool valid = batch.base_offset() == next_ && batch.crc() == batch.computed_crc();
      if (!valid || is_placeholder(batch)) {
        intact_ = false;
      } else if (const int32_t epoch = history_.epoch_of(next_); limits_.replicated && epoch >= 0) {
        diverged_ = epoch != batch.partition_leader_epoch();
      }
      if (valid) next_ = batch.next_offset();
    }
    if (step == ReadStep::kFailed && is_transient(batches.error())) return std::unexpected(batches.error());
    intact_ = intact_ && (step == ReadStep::kEnd || next_ > end_);
    return {};
  }

  // Later snapshots may count a transaction as ended although its abort marker is lost.
  Status prepare_recovery() {
    Status wrote;
    if (!has_snapshot(end_)) {
      wrote = write_file_atomically(files_, path(end_, kSnapshotSuffix), as_text(prefix_.producer_snapshot));
    }
    return wrote ? write_file_atomically(files_, path(end_, kReplaySuffix), "") : wrote;
  }

  // The segment has placeholders up to `resume` or the tail, and then the tail.
  Status write_first_segment(int64_t resume) {
    if (tail_) resume = next_;
    // A larger gap does not fit a segment, and is left to the leader (broker/replica/tiering/hole_repair.h).
    const int64_t base = resume - end_ > kMaxPlaceholderOffsets ? resume : end_;
    const std::string target = path(base, kLogSuffix);
    if (files_.exists(target)) return {};
    if (resume > end_) log_warn("{}: offsets {} to {} are lost, and consumers skip them", directory_, end_, resume - 1);
    std::vector<uint8_t> placeholders;
    append_placeholders(base, resume, history_, placeholders);
    const std::string temporary = target + ".tmp";
    Status done = remove_indexes(files_, path(base, ""));
    if (done) done = unlink_unless_absent(files_, temporary);
    if (done) done = write_new_file(files_, temporary, as_text(placeholders));
    if (!done) return done;
    const auto file = OpenFile::open(files_, temporary, OpenMode::kReadWrite);
    if (!file) return std::unexpected(file.error());
    if (tail_) done = copy_tail(file->fd(), placeholders.size());
    if (done) done = files_.sync(file->fd());
    return done ? files_.rename(temporary, target) : done;
  }

  Status copy_tail(FileFd target, uint64_t position) {
    const auto file = OpenFile::open(files_, tail_->path, OpenMode::kRead);
    const Result<uint64_t> size = file ? files_.size(file->fd()) : std::unexpected(file.error());
    if (!size) return std::unexpected(size.error());
    return copy_range(files_, file->fd(), tail_->position, *size, target, position);
  }

  Status save_marker(int64_t local_start) {
    const auto old = read_tier_marker(files_, directory_);
    if (!old) return std::unexpected(old.error());
    const int64_t start = std::max(prefix_.log_start_offset, *old ? (*old)->log_start_offset : 0);
    return save_tier_marker(files_, directory_, TierMarker::of(std::min(start, local_start), local_start, history_));
  }

  FileSystem& files_;
  const std::string& directory_;
  const RemotePrefix& prefix_;
  const JoinLimits& limits_;
  int64_t end_;
  LeaderEpochs history_;
  int64_t next_ = -1;
  std::optional<SegmentTail> tail_;  // These batches from `next_` on share a segment with remote records.
  bool intact_ = true;               // The scanned segments have lost nothing that the store has.
  bool diverged_ = false;            // The last valid batch belongs to another history than the prefix.
};

}  // namespace

// Any disk but that of the catalog may have been replaced. A young node has neither a checkpoint nor an upload.
// The first name is kMetadataLog, which belongs to a higher layer.
bool remembers_its_records(FileSystem& files, const std::string& log_directory) {
  const auto has = [&](std::string_view name) { return files.exists(fmt::format("{}/{}", log_directory, name)); };
  return has("__cluster_metadata-0") && (has(kRecoveryPointCheckpoint) || !has(kStoreUsedFile));
}

Status request_remote_prefix(FileSystem& files, const std::string& directory, bool for_loss_marker) {
  const std::string request = directory + "/" + kPrefixRequest;
  if (files.exists(request)) return {};
  const Status removed = unlink_unless_absent(files, directory + "/" + kPrefixReply);
  return removed ? write_file_atomically(files, request, for_loss_marker ? kAcceptLossMarker : "") : removed;
}

bool is_request_of_loss_marker(FileSystem& files, const std::string& directory) {
  const std::string_view origin = kAcceptLossMarker;
  return read_file(files, directory + "/" + kPrefixRequest, origin.size() + 1).value_or("") == origin;
}

std::optional<int64_t> find_prefix_request(FileSystem& files, const std::string& directory) {
  if (files.exists(directory + "/" + kPrefixReply) || !files.exists(directory + "/" + kPrefixRequest)) {
    return std::nullopt;
  }
  const auto bases = list_segment_bases(files, directory);
  if (!bases) return std::nullopt;
  return bases->empty() ? INT64_MAX : bases->front();
}

Status write_prefix_reply(FileSystem& files, const std::string& directory, const std::optional<RemotePrefix>& prefix) {
  if (!files.exists(directory + "/" + kPrefixRequest)) return {};
  const std::string text =
      prefix ? fmt::format("{1}{0}{2}{0}{3}{0}{4}", '\0', prefix->log_start_offset, prefix->end_offset,
                           format_leader_epochs(prefix->epochs), as_text(prefix->producer_snapshot))
             : std::string(kNoPrefixReply);
  return replace_file_unsynced(files, directory + "/" + kPrefixReply, text);
}

Result<bool> read_prefix_reply(FileSystem& files, const std::string& directory, std::optional<RemotePrefix>& prefix) {
  const std::string path = directory + "/" + kPrefixReply;
  const Result<std::string> text = read_file(files, path, kMaxSnapshotBytes);
  if (!text && text.error().code == ENOENT) return false;
  if (!text) return std::unexpected(text.error());
  std::string_view rest = *text;
  const auto next_field = [&] {
    const std::string_view field = rest.substr(0, rest.find('\0'));
    rest.remove_prefix(std::min(rest.size(), field.size() + 1));
    return field;
  };
  const int64_t start = parse_number<int64_t>(next_field()).value_or(-1);
  const int64_t end = parse_number<int64_t>(next_field()).value_or(-1);
  const std::string_view epochs = next_field();
  prefix = parse_remote_prefix(start, end, as_bytes(epochs), as_bytes(rest));
  if (prefix || *text == kNoPrefixReply) return true;
  if (const Status removed = files.unlink(path); !removed) return std::unexpected(removed.error());
  return false;
}

// The reply goes first, because a later request must not find an outdated one.
Status remove_prefix_request(FileSystem& files, const std::string& directory) {
  Status done = unlink_unless_absent(files, directory + "/" + kPrefixReply);
  if (done) done = unlink_unless_absent(files, directory + "/" + kPrefixRequest);
  return done ? files.sync_directory(directory) : done;
}

Status join_remote_prefix(FileSystem& files, const std::string& directory, const std::optional<RemotePrefix>& prefix,
                          const JoinLimits& limits) {
  const auto bases = list_segment_bases(files, directory);
  if (!bases) return std::unexpected(bases.error());
  // A replica with records gets its missing oldest segments from the other replicas.
  const bool may_skip_oldest = !limits.replicated || !has_batches(files, directory, *bases);
  if (prefix && prefix->end_offset > limits.log_start_offset) {
    return RemoteJoin(files, directory, *prefix, limits).run(*bases, may_skip_oldest);
  }
  // The log has had remote records, so the store may be the wrong one. The leader reports the hole.
  const auto old = read_tier_marker(files, directory);
  if (!old) return std::unexpected(old.error());
  if (!prefix && *old && !(*old)->epochs.entries().empty() && (*old)->local_start_offset > limits.log_start_offset)
    return {};
  const int64_t start = bases->empty() ? limits.min_end_offset : bases->front();
  return may_skip_oldest ? save_tier_marker(files, directory, TierMarker::of(start, start, {})) : Status();
}

}  // namespace pelton::storage
