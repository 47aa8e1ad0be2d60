#include "broker/replica/follower/remote_rebuild.h"

#include <fmt/format.h>

#include <memory>
#include <utility>
#include <vector>

#include "broker/replica/remote/remote_health.h"
#include "broker/replica/remote/remote_metadata.h"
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
