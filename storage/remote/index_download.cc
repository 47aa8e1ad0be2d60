#include "storage/remote/index_download.h"

#include <fmt/format.h>

#include <string>
#include <utility>

#include "reactor/base/printable.h"
#include "storage/remote/object_names.h"

namespace pelton::storage {

void download_manifest(ObjectStore& store, std::string_view prefix, const RemotePartition& partition,
                       const RemoteSegment& segment, ObjectStore::Callback<Manifest> done) {
  std::string key = object_key(prefix, partition, segment, ObjectKind::kManifest);
  auto on_bytes = [key, id = segment.id, size = segment.size_bytes,
                   done = std::move(done)](StoreResult<std::vector<uint8_t>> bytes) mutable {
    if (!bytes) return done(std::unexpected(std::move(bytes.error())));
    StoreResult<Manifest> manifest = decode_manifest(*bytes);
    if (manifest && manifest->segment.id == id && manifest->segment.size_bytes == size)
      return done(std::move(manifest));
    const std::string reason = manifest ? "the manifest describes another segment" : manifest.error().message;
    done(std::unexpected(StoreError{StoreError::Kind::kDamaged, fmt::format("{}: {}", printable(key), reason)}));
  };
  store.get(std::move(key), kMaxManifestBytes, std::move(on_bytes));
}

void download_index(ObjectStore& store, std::string_view prefix, const RemotePartition& partition,
                    const RemoteSegment& segment, RemoteIndex index, ObjectStore::Callback<std::vector<uint8_t>> done) {
  auto on_manifest = [&store, key = object_key(prefix, partition, segment, ObjectKind::kIndexes), index,
                      done = std::move(done)](StoreResult<Manifest> manifest) mutable {
    if (!manifest) return done(std::unexpected(std::move(manifest.error())));
    store.get_range(std::move(key), manifest->range_of(index), std::move(done));
  };
  download_manifest(store, prefix, partition, segment, std::move(on_manifest));
}

}  // namespace pelton::storage
