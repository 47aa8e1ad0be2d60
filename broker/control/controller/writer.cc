#include "broker/control/controller/writer.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "broker/control/controller/feature_change.h"
#include "broker/control/controller/leaders.h"
#include "broker/control/controller/registration.h"
#include "broker/core/metadata/snapshot_file.h"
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
constexpr uint64_t kReadAgainNs = 1'000'000'000;

}  // namespace

CatalogWriter::CatalogWriter(BrokerShard& here, storage::LogStarts& log_starts, DiskSpace* disk_space)
    : here_(here),
      disk_space_(disk_space),
      log_(here, [this] { return busy_; }),
      publication_(here, this,
                   [](void* self, bool failed) {
                     static_cast<CatalogWriter*>(self)->on_published(failed);
                   }),
      removed_(here, log_starts, std::bind_front(&CatalogWriter::on_removal_overdue, this),
               std::bind_front(&CatalogWriter::on_forgotten, this)) {
  commit_.owner = this;
  commit_.done = [](void* self, ErrorCode error) {
    static_cast<CatalogWriter*>(self)->on_committed(error);
  };
}

CatalogWriter::~CatalogWriter() {
  CHECK(waiting_.empty() && round_.empty(), "stop() and close() the catalog's writer first");
  stopped_ = true;
  log_.retire();
}

Result<void, std::string> CatalogWriter::open(std::unique_ptr<CatalogReplay> replayed) {
  CHECK(here_.shard.id() == kCatalogShard);
  auto opened = log_.open(std::move(replayed));
  if (!opened) return std::unexpected(opened.error());
  continue_log(opened->empty, opened->bootstrap);
  // A broker that served without it could never change its catalog.
  if (log_.failed()) {
    std::optional<SysError> refusal = metadata_log().log().refusal();
    return std::unexpected(fmt::format("cannot write the startup metadata records to {}: {}",
                                       metadata_log().log().directory(),
                                       refusal ? to_string(*refusal) : "they exceed the segment size"));
  }
  // The catalog shows it already: a disk without room for it ends the start, and not the broker that serves.
  if (Status wrote = metadata_log().log().write_queued(); !wrote)
    return std::unexpected(fmt::format("cannot write {}: {}", metadata_log().log().directory(),
                                       to_string(wrote.error())));
  log_.take_snapshot();
  return {};
}

// What a start adds is applied at once: nobody has seen the catalog yet, and everything later is behind
// it in the log.
void CatalogWriter::continue_log(bool empty, const std::vector<std::vector<uint8_t>>& bootstrap) {
  MetadataRecords records;
  if (empty) {
    append_at_startup(
        leader_change_batch(here_.config.node_id, metadata_log().leader_epoch(), here_.shard.io().wall_ms()));
    for (const auto& value : bootstrap) records.add_value(value);
    if (bootstrap.empty()) {
      records.add(proto::FeatureLevelRecord{.name = kMetadataVersionFeature,
                                            .feature_level = kMetadataVersion});
      plan_initial_features(here_.config, records);
    }
  }
  // A transaction that its writer did not live to end.
  if (state().in_transaction()) records.add(proto::AbortTransactionRecord{});
  plan_feature_upgrade(state(), here_.config, records);
  auto next = metadata_log().log().next_offset() + static_cast<int64_t>(records.count());
  plan_registration(state(), here_, next, records);
  MetadataRecords leaders;
  plan_leaders(state(), here_, LeadersAt::kStart, leaders);
  // All together may be more than a segment takes. Those that a crash leaves out the next start adds.
  for (size_t taken = 0; !refused_; records.clear()) {
    while (taken < leaders.count() && records.bytes() < kLeadersBatchBytes) records.add_value(leaders.value(taken++));
    if (records.empty()) break;
    append_at_startup(records.batch(here_.shard.io().wall_ms(), metadata_log().leader_epoch()));
  }
  // The state now includes the bootstrap records, whose users take precedence.
  initial_users_.plan(here_, state(), empty, records);
  if (!refused_ && !records.empty())
    append_at_startup(records.batch(here_.shard.io().wall_ms(), metadata_log().leader_epoch()));
  if (refused_) log_.fail();
  log_.has_batches() ? commit() : initial_users_.remember(here_);
}

void CatalogWriter::start() {
  started_ = true;
  wake_when_idle();
}

void CatalogWriter::stop() {
  bool was_stopped = std::exchange(stopped_, true);
  here_.shard.loop().timers().cancel(read_again_);
  log_.stop();
  for (CatalogChange& change : round_) {
    while (unaudited_ && change.audit_next()) continue;
  }
  current_.reset();
  Changes round;  // its commit or its publication may never end
  round.swap(round_);
  end_all(round, ErrorCode::kNotController);
  for (auto& [removal, deletions] : overdue_deletions_) end_all(deletions, ErrorCode::kNotController);
  end_all(waiting_, ErrorCode::kNotController);
  waiting_count_ = 0;
  if (was_stopped || log_.snapshot() == nullptr) return;
  if (busy_) log_.take_snapshot();
  log_.check();
  log_.free_replaced();
}

std::unique_ptr<CatalogChange> CatalogWriter::submit(std::unique_ptr<CatalogChange> change) {
  if (stopped_ || log_.failed() || waiting_count_ == kMaxWaiting) return change;
  waiting_.push_back(*change.release());
  ++waiting_count_;
  wake_when_idle();
  return nullptr;
}

void CatalogWriter::wake_when_idle() {
  if (started_ && !busy_ && !waiting_.empty() && !turn_.pending()) here_.shard.loop().post(turn_);
}

void CatalogWriter::on_turn(int32_t) {
  if (busy_ || waiting_.empty() || !log_.prefetch([this] { wake_when_idle(); })) return;
  bool frees_space = std::ranges::any_of(waiting_, [](const CatalogChange& change) { return change.frees_space(); });
  if (!frees_space || disk_space_ == nullptr) return plan_round();
  busy_ = true;
  disk_space_->borrow_reserve([this] {
    holds_reserve_ = true;
    // An earlier change may have found the disk full a moment ago.
    metadata_log().log().resume();
    plan_round();
  });
}

void CatalogWriter::plan_round() {
  busy_ = true;
  refused_ = false;
  if (!log_.check()) {
    round_.swap(waiting_);
    waiting_count_ = 0;
    log_.watch();
    return finish_round(ErrorCode::kKafkaStorageError);
  }
  log_.free_replaced();
  // A change that arrives from now on waits for the next round, for which it may need the disk reserve.
  candidates_ = std::min(waiting_count_, kMaxRoundChanges);
  round_bytes_ = 0;
  continue_planning();
}

// Each change is planned, appended and replayed before the next one starts. No catalog shows it before
// publish(), but a validation or a backup between two steps can see a part of it.
void CatalogWriter::continue_planning() {
  if (stopped_) return finish_round(ErrorCode::kNotController);
  WorkBudget& budget = here_.shard.loop().budget();
  {
    WorkStep step(budget);
    while (true) {
      if (!replay(step)) return budget.defer(planning_);
      if (!current_ && !start_next_change()) break;
      if (!plan_current(step)) return budget.defer(planning_);
      append_current();
    }
  }
  end_planning();
}

bool CatalogWriter::start_next_change() {
  if (refused_ || candidates_ == 0 || round_bytes_ >= kMaxRoundBytes) return false;
  CatalogChange& change = waiting_.front();
  if (state().topics_removed() > 0 && !change.makes_nothing()) return false;
  waiting_.pop_front();
  --waiting_count_;
  --candidates_;
  round_.push_back(change);
  current_ = Plan{.records = {}, .complete = false};
  return true;
}

bool CatalogWriter::plan_current(WorkStep& step) {
  CatalogChange& change = round_.back();
  if (!current_->complete) {
    if (!change.plan(state(), current_->records, step)) return false;
    current_->complete = true;
    step.add_cost(current_->records.count());
  }
  return change.events_.collect(state(), current_->records, step) && !step.must_yield();
}

void CatalogWriter::append_current() {
  CatalogChange& change = round_.back();
  const MetadataRecords records = std::move(current_->records);
  current_.reset();
  if (records.empty()) return;
  if (here_.log_dirs.metadata().short_of_space() && !change.frees_space() && !change.makes_nothing())
    return refuse(change, ErrorCode::kKafkaStorageError);
  if (records.bytes() > kMaxChangeBytes) return refuse(change, ErrorCode::kPolicyViolation);
  std::vector<uint8_t> batch = records.batch(here_.shard.io().wall_ms(), metadata_log().leader_epoch());
  if (batch.size() > static_cast<size_t>(metadata_log().config().segment_bytes))
    return refuse(change, ErrorCode::kPolicyViolation);
  round_bytes_ += batch.size();
  if (!log_.append(std::move(batch))) refused_ = true;
}

// Any record may be the first one to change a large topic, which is then copied.
bool CatalogWriter::replay(WorkStep& step) {
  while (log_.has_unreplayed()) {
    if (step.must_yield(WorkBudget::kExpensive)) return false;
    log_.replay_some(1);
  }
  return true;
}

void CatalogWriter::end_planning() {
  // A write may have failed between two steps, when nothing waited for it.
  if (log_.has_batches() && metadata_log().log().failed()) return give_up_round();
  refused_ = refused_ || log_.has_lost_batches();
  if (log_.has_batches()) return commit();
  if (!refused_) return finish_round(ErrorCode::kNone);
  // The state shows nothing that the log has not.
  if (metadata_log().log().failed()) log_.fail();
  if (log_.failed()) here_.disk_failures.metadata_log_failed();
  finish_round(ErrorCode::kKafkaStorageError);
}

void CatalogWriter::refuse(CatalogChange& change, ErrorCode error) {
  change.unlink();
  change.done(error);
  delete &change;
}

void CatalogWriter::append_at_startup(std::vector<uint8_t> batch) {
  if (!log_.append(std::move(batch))) refused_ = true;
  log_.replay_some(SIZE_MAX);
}

bool CatalogWriter::audit(WorkStep& step) {
  for (CatalogChange& change : round_) {
    while (unaudited_ && change.audit_next()) {
      if (step.must_yield(WorkBudget::kExpensive)) return false;
    }
  }
  unaudited_ = false;
  return true;
}

void CatalogWriter::commit() {
  busy_ = true;
  commit_.offset = metadata_log().log().next_offset();
  metadata_log().wait_committed(commit_);
}

void CatalogWriter::on_committed(ErrorCode error) {
  if (error != ErrorCode::kNone || refused_) {
    log_.release_batches();
    return give_up_round();
  }
  initial_users_.remember(here_);
  for (CatalogChange& change : round_) {
    change.events_.log(change.origin());
    change.committed();
  }
  unaudited_ = true;
  complete_round();
}

void CatalogWriter::complete_round() {
  bool start = round_.empty();  // what the start added is in the snapshot already
  WorkBudget& budget = here_.shard.loop().budget();
  if (WorkStep step(budget); !audit(step) || (!start && !log_.prepare_snapshot(step))) return budget.defer(completion_);
  size_t bytes = log_.release_batches();
  if (!start) publish();
  log_.note_committed(bytes);
  if (start) finish_round(ErrorCode::kNone);
}

// The log did not take what the state already shows. A full disk passes: the state begins again from what is
// committed, and the catalog too, since a part of the round may be committed. When that cannot be read now (no file can
// be opened) the round waits until it can.
void CatalogWriter::give_up_round() {
  bool may_go_on = !stopped_ && !round_.empty() && !metadata_log().log().failed();
  if (may_go_on) {
    auto replayed = log_.reload();
    if (replayed) {
      refused_ = true;
      return publish();
    }
    log_error("Cannot reload the metadata log: {}{}", replayed.error().text,
              replayed.error().is_transient ? "; retrying in 1 s" : "");
    if (replayed.error().is_transient) return here_.start_timer(read_again_, kReadAgainNs);
  }
  if (!stopped_) here_.disk_failures.metadata_log_failed();
  log_.fail();
  finish_round(ErrorCode::kKafkaStorageError);
}

void CatalogWriter::publish() {
  const std::shared_ptr<const CatalogSnapshot> shown = log_.snapshot();
  log_.take_snapshot();
  removes_topics_ = removed_.note(shown, *log_.snapshot());
  if (!stopped_ && !log_.check()) refused_ = true;
  publication_.start(log_.snapshot());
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
    return disk_space_->return_reserve([this, error] { finish_round(error); });
  Changes round;
  round.swap(round_);
  busy_ = false;
  end_all(round, error);
  if (log_.failed()) {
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

}  // namespace pelton::broker
