#include "broker/replica/tiering/partition_cleaner.h"

#include <cstddef>
#include <limits>
#include <utility>

namespace pelton::broker {
namespace {

// Further abandoned copies are found in the metadata once another copy has replaced them.
constexpr size_t kMaxAbandoned = 16;

}  // namespace

void PartitionCleaner::begin_round() {
  paused_ = false;
  if (!cursor_) cursor_.emplace().start_offset = -1;
  const storage::RemoteSegments* segments = target_.segments();
  if (segments == nullptr || segments->unfinished().empty()) emptied_.clear();
}

void PartitionCleaner::start(const std::optional<DeletionRules>& rules) {
  if (deletion_ || paused_) return;
  const storage::RemoteSegment* segment = rules ? rules->first_finished() : nullptr;
  if (rules && segment == nullptr) segment = next_unfinished(*rules);
  if (segment != nullptr) {
    deletes_live_ = rules->everything && segment->end_offset >= rules->confirmed_start &&
                    segment->state != storage::RemoteState::kDeleteStarted;
    const SegmentDeletion::Options options{.repeated = emptied_.contains(segment->id),
                                           .orphans_below = orphan_bound(*rules, *segment)};
    deletion_ = std::make_unique<SegmentDeletion>(target_, *segment, options);
  } else if (!abandoned_.empty()) {
    const SegmentDeletion::Options options{.abandoned = true, .repeated = emptied_.contains(abandoned_.back().id)};
    deletion_ = std::make_unique<SegmentDeletion>(target_, std::move(abandoned_.back()), options);
    abandoned_.pop_back();
  }
}

const storage::RemoteSegment* PartitionCleaner::next_unfinished(const DeletionRules& rules) {
  if (!cursor_) return nullptr;
  const storage::RemoteSegments::Ordered& unfinished = rules.segments.unfinished();
  WorkStep step(target_.context.here.shard.loop().budget());
  for (auto next = unfinished.upper_bound(&*cursor_); next != unfinished.end(); ++next) {
    const storage::RemoteSegment& segment = **next;
    cursor_->start_offset = segment.start_offset;
    cursor_->id = segment.id;
    const bool waits = segment.state == storage::RemoteState::kDeleteStarted && emptied_.contains(segment.id) &&
                       !SegmentDeletion::has_settled(segment, target_.context);
    if (!waits && rules.allow(segment)) return &segment;
    if (step.must_yield()) {
      target_.wake();
      return nullptr;
    }
  }
  cursor_.reset();
  return nullptr;
}

// Looks for orphans with the last segment of a partition, and now and then with an expired one.
int64_t PartitionCleaner::orphan_bound(const DeletionRules& rules, const storage::RemoteSegment& segment) {
  if (rules.everything && rules.segments.finished().size() + rules.segments.unfinished().size() == 1) {
    return std::numeric_limits<int64_t>::max();
  }
  const TieringContext& context = target_.context;
  if (segment.end_offset >= rules.confirmed_start || context.now_ns() < next_listing_ns_) return 0;
  next_listing_ns_ = context.now_ns() + ns_of_ms(context.settle_ms());
  return segment.start_offset + 1;
}

void PartitionCleaner::advance() {
  using enum SegmentDeletion::Outcome;
  if (!deletion_ || deletion_->outcome() == kRunning) return;
  const std::unique_ptr<SegmentDeletion> ended = std::move(deletion_);
  if (std::exchange(deletes_live_, false) && ended->in_doubt()) {
    doubt_until_ns_ = target_.context.now_ns() + ns_of_ms(target_.context.settle_ms());
  }
  paused_ = ended->outcome() == kFailed;
  if (ended->outcome() == kDeleted) emptied_.erase(ended->segment().id);
  if (ended->outcome() == kEmptied && ended->recorded()) emptied_.insert(ended->segment().id);
  if (paused_ && ended->abandoned() && !ended->recorded()) add_abandoned(ended->segment());
}

void PartitionCleaner::add_abandoned(storage::RemoteSegment segment) {
  if (abandoned_.size() < kMaxAbandoned) abandoned_.push_back(std::move(segment));
}

}  // namespace pelton::broker
