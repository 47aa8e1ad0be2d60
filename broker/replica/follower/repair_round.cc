#include "broker/replica/follower/repair_round.h"

#include <algorithm>
#include <cerrno>
#include <string>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/lacking_replicas.h"
#include "broker/replica/partition/replica.h"
#include "reactor/base/backoff.h"
#include "reactor/base/duration.h"
#include "reactor/base/log.h"
#include "storage/file/lookup_files.h"

namespace pelton::broker {
namespace {

constexpr int32_t kRepairTimeoutMs = 4'000;
// A replica may have to download the batches from tiered storage, and sends nothing until then.
constexpr int32_t kRepairFetchWaitMs = 500;
constexpr int kMaxEmptyResponses = 6;
constexpr int32_t kRepairFetchBytes = 1 << 20;
constexpr int16_t kFirstFetchWithBrokerEpoch = 15;
constexpr int64_t kMaxRepairPollMs = 100;

bool is_in_sync(const PartitionInfo& info, int32_t broker) { return std::ranges::count(info.isr, broker) > 0; }

}  // namespace

RepairRound::RepairRound(RepairContext& context, Partition& partition, storage::OffsetRange accepted)
    : context_(context), partition_(partition), repair_(partition.log(), accepted) {
  continue_after(0);
}

void RepairRound::continue_after(int64_t delay_ms) { context_.here.start_timer(timer_, ns_of_ms(delay_ms)); }

// Returns null if the log must not be used any more.
const PartitionInfo* RepairRound::find_info() const {
  const TopicInfo* topic = context_.here.catalog->find(partition_.topic_id());
  if (topic == nullptr || context_.here.stopping || partition_.retired() || partition_.log().failed()) return nullptr;
  return topic->partition(partition_.id().partition);
}

// Writes wait while a member of the ISR loads its log, so a leader hands over first. At the minimum ISR, the load waits
// for the other replicas, unless none is left to wait for or a reader waits.
bool RepairRound::may_reload(const PartitionInfo& info) const {
  const BrokerShard& here = context_.here;
  if (!is_in_sync(info, here.config.node_id)) return true;
  const int64_t min_isr = here.catalog->find(partition_.topic_id())->replication.min_insync_replicas;
  if (std::ssize(info.isr) > min_isr) return info.leader != here.config.node_id;
  if (std::ssize(info.isr) < min_isr || info.isr.size() == info.replicas.size()) return true;
  return partition_.replica()->condition().gaps().reader_waits();
}

// A read of a bad sector can take seconds. The jobs that only read therefore share one queue for each disk, where they
// delay no roll. LogRepair drops their result if the segment has changed meanwhile.
void RepairRound::run_job() {
  const storage::Log& log = partition_.log();
  // A released disk reserve is not for records.
  if (repair_.job_writes() && log.home()->short_of_space()) return on_worked(sys_error(ENOSPC));
  const std::string queue = repair_.job_writes() ? log.directory() : log.home()->path() + "/.surveys";
  context_.here.storage.files->work().run(queue, nullptr, repair_.take_job(),
                                          lifetime_.guard([this](Status worked) { on_worked(worked); }));
}

void RepairRound::advance() {
  using enum storage::LogRepair::Step;
  const PartitionInfo* info = find_info();
  if (info == nullptr) return end(GapSearch::State::kSearching);
  const storage::LogRepair::Step step = repair_.next(may_reload(*info));
  for (const storage::LogRepair::Installed& segment : repair_.take_repaired()) log_repaired(segment);
  wait_ms_ = step == kWait ? next_backoff(wait_ms_, 1, kMaxRepairPollMs) : 0;
  switch (step) {
    case kWork:
      return run_job();
    case kFetch:
      return fetch(*info);
    case kWait:
      return continue_after(wait_ms_);
    case kNeedsRefill:
      context_.failed.tell(
          "Cannot repair {} in place, because its oldest producer snapshot is missing too. It is refilled once the "
          "other replicas meet min.insync.replicas, so start their brokers or lower that setting. If none is intact, "
          "{} keeps the records that a replica has, but forgets the producers of the remote records",
          partition_.log().directory(), accept_loss_command(partition_));
      if (info->leader >= 0 && info->leader != context_.here.config.node_id) outcome_.refill_epoch = info->leader_epoch;
      [[fallthrough]];
    case kPostponed:
      outcome_.state = GapSearch::State::kBlocked;
      return continue_after(0);
    case kDone:
      return end(outcome_.state);
    case kReload:
      partition_.replica()->reload_log();
      break;
    case kRestart:
      break;
  }
  end(GapSearch::State::kSearching);
}

void RepairRound::log_repaired(const storage::LogRepair::Installed& segment) {
  if (segment.lost.empty()) {
    ++context_.counters.repaired_segments;
    return context_.repaired.tell("Repaired {}", segment.path);
  }
  int64_t offsets = 0;
  for (const storage::OffsetRange& range : segment.lost) offsets += range.end - range.begin;
  log_warn(
      "Accepted the loss of {} of the offsets {} to {} in {}, as an operator has requested. Consumers skip them, and "
      "any damaged bytes are kept in a *.cut file beside the segment",
      offsets, segment.lost.front().begin, segment.lost.back().end - 1, segment.path);
}

void RepairRound::on_worked(Status worked) {
  if (worked || find_info() == nullptr) return advance();
  const SysError error = worked.error();
  repair_.abandon_segment(error);
  sources_.clear();
  // ENODATA concerns a range that no replica has supplied. After the other two, the segment has changed.
  const bool changed = error.code == EBADMSG || error.code == ENOENT;
  if (changed) outcome_.state = std::max(outcome_.state, GapSearch::State::kUnanswered);
  if (!changed && error.code != ENODATA) {
    outcome_.state = GapSearch::State::kBlocked;
    context_.failed.tell("Cannot repair {}: {}. Retrying; check that the disk works and has room for 2 more segments",
                         partition_.log().directory(), to_string(error));
  }
  // Unreadable bytes keep the old file in place, so only another leader can serve the batches that were fetched for it.
  const auto is_other = [&](int32_t id) { return id != context_.here.config.node_id; };
  if (error.code == ENODATA && std::ranges::any_of(find_info()->isr, is_other)) {
    outcome_.state = GapSearch::State::kBlocked;
    context_.failed.tell(
        "Cannot repair {}: no replica has supplied all of its unreadable records. Retrying; start the brokers of the "
        "other replicas, or give up the records that none has with {}",
        partition_.log().directory(), accept_loss_command(partition_));
  }
  continue_after(0);
}

void RepairRound::end(GapSearch::State state) {
  outcome_.state = state;
  lifetime_.end();
  context_.on_round_ended();
}

void RepairRound::fetch(const PartitionInfo& info) {
  const BrokerShard& here = context_.here;
  if (sources_.empty()) {
    range_ = {};
    follower_epoch_.reset();
    sources_ = info.replicas;
    std::erase(sources_, here.config.node_id);
    std::ranges::sort(sources_, {}, [&](int32_t id) { return std::pair(is_in_sync(info, id), id == info.leader); });
  }
  if (sources_.empty()) {
    repair_.skip_range();
    return continue_after(0);
  }
  if (!is_active_broker(here, sources_.back())) {
    end_source(GapSearch::State::kUnanswered);
    return continue_after(0);
  }
  if (std::exchange(peer_id_, sources_.back()) != sources_.back()) {
    peer_ = std::make_unique<Peer>(context_.peers, peer_id_, kRepairTimeoutMs);
  }
  peer_->call<proto::FetchRequest, proto::FetchResponse>(std::bind_front(&RepairRound::build_fetch, this),
                                                         std::bind_front(&RepairRound::on_fetched, this));
}

void RepairRound::build_fetch(proto::FetchRequest& request, proto::Arena& /*arena*/, int16_t version) {
  const proto::BrokerId reader{follower_epoch_ ? context_.here.config.node_id : kDebuggingReplicaId};
  if (version >= kFirstFetchWithBrokerEpoch) {
    request.replica_state = {reader, context_.here.broker_epoch};
  } else {
    request.replica_id = reader;
  }
  row_.partition = partition_.id().partition;
  row_.current_leader_epoch = follower_epoch_.value_or(-1);
  row_.fetch_offset = repair_.fetch_offset();
  row_.partition_max_bytes = request.max_bytes = kRepairFetchBytes;
  topic_.topic_id = partition_.topic_id();
  topic_.partitions = {&row_, 1};
  request.topics = {&topic_, 1};
  request.max_wait_ms = kRepairFetchWaitMs;
  request.min_bytes = 1;
}

void RepairRound::on_fetched(PeerResult<proto::FetchResponse>& result) {
  continue_after(0);
  const PartitionInfo* info = find_info();
  if (info == nullptr) return;
  const auto& topics = result.message.responses;
  if (result.error || topics.size() != 1 || topics[0].partitions.size() != 1) {
    return end_source(GapSearch::State::kUnanswered);
  }
  take_row(topics[0].partitions[0], *info);
}

void RepairRound::take_row(const proto::FetchResponse::PartitionData& row, const PartitionInfo& info) {
  using enum GapSearch::State;
  if (row.error_code != 0) return take_error(static_cast<proto::ErrorCode>(row.error_code), info);
  const Bytes records = row.records.bytes;
  if (records.empty()) {
    const int64_t offset = repair_.fetch_offset();
    const bool committed = is_in_sync(info, peer_id_) && offset < partition_.high_watermark().offset;
    // Apache Kafka serves nothing above its high watermark, which may be stale, and rejects offsets beyond its end.
    if (!committed && offset == row.high_watermark) return end_source(kNoCopy);
    if (++empty_responses_ >= kMaxEmptyResponses) end_source(kUnanswered);
    return;
  }
  empty_responses_ = 0;
  context_.counters.bytes_in += records.size();
  switch (repair_.take(records)) {
    case storage::CopyProgress::kMore:
      return;
    case storage::CopyProgress::kComplete:
      return sources_.clear();
    case storage::CopyProgress::kLacks:
      // Readers skip a range as a whole, so they wait while a replica may have a part of it.
      return end_source(repair_.source_has_rest() ? kUnanswered : kNoCopy);
    case storage::CopyProgress::kDiffers:
      if (peer_id_ == info.leader) range_.refill_epoch = info.leader_epoch;
      // A replica outside the ISR cannot lead yet, and may be about to truncate these batches.
      return end_source(is_in_sync(info, peer_id_) ? kBlocked : kUnanswered);
  }
}

void RepairRound::take_error(proto::ErrorCode error, const PartitionInfo& info) {
  using enum GapSearch::State;
  if (error == proto::ErrorCode::kOffsetOutOfRange || error == proto::ErrorCode::kCorruptMessage) {
    return end_source(kNoCopy);
  }
  if (error != proto::ErrorCode::kTopicAuthorizationFailed) return end_source(kUnanswered);
  // Apache Kafka requires the Read permission, unless a follower asks its leader. Such a fetch below the high watermark
  // commits nothing, and the next regular one restores the follower's offset.
  if (!follower_epoch_ && peer_id_ == info.leader && is_in_sync(info, context_.here.config.node_id) &&
      repair_.fetch_offset() < partition_.high_watermark().offset) {
    follower_epoch_ = info.leader_epoch;
    row_.log_start_offset = partition_.log().log_start_offset();
    return;
  }
  end_source(is_in_sync(info, peer_id_) ? kBlocked : kUnanswered);
}

void RepairRound::end_source(GapSearch::State state) {
  range_.state = std::max(range_.state, state);
  if (state != GapSearch::State::kNoCopy) range_.holders.push_back(sources_.back());
  repair_.end_source();
  empty_responses_ = 0;
  follower_epoch_.reset();
  sources_.pop_back();
  if (!sources_.empty()) return;
  repair_.skip_range();
  outcome_.state = std::max(outcome_.state, range_.state);
  for (const int32_t id : range_.holders) {
    if (std::ranges::count(outcome_.holders, id) == 0) outcome_.holders.push_back(id);
  }
  if (range_.refill_epoch) outcome_.refill_epoch = range_.refill_epoch;
}

}  // namespace pelton::broker
