#include "broker/core/metadata/metadata_copy_file.h"

#include <fmt/format.h>

#include <tuple>

#include "broker/core/metadata/snapshot_file.h"
#include "proto/records/crc32c.h"
#include "storage/file/open_file.h"
#include "storage/format/checkpoint.h"

namespace pelton::broker {
namespace {

constexpr size_t kEntrySizeAt = 4;
constexpr size_t kEntryOffsetAt = 8;
constexpr size_t kEntryEpochAt = 16;
constexpr size_t kEntryBatchCrcAt = 20;
constexpr size_t kEntryPayloadAt = 28;

// The result is empty unless `bytes` begin with a valid entry.
Bytes first_copy_entry(Bytes bytes) {
  if (bytes.size() < kEntryPayloadAt) return {};
  const size_t size = kEntryPayloadAt + load_be<uint32_t>(bytes.data() + kEntrySizeAt);
  if (size > bytes.size()) return {};
  const Bytes entry = bytes.first(size);
  return proto::crc32c(entry.subspan(kEntrySizeAt)) == load_be<uint32_t>(entry.data()) ? entry : Bytes();
}

}  // namespace

std::vector<uint8_t> metadata_copy_header(std::string_view cluster_id) {
  const std::string text = fmt::format("pelton-metadata-copy 1 {}", cluster_id);
  std::vector<uint8_t> header;
  add_metadata_copy_entry(header, as_bytes(text));
  return header;
}

void add_metadata_copy_entry(std::vector<uint8_t>& out, Bytes payload, MetadataPosition completed) {
  const size_t start = out.size();
  out.resize(start + kEntryPayloadAt);
  out.insert(out.end(), payload.begin(), payload.end());
  uint8_t* entry = out.data() + start;
  store_be<uint32_t>(entry + kEntrySizeAt, static_cast<uint32_t>(payload.size()));
  store_be<int64_t>(entry + kEntryOffsetAt, completed.end_offset);
  store_be<int32_t>(entry + kEntryEpochAt, completed.epoch);
  store_be<int64_t>(entry + kEntryBatchCrcAt, completed.batch_crc);
  store_be<uint32_t>(entry, proto::crc32c(Bytes(out).subspan(start + kEntrySizeAt)));
}

Result<MetadataCopyInfo, std::string> read_metadata_copy(FileSystem& files, const std::string& path,
                                                         std::string_view cluster_id, CatalogReplay* state) {
  const Result<std::string> text = read_file(files, path, kMaxSnapshotBytes);
  if (!text) return std::unexpected(storage::sentence(path, text.error()));
  const std::vector<uint8_t> header = metadata_copy_header(cluster_id);
  if (!text->starts_with(as_text(header))) {
    return std::unexpected(fmt::format("{} is not a copy of the metadata of cluster {}", path, cluster_id));
  }
  MetadataPosition position;
  Bytes rest = as_bytes(*text).subspan(header.size());
  for (Bytes entry = first_copy_entry(rest); !entry.empty(); entry = first_copy_entry(rest)) {
    if (state != nullptr && entry.size() > kEntryPayloadAt) {
      const auto applied = state->apply_batch(entry.subspan(kEntryPayloadAt));
      if (!applied) return std::unexpected(fmt::format("{}: {}", path, applied.error()));
    }
    position = {load_be<int64_t>(entry.data() + kEntryOffsetAt), load_be<int32_t>(entry.data() + kEntryEpochAt),
                load_be<int64_t>(entry.data() + kEntryBatchCrcAt)};
    rest = rest.subspan(entry.size());
  }
  if (position.end_offset <= 0) return std::unexpected(path + " is damaged or incomplete");
  return MetadataCopyInfo{.position = position, .invalid_tail = !rest.empty()};
}

Status write_private_file(FileSystem& files, const std::string& path, uint64_t position, Bytes bytes, bool sync) {
  if (position == 0) std::ignore = files.unlink(path);
  const auto file =
      storage::OpenFile::open(files, path, position == 0 ? OpenMode::kCreatePrivate : OpenMode::kReadWrite);
  if (!file) return std::unexpected(file.error());
  const iovec piece{const_cast<uint8_t*>(bytes.data()), bytes.size()};
  const Status written = files.pwritev(file->fd(), &piece, 1, position);
  return written && sync ? files.sync(file->fd()) : written;
}

}  // namespace pelton::broker
