#include "broker/replica/follower/prefix_download.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <ranges>
#include <utility>
#include <vector>

#include "broker/replica/remote/remote_health.h"
#include "broker/replica/remote/remote_metadata.h"
#include "broker/replica/remote/store_identity.h"
#include "reactor/base/log.h"
#include "storage/producer/producer_snapshot.h"
#include "storage/remote/index_download.h"

namespace pelton::broker {
namespace {

constexpr int32_t kMaxEpochsWithoutRecords = 1024;

const storage::RemoteSegment* find_in_latest_epoch(const storage::RemoteSegments& segments, int32_t max_epoch,
                                                   int64_t offset) {
  for (int32_t epoch = max_epoch; epoch >= 0 && max_epoch - epoch <= kMaxEpochsWithoutRecords; --epoch) {
    if (const storage::RemoteSegment* found = segments.find(epoch, offset)) return found;
  }
  return nullptr;
}

// Returns the leader epochs up to the end of `last`, which has to be a finished segment.
std::vector<storage::LeaderEpochEntry> epochs_from_metadata(const storage::RemoteSegments& segments,
                                                            const storage::RemoteSegment& last) {
  std::vector<storage::LeaderEpochEntry> epochs{last.epochs.back()};
  for (const storage::RemoteSegment* segment = &last; segment != nullptr;) {
    for (const storage::LeaderEpochEntry& entry : segment->epochs | std::views::reverse) {
      if (entry.epoch > epochs.back().epoch || entry.start_offset >= epochs.back().start_offset) continue;
      if (entry.epoch == epochs.back().epoch) epochs.pop_back();
      epochs.push_back(entry);
    }
    segment = find_in_latest_epoch(segments, epochs.back().epoch, segment->start_offset - 1);
  }
  std::ranges::reverse(epochs);
  // The log must not start after a hole, because the leader would delete the segments before it.
  epochs.front().start_offset = (*segments.finished().begin())->start_offset;
  return epochs;
}

// An uploaded history can begin after the log start: its leader had lost the epochs of its remote records, or a later
// leader has missed a rise of the log start.
void add_earlier_epochs(const storage::RemoteSegments& segments, storage::RemotePrefix& prefix) {
  const storage::LeaderEpochEntry first = prefix.epochs.front();
  if (first.start_offset <= prefix.log_start_offset) return;
  const storage::RemoteSegment* before = find_in_latest_epoch(segments, first.epoch, first.start_offset - 1);
  if (before == nullptr) return;
  storage::LeaderEpochs history;
  history.load(epochs_from_metadata(segments, *before));
  history.truncate_from_end(first.start_offset);
  for (const storage::LeaderEpochEntry& entry : prefix.epochs) {
    if (entry.epoch > history.latest()) history.assign(entry.epoch, entry.start_offset);
  }
  prefix.epochs = history.entries();
}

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

  // Retention or another leader may have deleted the segment meanwhile.
  [[nodiscard]] bool is_needed() const {
    const storage::RemoteSegments* all = tier.metadata.segments({partition.topic_id, partition.index});
    const storage::RemoteSegment* now = all != nullptr ? all->find(segment.id) : nullptr;
    return now != nullptr && now->state == storage::RemoteState::kCopyFinished;
  }

  void give_up(const std::string& message, bool lost, bool missing) const {
    if (is_needed()) {
      lost ? tier.health.report_lost(RemoteActivity::kRebuild, message)
           : tier.health.report_error(RemoteActivity::kRebuild, message);
    }
    done(std::nullopt, missing);
  }

  void fail(const storage::StoreError& error) const {
    const std::string message = fmt::format("Cannot continue {}-{} after the remote segment at offset {}: {}",
                                            partition.topic, partition.index, segment.start_offset, error.message);
    const bool needed = is_needed();
    const bool lost = needed && (error.kind == Kind::kNotFound || error.kind == Kind::kDamaged);
    // A segment of size 0 stands for an accepted gap, and may have no objects.
    if (lost && (tolerates_loss || segment.size_bytes == 0) && log_start <= segment.end_offset) {
      log_warn(
          "{}. The log continues without producer state, so transactions that were open at offset {} may appear "
          "committed",
          message, segment.end_offset + 1);
      const storage::RemoteSegments* all = tier.metadata.segments({partition.topic_id, partition.index});
      return done(storage::RemotePrefix{log_start, segment.end_offset + 1, epochs_from_metadata(*all, segment),
                                        storage::encode_producer_snapshot(storage::ProducerState())},
                  false);
    }
    const bool missing = error.kind == Kind::kNotFound;
    if (!needed || !missing || !missed_before) return give_up(message, error.kind == Kind::kDamaged, missing);
    tier.health.explain_absence(tier.metadata, {partition.topic_id, partition.index},
                                [self = *this, message](bool replayed) { self.give_up(message, replayed, true); });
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
  bool tolerates_loss = false;
};

void start_download(const std::shared_ptr<PrefixDownload>& download) {
  download->get(storage::RemoteIndex::kLeaderEpoch, [download](const PrefixDownload::Index& epochs) {
    if (!epochs) return download->fail(epochs.error());
    download->get(storage::RemoteIndex::kProducerSnapshot,
                  [download, epochs](const PrefixDownload::Index& snapshot) { download->finish(epochs, snapshot); });
  });
}

}  // namespace

const storage::RemoteSegment* find_rebuild_segment(RemoteTier& tier, const Partition& partition, int32_t max_epoch,
                                                   int64_t offset) {
  const storage::RemoteSegments* segments = tier.metadata.segments({partition.topic_id(), partition.id().partition});
  return segments != nullptr ? find_in_latest_epoch(*segments, max_epoch, offset) : nullptr;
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

// The prefix stores the leader's log start. Below it, records may have expired without an upload, and a replica that
// returned to its own start after a power loss would take them for lost.
void download_prefix(RemoteTier& tier, Partition& partition, const storage::RemoteSegment& segment,
                     int64_t leader_log_start, bool missed_before, PrefixCallback done) {
  const storage::RemotePartition id{partition.id().topic, partition.topic_id(), partition.id().partition};
  auto finish = [&tier, id, then = std::move(done)](std::optional<storage::RemotePrefix> prefix, bool is_missing) {
    const storage::RemoteSegments* now = tier.metadata.segments({id.topic_id, id.index});
    if (prefix && now != nullptr) add_earlier_epochs(*now, *prefix);
    then(std::move(prefix), is_missing);
  };
  const int64_t log_start =
      std::max(partition.log().log_start_offset(), std::min(leader_log_start, segment.end_offset + 1));
  start_download(
      std::make_shared<PrefixDownload>(PrefixDownload{tier, id, segment, log_start, missed_before, std::move(finish)}));
}

void recover_prefix(RemoteTier& tier, Partition& partition, const storage::RemoteSegment& last,
                    std::function<void(std::optional<storage::RemotePrefix>)> done) {
  const storage::RemotePartition id{partition.id().topic, partition.topic_id(), partition.id().partition};
  const storage::RemoteSegments& segments = *tier.metadata.segments({id.topic_id, id.index});
  const storage::Log& log = partition.log();
  // Only a recorded deletion or the uploaded epochs prove a log start, because the metadata may have lost segments.
  const int64_t deleted = std::min((*segments.finished().begin())->start_offset, segments.deleted_end());
  auto finish = [&tier, id, replicated = partition.is_replicated(), then = std::move(done)](
                    std::optional<storage::RemotePrefix> prefix, bool /*object_is_missing*/) {
    const storage::RemoteSegments* now = tier.metadata.segments({id.topic_id, id.index});
    if (now == nullptr) return then(std::nullopt);
    if (prefix) {
      if (replicated) add_earlier_epochs(*now, *prefix);
      prefix->log_start_offset =
          std::clamp(prefix->epochs.front().start_offset, prefix->log_start_offset, prefix->end_offset);
    }
    then(std::move(prefix));
  };
  const auto download = std::make_shared<PrefixDownload>(PrefixDownload{
      tier, id, last, std::max(log.log_start_offset(), deleted), true, std::move(finish), /*tolerates_loss=*/true});
  check_store_identity(tier, sample_segment_keys(tier.key_prefix, id, segments),
                       [download](const storage::StoreResult<void>& checked) {
                         checked ? start_download(download) : download->fail({.message = checked.error().message});
                       });
}

}  // namespace pelton::broker
