#include "storage/remote/transformed_segments.h"

#include <fmt/format.h>

#include <cstddef>
#include <set>
#include <utility>
#include <vector>

#include "reactor/base/printable.h"
#include "storage/remote/manifest.h"
#include "storage/remote/object_names.h"

namespace pelton::storage {
namespace {

// The plug-in's settings may have changed since, so half of the sample is for the oldest segments of the partitions.
std::set<std::string> sample_manifest_keys(BlockingStore& store, const std::string& prefix) {
  constexpr int kMaxPages = 100;
  constexpr size_t kHalfSample = 100;
  std::vector<std::string> all;
  std::vector<std::string> oldest;
  RemotePartition previous;
  std::string token;
  for (int pages = 0; pages < kMaxPages && (pages == 0 || !token.empty()); ++pages) {
    const ObjectPage page = store.list(prefix, token).value_or(ObjectPage());
    for (const ObjectInfo& object : page.objects) {
      const auto name = parse_object_key(prefix, object.key);
      if (!name || name->kind != ObjectKind::kManifest) continue;
      all.push_back(object.key);
      if (std::exchange(previous, name->partition) != name->partition) oldest.push_back(object.key);
    }
    token = page.next_token;
  }
  std::set<std::string> sample;
  for (size_t i = 0; i < kHalfSample && !all.empty(); ++i) {
    for (const auto* keys : {&all, &oldest}) sample.insert((*keys)[i * (keys->size() - 1) / (kHalfSample - 1)]);
  }
  return sample;
}

}  // namespace

std::string find_transformed_segment(BlockingStore& store, const std::string& prefix) {
  for (const std::string& key : sample_manifest_keys(store, prefix)) {
    const auto bytes = store.get(key, kMaxManifestBytes);
    if (!bytes && bytes.error().kind == StoreError::Kind::kUnavailable) break;
    if (!bytes) continue;
    const auto manifest = decode_manifest(*bytes);
    if (!manifest && is_transformed(manifest.error()))
      return fmt::format("{}: {}", printable(key), manifest.error().message);
  }
  return {};
}

}  // namespace pelton::storage
