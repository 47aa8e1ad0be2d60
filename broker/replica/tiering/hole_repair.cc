#include "broker/replica/tiering/hole_repair.h"

#include <cerrno>
#include <optional>
#include <vector>

#include "broker/replica/partition/lacking_replicas.h"
#include "broker/replica/partition/partition.h"
#include "reactor/base/log.h"
#include "storage/file/lookup_files.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"
#include "storage/producer/open_transactions.h"
#include "storage/remote/index_download.h"
#include "storage/segment/kept_files.h"

namespace pelton::broker {
namespace {

constexpr int64_t kFirstSearchPauseMs = 1000;
constexpr int64_t kMaxSearchPauseMs = 300'000;

std::string acceptance_path(const std::string& directory, const storage::RemoteSegment& gap) {
  return directory + "/" + storage::segment_file_name(gap.end_offset + 1, storage::kAcceptedGapSuffix);
}

bool is_accepted_by_command(const Partition& leader, storage::OffsetRange hole) {
  const RemoteHole* known = leader.remote_hole();
  return known != nullptr && known->accepted && known->offsets.contains(hole);
}

}  // namespace

bool HoleRepair::start(Partition& leader, storage::OffsetRange hole) {
  TieringContext& context = target_.context;
  if (running_) return false;
  if (hole.begin != gap_.start_offset || hole.end != gap_.end_offset + 1 || is_accepted_by_command(leader, hole))
    searches_ = 0;
  storage::LeaderEpochs epochs;
  epochs.load(leader.log().leader_epochs());
  epochs.truncate_from_end(hole.end);
  epochs.truncate_from_start(hole.begin);
  const uint64_t bits = context.here.shard.io().random();
  gap_.id = Uuid::from_random(bits, context.here.shard.io().random());
  gap_.start_offset = hole.begin;
  gap_.end_offset = hole.end - 1;
  gap_.txn_index_empty = true;
  gap_.epochs = epochs.entries();
  directory_ = leader.log().directory();
  leader_epoch_ = leader.leader_epoch();
  running_ = true;
  if (searches_ > 0 && context.now_ns() < next_search_ns_) {
    look_for_acceptance(/*searched=*/false);
    return true;
  }
  context.deletions.start_job();
  import_.start(hole, [this](bool complete) { on_imported(complete); });
  return true;
}

void HoleRepair::on_imported(bool complete) {
  TieringContext& context = target_.context;
  context.deletions.end_job();
  target_.wake();
  if (!complete || import_.imported() > 0) return end();
  next_search_ns_ = context.now_ns() + ns_of_ms(backoff_after(searches_++, kFirstSearchPauseMs, kMaxSearchPauseMs));
  find_open_transactions();
}

// The producer snapshot of the segment before the gap has them. A gap at the log start follows no records.
void HoleRepair::find_open_transactions() {
  const TieringContext& context = target_.context;
  Partition* leader = target_.replica();
  const storage::RemoteSegments* segments = target_.segments();
  transactions_.clear();
  if (leader == nullptr || segments == nullptr || gap_.start_offset <= leader->log().log_start_offset()) {
    return look_for_acceptance(/*searched=*/true);
  }
  auto describe = [this](const storage::StoreResult<std::vector<uint8_t>>& snapshot) {
    transactions_ =
        ". " + storage::describe_open_transactions(gap_.start_offset, snapshot ? Bytes(*snapshot) : Bytes());
    look_for_acceptance(/*searched=*/true);
  };
  const storage::RemoteSegment* before = segments->find(leader->log().leader_epochs(), gap_.start_offset - 1);
  if (before == nullptr || before->size_bytes == 0 || before->end_offset + 1 != gap_.start_offset) {
    return describe(std::vector<uint8_t>());
  }
  storage::download_index(context.tier.store, context.tier.key_prefix, target_.id, *before,
                          storage::RemoteIndex::kProducerSnapshot, context.lifetime.guard(describe));
}

void HoleRepair::look_for_acceptance(bool searched) {
  const TieringContext& context = target_.context;
  context.here.storage.files->work().run(
      directory_, nullptr,
      [path = acceptance_path(directory_, gap_)](FileSystem& files) {
        return files.exists(path) ? Status() : sys_error(ENOENT);
      },
      context.lifetime.guard([this, searched](Status found) {
        if (!found || searched) return conclude(found.has_value());
        searches_ = 0;  // A last search comes first.
        end();
      }));
}

void HoleRepair::conclude(bool accepted) {
  Partition* leader = target_.replica();
  const storage::RemoteSegments* segments = target_.segments();
  if (leader == nullptr || segments == nullptr || leader->leader_epoch() != leader_epoch_ ||
      leader->log().log_start_offset() > gap_.start_offset ||
      segments->find(gap_.epochs, gap_.start_offset) != nullptr) {
    return end();
  }
  const std::string offsets = fmt::format("{}-{} lacks offsets {} to {}", target_.id.topic, target_.id.index,
                                          gap_.start_offset, gap_.end_offset);
  const bool has_epochs = !gap_.epochs.empty() && gap_.epochs.front().start_offset == gap_.start_offset;
  const storage::OffsetRange hole{gap_.start_offset, gap_.end_offset + 1};
  if ((accepted || is_accepted_by_command(*leader, hole)) && has_epochs) {
    log_warn("{}. The loss is accepted, and consumers skip them", offsets);
    return record_finished_segment(target_, gap_, [this](proto::ErrorCode error) {
      if (error != proto::ErrorCode::kNone) {
        target_.report_error(RemoteActivity::kMetadata, "record a gap", unrecorded_cause(error));
      } else if (Partition* replica = target_.replica()) {
        replica->set_remote_hole(std::nullopt);
        target_.clear_error(RemoteActivity::kMetadata);
      }
      end();
    });
  }
  leader->set_remote_hole(has_epochs ? std::optional(hole) : std::nullopt);
  const char* first = leader->is_replicated() ? "Let a replica lead that has them" : "Put their files back";
  target_.set_error(
      RemoteActivity::kMetadata,
      has_epochs
          ? fmt::format("{}: they are neither local nor in the object store. {}, or "
                        "let consumers skip only these offsets with {}, or by creating the empty file {}{}",
                        offsets, first, accept_loss_command(*leader), acceptance_path(directory_, gap_), transactions_)
          : fmt::format("{}: their leader epochs are lost. {}, or stop the broker and create the empty "
                        "file {}/{}. The next startup then takes them from the object store",
                        offsets, first, directory_, storage::kAcceptLossMarker));
  target_.context.tier.health.report_lost(RemoteActivity::kMetadata, target_.last_error);
  end();
}

void HoleRepair::end() {
  running_ = false;
  target_.wake();
}

}  // namespace pelton::broker
