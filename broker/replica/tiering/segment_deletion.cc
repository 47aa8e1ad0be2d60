#include "broker/replica/tiering/segment_deletion.h"

#include <utility>

#include "reactor/base/event_log.h"
#include "storage/remote/object_names.h"

namespace pelton::broker {
namespace {

constinit EventKind segment_deleted("remote_segment_deleted", "Deleted a segment from the object store");

}  // namespace

SegmentDeletion::SegmentDeletion(TieringTarget& target, storage::RemoteSegment segment, Options options)
    : target_(target),
      segment_(std::move(segment)),
      options_(options),
      settled_(has_settled(segment_, target.context)) {
  const RemoteTier& tier = target.context.tier;
  target.context.deletions.start_job();
  for (const storage::ObjectKind kind : storage::kObjectKinds) {
    keys_.push_back(object_key(tier.key_prefix, target.id, segment_, kind));
  }
  target.check_store([this] { list_orphans(); }, [this](std::string_view cause) { fail(cause); });
}

// Keys ascend by offset, so the first page has the orphans. Deletions do not depend on the right to list.
void SegmentDeletion::list_orphans() {
  if (options_.orphans_below == 0) return record_start();
  const RemoteTier& tier = target_.context.tier;
  tier.store.list(partition_key_prefix(tier.key_prefix, target_.id), "",
                  target_.context.lifetime.guard([this](auto page) {
                    if (page) listed_ = std::move(*page);
                    record_start();
                  }));
}

bool SegmentDeletion::has_settled(const storage::RemoteSegment& segment, const TieringContext& context) {
  return segment.state != storage::RemoteState::kCopyStarted &&
         segment.event_timestamp_ms <= context.now_ms() - context.settle_ms();
}

void SegmentDeletion::record_start() {
  const storage::RemoteSegment* known = target_.find(segment_.id);
  recorded_ = known != nullptr && known->state == storage::RemoteState::kDeleteStarted;
  if (options_.abandoned && known == nullptr) return remove_next();
  if (recorded_ && listed_.objects.empty()) return remove_next();
  published_ = true;
  storage::RemoteSegment change = segment_;
  change.state = storage::RemoteState::kDeleteStarted;
  target_.context.tier.metadata.publish(
      target_.id, std::move(change), target_.context.lifetime.guard([this](auto error) { on_start_recorded(error); }));
}

void SegmentDeletion::on_start_recorded(proto::ErrorCode error) {
  if (error != proto::ErrorCode::kNone) return options_.abandoned ? remove_next() : fail(unrecorded_cause(error));
  recorded_ = true;
  if (target_.find(segment_.id) != nullptr) add_orphans();
  remove_next();
}

// A copy is recorded before its objects exist, and a record that was written after the listing has been replayed. A
// listed object of an unknown segment therefore belongs to no upload in progress.
void SegmentDeletion::add_orphans() {
  for (storage::ObjectInfo& object : listed_.objects) {
    const auto name = storage::parse_object_key(target_.context.tier.key_prefix, object.key);
    if (!name || name->start_offset >= options_.orphans_below || target_.find(name->segment_id) != nullptr) continue;
    keys_.push_back(std::move(object.key));
    if (!listed_.next_token.empty()) settled_ = false;
  }
}

void SegmentDeletion::remove_next() {
  if (keys_.empty()) return record_end();
  const TieringContext& context = target_.context;
  context.tier.store.remove(keys_.back(), context.lifetime.guard([this](const storage::StoreResult<void>& removed) {
    if (!removed) return fail(removed.error().message);
    if (keys_.size() > storage::kObjectKinds.size()) ++target_.context.tier.health.counters().deleted_orphans;
    keys_.pop_back();
    remove_next();
  }));
}

void SegmentDeletion::record_end() {
  const TieringContext& context = target_.context;
  target_.report_success(RemoteActivity::kDelete);
  if (!options_.repeated) {
    ++context.tier.health.counters().deleted_segments;
    if (segment_deleted.admit()) {
      segment_deleted.log({{"topic", target_.id.topic},
                           {"partition", target_.id.index},
                           {"start_offset", segment_.start_offset},
                           {"end_offset", segment_.end_offset}});
    }
  }
  if (!settled_) return end(Outcome::kEmptied);
  segment_.state = storage::RemoteState::kDeleteFinished;
  context.tier.metadata.publish(target_.id, segment_, context.lifetime.guard([this](proto::ErrorCode error) {
    error == proto::ErrorCode::kNone ? end(Outcome::kDeleted) : fail(unrecorded_cause(error));
  }));
}

void SegmentDeletion::fail(std::string_view cause) {
  const std::string action = fmt::format("delete the remote segment at offset {}", segment_.start_offset);
  target_.report_error(RemoteActivity::kDelete, action, cause);
  end(Outcome::kFailed);
}

void SegmentDeletion::end(Outcome outcome) {
  outcome_ = outcome;
  target_.context.deletions.end_job();
  target_.wake();
}

}  // namespace pelton::broker
