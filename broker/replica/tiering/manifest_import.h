// ManifestImport records the segments that the store has and __remote_log_metadata has lost.
//
// A deletion removes the manifest first, so a manifest belongs to a complete copy. The caller holds a job slot, makes
// sure that no other broker leads, and keeps the object until `done` has run, which may be inside start().
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/replica/tiering/tiering_context.h"
#include "storage/log/core/log.h"

namespace pelton::broker {

// Records a segment as started, unless it is already, and then as finished.
void record_finished_segment(TieringTarget& target, storage::RemoteSegment segment, RemoteMetadata::Published done);

class ManifestImport {
 public:
  explicit ManifestImport(TieringTarget& target) : target_(target) {}

  // Checks the store, and imports the segments that overlap the range, which must not be local. It reports failures.
  void start(storage::OffsetRange range, std::function<void(bool complete)> done);
  [[nodiscard]] size_t imported() const { return imported_; }

 private:
  void list();
  void import_next();
  void on_manifest(const std::string& key, const std::vector<uint8_t>& bytes);
  [[nodiscard]] bool is_unrecorded(Uuid id) const;
  [[nodiscard]] bool adds_records(const storage::RemoteSegment& segment) const;
  void fail(std::string_view cause);

  TieringTarget& target_;
  storage::OffsetRange range_;
  std::function<void(bool)> done_;
  std::string token_;
  std::vector<storage::ObjectInfo> manifests_;
  size_t imported_ = 0;
};

}  // namespace pelton::broker
