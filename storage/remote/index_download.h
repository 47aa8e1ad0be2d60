// Downloads of a segment's manifest and indexes. The callbacks follow the rules of ObjectStore, and only the store has
// to outlive the call.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "storage/remote/manifest.h"

namespace pelton::storage {

// A manifest that describes another segment is kDamaged.
void download_manifest(ObjectStore& store, std::string_view prefix, const RemotePartition& partition,
                       const RemoteSegment& segment, ObjectStore::Callback<Manifest> done);
// Downloads the manifest and then one index. A missing transaction index is empty.
void download_index(ObjectStore& store, std::string_view prefix, const RemotePartition& partition,
                    const RemoteSegment& segment, RemoteIndex index, ObjectStore::Callback<std::vector<uint8_t>> done);

}  // namespace pelton::storage
