#include "broker/control/controller/writer.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "broker/control/controller/feature_change.h"
#include "broker/control/controller/leaders.h"
#include "broker/control/controller/metadata_log.h"
#include "broker/control/controller/metadata_repair.h"
#include "broker/control/controller/metadata_snapshots.h"
#include "broker/control/controller/registration.h"
#include "broker/control/controller/scram_records.h"
#include "broker/core/shard/disk_failure_listener.h"
#include "broker/replica/maintenance/disk_space.h"
#include "proto/messages/metadata_records.h"
#include "reactor/base/log.h"

namespace pelton::broker {
namespace {

using proto::ErrorCode;

// A change is one batch, so that it is there as a whole or not at all after a crash.
constexpr size_t kMaxChangeBytes = 8 << 20;
constexpr size_t kLeadersBatchBytes = 2048;
// Changes that go together in one round.
constexpr size_t kMaxRoundChanges = 256;
constexpr size_t kMaxRoundBytes = 16 << 20;
constexpr int64_t kProducerIdBlock = 1'000;
// Ids left in the block when the next one is asked for.
constexpr int64_t kProducerIdReserve = 100;
constexpr uint64_t kReadAgainNs = 1'000'000'000;
// A process that opened the log before an append can overwrite that append later, so the checks go on for a minute.
constexpr uint64_t kWatchNs = 500'000'000;
constexpr int kWatches = 120;

}  // namespace

// Moves the end of the ids that were ever given out.
class CatalogWriter::ProducerIdBlock final : public CatalogChange {
 public:
  explicit ProducerIdBlock(CatalogWriter& writer) : writer_(writer) {}

  bool makes_nothing() const override { return true; }

  void plan(const CatalogReplay& state, MetadataRecords& records) override {
    first_ = state.next_producer_id();
    int32_t node_id = writer_.here_.config.node_id;
    const BrokerRegistration* broker = state.broker(node_id);
    proto::ProducerIdsRecord record;
    record.broker_id = proto::BrokerId(node_id);
    record.broker_epoch = broker == nullptr ? -1 : broker->epoch;
    record.next_producer_id = first_ + kProducerIdBlock;
    records.add(record);
  }
  void committed() override { committed_ = true; }
  // Another change of the round may have failed.
  void done(ErrorCode error) override { writer_.on_producer_ids(committed_ ? ErrorCode::kNone : error, first_); }

 private:
  CatalogWriter& writer_;
  int64_t first_ = 0;
  bool committed_ = false;
};

CatalogWriter::CatalogWriter(BrokerShard& here)
    : here_(here),
      from_files_(here.config),
      publication_(here, this,
                   [](void* self, bool failed) {
                     static_cast<CatalogWriter*>(self)->on_published(failed);
                   }),
      removed_(here, std::bind_front(&CatalogWriter::on_removal_overdue, this),
               std::bind_front(&CatalogWriter::on_forgotten, this)) {
  replay_ = std::make_unique<CatalogReplay>(here.shard.count(), from_files_);
  commit_.owner = this;
  commit_.done = [](void* self, ErrorCode error) {
    static_cast<CatalogWriter*>(self)->on_committed(error);
  };
}

CatalogWriter::~CatalogWriter() {
  CHECK(waiting_.empty() && round_.empty(), "stop() and close() the catalog's writer first");
  stopped_ = true;
  here_.shard.loop().timers().cancel(watch_);
  snapshots_.reset();
  if (log_ != nullptr) log_->retire(ErrorCode::kNotLeaderOrFollower);
}

Result<std::unique_ptr<CatalogWriter>, std::string> CatalogWriter::open(BrokerShard& here,
                                                                        std::unique_ptr<CatalogReplay> replayed) {
  CHECK(here.shard.id() == kCatalogShard);
  std::unique_ptr<CatalogWriter> writer(new CatalogWriter(here));
  if (replayed != nullptr) writer->replay_ = std::move(replayed);
  if (auto done = writer->load(); !done) return std::unexpected(done.error());
  return writer;
}

Result<void, std::string> CatalogWriter::load() {
  auto opened = open_metadata_log(here_, *replay_);
  if (!opened) return std::unexpected(opened.error());
  log_ = std::move(opened->partition);
  snapshots_ = std::make_unique<MetadataSnapshots>(here_, *log_);
  snapshots_->loaded(opened->bytes_behind_snapshot);
  if (opened->has_gap) {
    snapshot_ = replay_->snapshot();
    if (!repair_log()) return std::unexpected(fmt::format("cannot repair {}", log_->log().directory()));
    replaced_log_.reset();
  }
  continue_log(opened->empty, opened->bootstrap);
  // A broker that served without it could never change its catalog.
  if (failed_) {
    std::optional<SysError> refusal = log_->log().refusal();
    return std::unexpected(fmt::format("cannot write the startup metadata records to {}: {}", log_->log().directory(),
                                       refusal ? to_string(*refusal) : "they exceed the segment size"));
  }
  // The catalog shows it already: a disk without room for it ends the start, and not the broker that serves.
  if (Status wrote = log_->log().write_queued(); !wrote)
    return std::unexpected(fmt::format("cannot write {}: {}", log_->log().directory(), to_string(wrote.error())));
  snapshot_ = replay_->snapshot();
  return {};
}

// What a start adds is applied at once: nobody has seen the catalog yet, and everything later is behind
// it in the log.
void CatalogWriter::continue_log(bool empty, const std::vector<std::vector<uint8_t>>& bootstrap) {
  MetadataRecords records;
  if (empty) {
    append(leader_change_batch(here_.config.node_id, log_->leader_epoch(), here_.shard.io().wall_ms()));
    for (const auto& value : bootstrap) records.add_value(value);
    if (bootstrap.empty()) {
      records.add(proto::FeatureLevelRecord{.name = kMetadataVersionFeature,
                                            .feature_level = kMetadataVersion});
      plan_initial_features(*replay_, here_.config, kMetadataVersion, records);
    }
  }
  // A transaction that its writer did not live to end.
  if (replay_->in_transaction()) records.add(proto::AbortTransactionRecord{});
  plan_feature_upgrade(*replay_, here_.config, records);
  auto next = log_->log().next_offset() + static_cast<int64_t>(records.count());
  plan_registration(*replay_, here_, next, records);
  MetadataRecords leaders;
  plan_leaders(*replay_, here_, LeadersAt::kStart, leaders);
  // All together may be more than a segment takes. Those that a crash leaves out the next start adds.
  for (size_t taken = 0; !refused_; records.clear()) {
    while (taken < leaders.count() && records.bytes() < kLeadersBatchBytes) records.add_value(leaders.value(taken++));
    if (records.empty()) break;
    append(records.batch(here_.shard.io().wall_ms(), log_->leader_epoch()));
  }
  // The state now includes the bootstrap records, whose users take precedence.
  plan_initial_users(*replay_, here_.config, records);
  if (!refused_ && !records.empty()) append(records.batch(here_.shard.io().wall_ms(), log_->leader_epoch()));
  failed_ = refused_;
  if (!in_flight_.empty()) commit();
}

// Repairs the log if another process has written to it. Returns whether the log is sound. snapshot_ must be current.
bool CatalogWriter::check_log() {
  if (failed_ || log_->log().failed()) return !needs_repair_;
  if (!needs_repair_) {
    std::optional<std::string> evidence = find_foreign_write(here_.shard.io().files(), *log_);
    if (!evidence) return true;
    log_error("Another process has written to the metadata log {} ({}). Apache Kafka does this when it is started on a "
              "directory that is in use; stop it and disable its service. Rebuilding the log from memory",
              log_->log().directory(), *evidence);
  }
  if (repair_log()) return true;
  if (failed_ && !stopped_) here_.log_dir_failures->metadata_log_failed();
  return false;
}

bool CatalogWriter::repair_log() {
  needs_repair_ = true;
  snapshots_->abandon();
  const std::string directory = log_->log().directory();
  Status restarted =
      restart_metadata_files(here_.shard.io().files(), directory, *replay_, snapshot_, here_.shard.io().wall_ms());
  if (!restarted) {
    log_error("Cannot rebuild the metadata log {}: {}", directory, to_string(restarted.error()));
    failed_ = !storage::is_transient(restarted.error());
    return false;
  }
  auto reopened = reopen_metadata_log(here_, *log_);
  if (!reopened) {
    log_error("Cannot load the rebuilt metadata log: {}", reopened.error());
    failed_ = true;
    return false;
  }
  needs_repair_ = false;
  replaced_log_ = std::exchange(log_, std::move(*reopened));
  snapshots_->restarted(*log_);
  replaced_log_->retire(ErrorCode::kNotLeaderOrFollower);
  log_info("Rebuilt the metadata log {} from a snapshot at offset {}; the old segments are kept in files named *.cut",
           directory, replay_->end_offset());
  return true;
}

void CatalogWriter::watch_log() {
  watches_left_ = kWatches;
  Loop& loop = here_.shard.loop();
  if (!stopped_ && !watch_reading_) loop.timers().start(watch_, loop.now_ns() + kWatchNs);
}

void CatalogWriter::on_watch() {
  if (stopped_) return;
  // The files may have left the caches, and the shard must not wait for them.
  bool suspicious = false;
  watch_reading_ = !storage::run_lookup(
      here_.storage, watch_read_, this, [](void* self) { static_cast<CatalogWriter*>(self)->on_watch(); },
      [&] { suspicious = find_foreign_write(*here_.storage.files, *log_).has_value(); });
  if (watch_reading_) return;
  if (!busy_ && (suspicious || needs_repair_)) check_log();
  replaced_log_.reset();
  Loop& loop = here_.shard.loop();
  if (--watches_left_ > 0 && !failed_) loop.timers().start(watch_, loop.now_ns() + kWatchNs);
}

void CatalogWriter::start() {
  started_ = true;
  wake_when_idle();
}

void CatalogWriter::stop() {
  bool was_stopped = std::exchange(stopped_, true);
  here_.shard.loop().timers().cancel(read_again_);
  here_.shard.loop().timers().cancel(watch_);
  snapshots_->stop();
  replay_some(SIZE_MAX);
  if (step_.pending()) audit_some(SIZE_MAX);
  Changes round;  // its commit or its publication may never end
  round.swap(round_);
  end_all(round, ErrorCode::kNotController);
  for (auto& [removal, deletions] : overdue_deletions_) end_all(deletions, ErrorCode::kNotController);
  end_all(waiting_, ErrorCode::kNotController);
  waiting_count_ = 0;
  on_producer_ids(ErrorCode::kCoordinatorNotAvailable, 0);
  if (was_stopped || snapshot_ == nullptr) return;
  if (busy_) snapshot_ = replay_->snapshot();
  check_log();
  replaced_log_.reset();
}

Status CatalogWriter::close() {
  CHECK(stopped_);
  // Closed first: it writes what is queued, and in_flight_ goes when the waiter is told.
  if (needs_repair_) log_->log().fail({EIO});
  Status closed = log_->log().close();
  log_->retire(ErrorCode::kNotLeaderOrFollower);
  return closed;
}

std::unique_ptr<CatalogChange> CatalogWriter::submit(std::unique_ptr<CatalogChange> change) {
  if (stopped_ || failed_ || waiting_count_ == kMaxWaiting) return change;
  waiting_.push_back(*change.release());
  ++waiting_count_;
  wake_when_idle();
  return nullptr;
}

void CatalogWriter::wake_when_idle() {
  if (started_ && !busy_ && !waiting_.empty() && !turn_.pending()) here_.shard.loop().post(turn_);
}

// Returns whether the files that check_log() reads are in memory. Otherwise on_turn() runs again when more of them is.
bool CatalogWriter::prefetch_checked_files() {
  if (round_reading_) return false;
  const auto resume = [](void* self) {
    static_cast<CatalogWriter*>(self)->round_reading_ = false;
    static_cast<CatalogWriter*>(self)->wake_when_idle();
  };
  round_reading_ = !storage::run_lookup(here_.storage, round_read_, this, resume,
                                        [&] { (void)find_foreign_write(*here_.storage.files, *log_); });
  return !round_reading_;
}

void CatalogWriter::on_turn(int32_t) {
  if (busy_ || waiting_.empty() || !prefetch_checked_files()) return;
  bool frees_space = std::ranges::any_of(waiting_, [](const CatalogChange& change) { return change.frees_space(); });
  if (!frees_space || here_.disk_space == nullptr) return plan_round();
  busy_ = true;
  here_.disk_space->borrow_reserve([this] {
    holds_reserve_ = true;
    // An earlier change may have found the disk full a moment ago.
    log_->log().resume();
    plan_round();
  });
}

void CatalogWriter::plan_round() {
  busy_ = true;
  refused_ = false;
  if (!check_log()) {
    round_.swap(waiting_);
    waiting_count_ = 0;
    watch_log();
    return finish_round(ErrorCode::kKafkaStorageError);
  }
  replaced_log_.reset();
  size_t changes = 0, bytes = 0;
  while (!waiting_.empty() && changes < kMaxRoundChanges && bytes < kMaxRoundBytes && !unreplayed_) {
    CatalogChange& change = waiting_.front();
    if (replay_->topics_removed() > 0 && !change.makes_nothing()) break;
    waiting_.pop_front();
    --waiting_count_;
    round_.push_back(change);
    ++changes;
    if (!take(change)) break;
    if (!in_flight_.empty()) bytes += in_flight_.back().size();
  }
  if (!in_flight_.empty()) return commit();
  if (!refused_) return finish_round(ErrorCode::kNone);
  // The state shows nothing that the log has not.
  failed_ = log_->log().failed();
  if (failed_) here_.log_dir_failures->metadata_log_failed();
  finish_round(ErrorCode::kKafkaStorageError);
}

// Plans one change and appends and applies its records. False: the log takes nothing now.
bool CatalogWriter::take(CatalogChange& change) {
  MetadataRecords records;
  change.plan(*replay_, records);
  if (records.empty()) return true;
  if (here_.log_dirs.metadata().short_of_space() && !change.frees_space() && !change.makes_nothing())
    return refuse(change, ErrorCode::kKafkaStorageError);
  if (records.bytes() > kMaxChangeBytes) return refuse(change, ErrorCode::kPolicyViolation);
  std::vector<uint8_t> batch = records.batch(here_.shard.io().wall_ms(), log_->leader_epoch());
  if (batch.size() > static_cast<size_t>(log_->config().segment_bytes))
    return refuse(change, ErrorCode::kPolicyViolation);
  change.events_.collect(*replay_, records);
  append(std::move(batch), records.count() > kMaxRecordsPerStep);
  return !refused_;
}

bool CatalogWriter::refuse(CatalogChange& change, ErrorCode error) {
  change.unlink();
  change.done(error);
  delete &change;
  return true;
}

// The bytes stay in in_flight_ until they are committed. Replays them too: what comes next in this round
// is planned against it; nobody else sees it before publish().
void CatalogWriter::append(std::vector<uint8_t> batch, bool replay_later) {
  in_flight_.push_back(std::move(batch));
  std::vector<uint8_t>& bytes = in_flight_.back();
  auto appended =
      log_->append(bytes, storage::AppendOrigin::kCoordinator, here_.shard.io().wall_ms());
  if (appended.error != ErrorCode::kNone) {
    in_flight_.pop_back();
    refused_ = true;
    return;
  }
  auto opened = replay_->open_batch(bytes);
  CHECK(opened.has_value(), opened ? "" : opened.error().c_str());
  unreplayed_.emplace(*opened);
  if (!replay_later) replay_some(SIZE_MAX);
}

// Returns whether the state now includes every batch of the round.
bool CatalogWriter::replay_some(size_t limit) {
  if (!unreplayed_) return true;
  auto complete = replay_->apply_some(*unreplayed_, limit);
  CHECK(complete.has_value(), complete ? "" : complete.error().c_str());
  if (*complete) unreplayed_.reset();
  return *complete;
}

bool CatalogWriter::audit_some(size_t limit) {
  return std::ranges::all_of(round_, [&](CatalogChange& change) { return change.audit_some(limit); });
}

void CatalogWriter::commit() {
  busy_ = true;
  commit_.offset = log_->log().next_offset();
  log_->wait_committed(commit_);
}

void CatalogWriter::on_committed(ErrorCode error) {
  if (error != ErrorCode::kNone || refused_) {
    unreplayed_.reset();
    in_flight_.clear();
    return give_up_round();
  }
  for (CatalogChange& change : round_) {
    change.events_.log(change.origin());
    change.committed();
  }
  on_step(0);
}

void CatalogWriter::on_step(int32_t) {
  if (!replay_some(kMaxRecordsPerStep) || !audit_some(kMaxRecordsPerStep)) return here_.shard.loop().post(step_);
  size_t bytes = 0;
  for (const auto& batch : in_flight_) bytes += batch.size();
  in_flight_.clear();
  bool start = round_.empty();  // what the start added is in the snapshot already
  if (!start) publish();
  watch_log();
  if (!stopped_ && !needs_repair_) snapshots_->committed(bytes, *replay_, snapshot_);
  if (start) finish_round(ErrorCode::kNone);
}

// The log did not take what the state already shows. A full disk passes: the state begins again from what is
// committed, and the catalog too, since a part of the round may be committed. When that cannot be read now (no file can
// be opened) the round waits until it can.
void CatalogWriter::give_up_round() {
  bool may_go_on = !stopped_ && !round_.empty() && !log_->log().failed();
  if (may_go_on) {
    auto state = std::make_unique<CatalogReplay>(here_.shard.count(), from_files_);
    auto replayed = replay_metadata_log(here_.shard.io().files(), log_->log(), *state);
    if (replayed) {
      replay_ = std::move(state);
      refused_ = true;
      return publish();
    }
    log_error("Cannot reload the metadata log: {}{}", replayed.error().text,
              replayed.error().is_transient ? "; retrying in 1 s" : "");
    Loop& loop = here_.shard.loop();
    if (replayed.error().is_transient) return loop.timers().start(read_again_, loop.now_ns() + kReadAgainNs);
  }
  if (!stopped_) here_.log_dir_failures->metadata_log_failed();
  failed_ = true;
  finish_round(ErrorCode::kKafkaStorageError);
}

void CatalogWriter::publish() {
  removes_topics_ = replay_->topics_removed() > 0;
  removed_.note(*snapshot_, *replay_);
  snapshot_ = replay_->snapshot();
  if (!stopped_ && !check_log()) refused_ = true;
  publication_.start(snapshot_);
}

void CatalogWriter::on_published(bool failed) {
  refused_ = refused_ || failed;
  if (removed_.any()) return removed_.forget();
  finish_round(refused_ ? ErrorCode::kKafkaStorageError : ErrorCode::kNone);
}

void CatalogWriter::on_removal_overdue(uint64_t removal) {
  Changes& deletions = overdue_deletions_[removal];
  for (auto at = round_.begin(); at != round_.end() && removes_topics_ && !refused_;) {
    CatalogChange& change = *at++;
    if (!change.deletes_topics()) continue;
    change.unlink();
    deletions.push_back(change);
  }
  finish_round(refused_ ? ErrorCode::kKafkaStorageError : ErrorCode::kNone);
}

void CatalogWriter::on_forgotten(uint64_t removal, Status outcome) {
  if (!outcome && !stopped_)
    log_error("Cannot remove deleted partitions from the checkpoints: {}", to_string(outcome.error()));
  if (auto overdue = overdue_deletions_.extract(removal))
    return end_all(overdue.mapped(), outcome ? ErrorCode::kNone : ErrorCode::kKafkaStorageError);
  // What earlier rounds have left is told already.
  bool failed = refused_ || (!outcome && removes_topics_);
  finish_round(failed ? ErrorCode::kKafkaStorageError : ErrorCode::kNone);
}

void CatalogWriter::finish_round(ErrorCode error) {
  if (std::exchange(holds_reserve_, false))
    return here_.disk_space->return_reserve([this, error] { finish_round(error); });
  Changes round;
  round.swap(round_);
  busy_ = false;
  end_all(round, error);
  if (failed_) {
    end_all(waiting_, ErrorCode::kKafkaStorageError);
    waiting_count_ = 0;
  }
  wake_when_idle();
}

void CatalogWriter::end_all(Changes& changes, ErrorCode error) {
  while (!changes.empty()) {
    std::unique_ptr<CatalogChange> change(&changes.front());
    changes.pop_front();
    change->done(error);
  }
}

void CatalogWriter::next_producer_id(ProducerIdWaiter& waiter) {
  producer_id_waiters_.push_back(waiter);
  hand_out_producer_ids();
}

void CatalogWriter::hand_out_producer_ids() {
  while (!producer_id_waiters_.empty() && next_producer_id_ < producer_id_block_end_) {
    ProducerIdWaiter& waiter = producer_id_waiters_.front();
    producer_id_waiters_.pop_front();
    waiter.ready(waiter.owner, ErrorCode::kNone, next_producer_id_++);
  }
  bool low = producer_id_block_end_ - next_producer_id_ < kProducerIdReserve;
  if (!low || block_requested_) return;
  block_requested_ = true;
  if (submit(std::make_unique<ProducerIdBlock>(*this)) != nullptr) {
    on_producer_ids(ErrorCode::kCoordinatorLoadInProgress, 0);
  }
}

void CatalogWriter::on_producer_ids(ErrorCode error, int64_t first) {
  block_requested_ = false;
  if (error == ErrorCode::kNone) {
    next_producer_id_ = first;
    producer_id_block_end_ = first + kProducerIdBlock;
    return hand_out_producer_ids();
  }
  auto waiters = std::move(producer_id_waiters_);
  while (!waiters.empty()) {
    ProducerIdWaiter& waiter = waiters.front();
    waiters.pop_front();
    waiter.ready(waiter.owner, error, -1);
  }
}

}  // namespace pelton::broker
