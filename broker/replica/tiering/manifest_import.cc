#include "broker/replica/tiering/manifest_import.h"

#include <algorithm>
#include <utility>

#include "reactor/base/log.h"
#include "storage/remote/manifest.h"
#include "storage/remote/object_names.h"

namespace pelton::broker {

void record_finished_segment(TieringTarget& target, storage::RemoteSegment segment, RemoteMetadata::Published done) {
  const TieringContext& context = target.context;
  segment.state = storage::RemoteState::kCopyFinished;
  auto finish = [&target, segment, then = std::move(done)](proto::ErrorCode error) mutable {
    if (error != proto::ErrorCode::kNone) return then(error);
    target.context.tier.metadata.publish(target.id, std::move(segment), target.context.lifetime.guard(std::move(then)));
  };
  if (target.find(segment.id) != nullptr) return finish(proto::ErrorCode::kNone);
  segment.state = storage::RemoteState::kCopyStarted;
  context.tier.metadata.publish(target.id, std::move(segment), context.lifetime.guard(std::move(finish)));
}

void ManifestImport::start(storage::OffsetRange range, std::function<void(bool)> done) {
  range_ = range;
  done_ = std::move(done);
  imported_ = 0;
  token_.clear();
  manifests_.clear();
  auto search = [this] { range_.begin < range_.end ? list() : import_next(); };
  target_.check_store(search, [this](std::string_view cause) { fail(cause); }, /*may_give_up=*/true);
}

void ManifestImport::list() {
  const TieringContext& context = target_.context;
  auto on_page = [this](storage::StoreResult<storage::ObjectPage> page) {
    if (!page) return fail(page.error().message);
    if (!token_.empty() && token_ == page->next_token) return fail("the listing does not advance");
    token_ = std::move(page->next_token);
    for (storage::ObjectInfo& object : page->objects) {
      const auto name = storage::parse_object_key(target_.context.tier.key_prefix, object.key);
      if (!name || name->kind != storage::ObjectKind::kManifest) continue;
      if (name->start_offset >= range_.end) {
        token_.clear();
      } else if (is_unrecorded(name->segment_id)) {
        manifests_.push_back(std::move(object));
      }
    }
    // A node that has gone back to a file backup has uploaded some offsets twice, and the later copy counts.
    std::ranges::stable_sort(manifests_, {}, &storage::ObjectInfo::modified_ms);
    import_next();
  };
  context.tier.store.list(partition_key_prefix(context.tier.key_prefix, target_.id), token_,
                          context.lifetime.guard(on_page));
}

void ManifestImport::import_next() {
  if (manifests_.empty() && !token_.empty()) return list();
  if (manifests_.empty()) {
    if (imported_ > 0) {
      log_warn("{}-{}: __remote_log_metadata had lost {} segments, which are now recorded again from the object store",
               target_.id.topic, target_.id.index, imported_);
    }
    return std::exchange(done_, nullptr)(true);
  }
  std::string key = std::move(manifests_.back().key);
  manifests_.pop_back();
  auto on_read = [this, key](const storage::StoreResult<std::vector<uint8_t>>& bytes) {
    using Kind = storage::StoreError::Kind;
    if (bytes) return on_manifest(key, *bytes);
    const bool unusable = bytes.error().kind == Kind::kNotFound || bytes.error().kind == Kind::kDamaged;
    unusable ? import_next() : fail(bytes.error().message);
  };
  target_.context.tier.store.get(std::move(key), storage::kMaxManifestBytes, target_.context.lifetime.guard(on_read));
}

void ManifestImport::on_manifest(const std::string& key, const std::vector<uint8_t>& bytes) {
  const auto manifest = storage::decode_manifest(bytes);
  if (!manifest || !is_unrecorded(manifest->segment.id) || !adds_records(manifest->segment) ||
      object_key(target_.context.tier.key_prefix, target_.id, manifest->segment, storage::ObjectKind::kManifest) !=
          key) {
    return import_next();
  }
  record_finished_segment(target_, manifest->segment, [this](proto::ErrorCode error) {
    if (error != proto::ErrorCode::kNone) return fail(unrecorded_cause(error));
    ++imported_;
    import_next();
  });
}

// Another broker may be about to abandon a copy that it has started recently, and to delete its objects.
bool ManifestImport::is_unrecorded(Uuid id) const {
  const TieringContext& context = target_.context;
  const storage::RemoteSegment* known = target_.find(id);
  if (known == nullptr) return true;
  return known->state == storage::RemoteState::kCopyStarted &&
         (known->broker_id == context.here.config.node_id ||
          known->event_timestamp_ms <= context.now_ms() - context.settle_ms());
}

bool ManifestImport::adds_records(const storage::RemoteSegment& segment) const {
  const storage::RemoteSegments* segments = target_.segments();
  if (segments == nullptr || segment.end_offset < range_.begin) return false;
  // A single node's own copies never overlap each other or the start of a local segment.
  if (!target_.context.here.config.cluster.has_other_brokers()) {
    const storage::RemoteSegment* other = segments->link_from(segment.epochs, segment.start_offset).copy;
    return segment.end_offset < range_.end && (other == nullptr || other->start_offset > segment.end_offset);
  }
  return segments->follow(segment.epochs, {segment.start_offset, segment.end_offset}).copied <= segment.end_offset;
}

void ManifestImport::fail(std::string_view cause) {
  target_.report_error(RemoteActivity::kMetadata, "search the store for the segments", cause);
  std::exchange(done_, nullptr)(false);
}

}  // namespace pelton::broker
