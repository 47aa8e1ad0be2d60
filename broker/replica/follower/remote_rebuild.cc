#include "broker/replica/follower/remote_rebuild.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <ranges>
#include <utility>
#include <vector>

#include "broker/replica/remote/remote_health.h"
#include "broker/replica/remote/remote_metadata.h"
#include "reactor/base/log.h"
#include "storage/producer/producer_snapshot.h"
#include "storage/remote/index_download.h"

namespace pelton::broker {
namespace {

constexpr int32_t kMaxEpochsWithoutRecords = 1024;

struct PrefixDownload {
  using Index = storage::StoreResult<std::vector<uint8_t>>;
  using Kind = storage::StoreError::Kind;

  void finish(const Index& epochs, const Index& snapshot) const {
    if (!snapshot) return fail(snapshot.error());
    auto prefix = storage::parse_remote_prefix(log_start, segment.end_offset + 1, *epochs, *snapshot);
    if (!prefix) return fail({Kind::kDamaged, "its leader epochs or its producer snapshot are damaged"});
    tier.health.report_success(RemoteActivity::kRebuild);
    done(std::move(prefix), false);
  }

  void fail(const storage::StoreError& error) const {
    std::string message = fmt::format("Cannot continue {}-{} after the remote segment at offset {}: {}",
                                      partition.topic, partition.index, segment.start_offset, error.message);
    // Retention may have deleted the segment meanwhile.
    const storage::RemoteSegments* all = tier.metadata.segments({partition.topic_id, partition.index});
    const storage::RemoteSegment* now = all != nullptr ? all->find(segment.id) : nullptr;
    const bool needed = now != nullptr && now->state == storage::RemoteState::kCopyFinished;
    if (needed && ((error.kind == Kind::kNotFound && missed_before) || error.kind == Kind::kDamaged)) {
      tier.health.report_lost(RemoteActivity::kRebuild, std::move(message));
    } else if (needed) {
      tier.health.report_error(RemoteActivity::kRebuild, std::move(message));
    }
    done(std::nullopt, error.kind == Kind::kNotFound);
  }

  void get(storage::RemoteIndex index, storage::ObjectStore::Callback<std::vector<uint8_t>> then) const {
    storage::download_index(tier.store, tier.key_prefix, partition, segment, index, std::move(then));
  }

  RemoteTier& tier;
  storage::RemotePartition partition;
  storage::RemoteSegment segment;
  int64_t log_start;
  bool missed_before;
  PrefixCallback done;
};

}  // namespace

const storage::RemoteSegment* find_rebuild_segment(RemoteTier& tier, const Partition& partition, int32_t max_epoch,
                                                   int64_t offset) {
  const storage::RemoteSegments* segments = tier.metadata.segments({partition.topic_id(), partition.id().partition});
  if (segments == nullptr) return nullptr;
  for (int32_t epoch = max_epoch; epoch >= 0 && max_epoch - epoch <= kMaxEpochsWithoutRecords; --epoch) {
    if (const storage::RemoteSegment* found = segments->find(epoch, offset)) return found;
  }
  return nullptr;
}

const storage::RemoteSegment* last_remote_segment(RemoteTier& tier, Partition& partition) {
  // A segment with a higher offset and an earlier epoch was cut off by an unclean election.
  const auto rank = [](const storage::RemoteSegment* each) {
    return std::pair(each->epochs.back().epoch, each->end_offset);
  };
  const storage::RemoteSegment* last = nullptr;
  for (const auto* segment : tier.metadata.segments({partition.topic_id(), partition.id().partition})->finished()) {
    if (segment->size_bytes > 0 && (last == nullptr || rank(segment) > rank(last))) last = segment;
  }
  return last != nullptr && last->end_offset >= partition.log().log_start_offset() ? last : nullptr;
}

storage::RemotePrefix prefix_from_metadata(RemoteTier& tier, Partition& partition, const storage::RemoteSegment& last) {
  std::vector<storage::LeaderEpochEntry> epochs;
  for (const storage::RemoteSegment* segment = &last; segment != nullptr;) {
    for (const storage::LeaderEpochEntry& entry : segment->epochs | std::views::reverse) {
      if (!epochs.empty() && (entry.epoch > epochs.back().epoch || entry.start_offset >= epochs.back().start_offset))
        continue;
      if (!epochs.empty() && entry.epoch == epochs.back().epoch) epochs.pop_back();
      epochs.push_back(entry);
    }
    segment = find_rebuild_segment(tier, partition, epochs.back().epoch, segment->start_offset - 1);
  }
  std::ranges::reverse(epochs);
  const auto& all = tier.metadata.segments({partition.topic_id(), partition.id().partition})->finished();
  // The log must not start after a hole, because the leader would delete the segments before it.
  epochs.front().start_offset = (*all.begin())->start_offset;
  log_error(
      "{} keeps its remote records, but cannot read their producer state. Transactions that were open at offset {} "
      "may appear committed. Check the object store",
      partition.id().directory_name(), last.end_offset + 1);
  const int64_t start = std::max(partition.log().log_start_offset(), epochs.front().start_offset);
  return {start, last.end_offset + 1, std::move(epochs), storage::encode_producer_snapshot(storage::ProducerState())};
}

int64_t remote_log_start(RemoteTier& tier, const Partition& partition, const storage::RemotePrefix& prefix) {
  const storage::RemoteSegments& segments = *tier.metadata.segments({partition.topic_id(), partition.id().partition});
  const int64_t first = segments.finished().empty() ? 0 : (*segments.finished().begin())->start_offset;
  const int64_t deleted = std::min(first, segments.deleted_end());
  return std::min(prefix.end_offset, std::max({prefix.log_start_offset, prefix.epochs.front().start_offset, deleted}));
}

// The replica keeps its own log start, which the next fetch raises to the leader's.
void download_prefix(RemoteTier& tier, Partition& partition, const storage::RemoteSegment& segment, bool missed_before,
                     PrefixCallback done) {
  const storage::RemotePartition id{partition.id().topic, partition.topic_id(), partition.id().partition};
  const auto download = std::make_shared<PrefixDownload>(
      PrefixDownload{tier, id, segment, partition.log().log_start_offset(), missed_before, std::move(done)});
  download->get(storage::RemoteIndex::kLeaderEpoch, [download](const PrefixDownload::Index& epochs) {
    if (!epochs) return download->fail(epochs.error());
    download->get(storage::RemoteIndex::kProducerSnapshot,
                  [download, epochs](const PrefixDownload::Index& snapshot) { download->finish(epochs, snapshot); });
  });
}

}  // namespace pelton::broker
