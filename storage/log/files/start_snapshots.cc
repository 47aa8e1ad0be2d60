#include "storage/log/files/start_snapshots.h"

#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "storage/file/batch_reader.h"
#include "storage/file/open_file.h"
#include "storage/file/unsynced_files.h"
#include "storage/format/checkpoint.h"
#include "storage/producer/producer_snapshot.h"
#include "storage/segment/kept_files.h"
#include "storage/segment/segment.h"

namespace pelton::storage {
namespace {

// A missing or damaged segment contributes what can be read, because keeping it would not bring the rest back.
Status replay_producers(FileSystem& files, const std::string& path, int64_t base, ProducerState& state) {
  const Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kRead);
  if (!file && file.error().code == ENOENT) return {};
  const Result<uint64_t> size = file ? files.size(file->fd()) : std::unexpected(file.error());
  if (!size) return std::unexpected(size.error());
  BatchReader batches(files, file->fd(), 0, *size);
  ReadStep step = batches.next();
  for (; step == ReadStep::kBatch; step = batches.next()) {
    const proto::BatchView batch(batches.batch());
    if (!batch.has_producer_id() || batch.crc() != batch.computed_crc()) continue;
    std::ignore = state.apply(batch, {batch.base_offset(), base, batches.position()});
  }
  return step == ReadStep::kFailed ? std::unexpected(batches.error()) : Status();
}

// It writes a new file, because a sync of the old one may have failed before a restart.
Status renew_snapshot(FileSystem& files, const std::string& path, Bytes bytes) {
  const std::string temporary = path + ".tmp";
  std::ignore = files.unlink(temporary);
  Status saved = write_new_file(files, temporary, as_text(bytes));
  if (saved) saved = sync_once(files, {.path = temporary});
  if (saved) saved = keep_if_newer(files, path, kSnapshotVersion);
  return saved ? files.rename(temporary, path) : saved;
}

}  // namespace

Status secure_start_snapshots(FileSystem& files, const std::string& directory, std::span<const int64_t> bases) {
  const auto path = [&](size_t i, const char* suffix) { return directory + "/" + segment_file_name(bases[i], suffix); };
  ProducerState state;
  for (size_t i = 0; i < bases.size(); ++i) {
    const Result<std::string> text = read_file(files, path(i, kSnapshotSuffix), kMaxSnapshotBytes);
    if (!text && text.error().code != ENOENT && text.error().code != EFBIG) return std::unexpected(text.error());
    std::optional<ProducerState> stored = text ? decode_producer_snapshot(as_bytes(*text)) : std::nullopt;
    if (stored) state = std::move(*stored);
    if (i == 0) continue;
    Status done = stored ? Status() : replay_producers(files, path(i - 1, kLogSuffix), bases[i - 1], state);
    if (done) done = renew_snapshot(files, path(i, kSnapshotSuffix), encode_producer_snapshot(state));
    if (!done) return done;
  }
  return {};
}

}  // namespace pelton::storage
