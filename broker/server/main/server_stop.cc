#include "broker/server/main/server_stop.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "broker/control/controller/writer.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/coordinator/share_state/share_state_shard.h"
#include "broker/coordinator/transaction/transaction_shard.h"
#include "broker/core/common/shutdown_progress.h"
#include "broker/core/shard/cluster_service.h"
#include "broker/monitoring/status/http_listener.h"
#include "broker/network/net/connection_limits.h"
#include "broker/network/net/connection_set.h"
#include "broker/replica/isr/isr_shard.h"
#include "broker/replica/maintenance/log_dir_failures.h"
#include "broker/replica/partition/checkpoints.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/security/auth/audit_log.h"
#include "broker/server/backup/catalog_backup.h"
#include "broker/server/backup/store_ownership.h"
#include "broker/server/main/member_startup.h"
#include "broker/server/main/server.h"
#include "reactor/base/log.h"
#include "reactor/workers/helper_threads.h"
#include "storage/dir/log_starts.h"
#include "storage/file/disk_scheduler.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kPollNs = 2'000'000;
constexpr uint64_t kNoLimit = uint64_t{1} << 62;  // The process exits if the phase makes no progress.

}  // namespace

ServerStop::OneShard::OneShard(ServerStop& stop, ServerShard& its_shard)
    : all(stop),
      here(its_shard),
      poll_timer(Timer::bind<&OneShard::poll>(this)),
      to_shard(Message::bind<&OneShard::enter>(this)),
      to_catalog(Message::bind<&OneShard::back>(this)) {}

ServerStop::ServerStop(Server& server)
    : server_(server), requested_(Message::bind<&ServerStop::begin>(this)) {}

ServerStop::~ServerStop() = default;

void ServerStop::request() {
  if (asked_.exchange(true)) return;
  server_.shards_[kCatalogShard]->send_from_outside(requested_);
}

bool ServerStop::in_cluster() const { return server_.config().cluster.enabled; }

Membership& ServerStop::membership() const { return server_.member_->membership(); }

bool ServerStop::OneShard::runs_membership() const { return all.in_cluster() && here.shard.id() == kCatalogShard; }

void ServerStop::begin(Shard&) {
  log_info("Stopping");
  for (const storage::LogDir* directory : server_.log_dirs_->online()) directory->scheduler->stop_pacing();
  for (auto& here : server_.broker_shards_)
    shards_.push_back(std::make_unique<OneShard>(*this, server_.shard(here->shard.id())));
  if (!server_.backup_) return enter_all(in_cluster() ? Phase::kResign : Phase::kDrain);
  // The drain unloads the group coordinators, whose offsets the backup needs.
  server_.backup_->finish();
  enter_all(Phase::kCollect);
}

bool ServerStop::waits_for_store() {
  const CatalogBackup* backup = server_.backup_.get();
  if (phase_ == Phase::kCollect) return backup->collecting();
  return (backup != nullptr && backup->uploading()) || !server_.ownership_->release();
}

void ServerStop::enter_all(Phase phase) {
  phase_ = phase;
  pending_ = shards_.size();
  for (auto& one : shards_) {
    one->phase = phase;
    server_.shards_[kCatalogShard]->send(one->here.shard.id(), one->to_shard);
  }
}

void ServerStop::OneShard::enter(Shard& shard) {
  switch (phase) {
    case Phase::kResign:
      if (runs_membership()) all.membership().leave();
      return wait(kNoLimit);
    case Phase::kCollect:
      return wait(kCollectNs);
    case Phase::kDrain:
      here.stopping = true;
      // An early flush in the last iteration would reap completions that the destructors then wait for.
      shard.loop().set_flush_interval(0);
      if (shard.id() == kCatalogShard) all.server_.connection_limits_->stop();
      here.stop_tiering();
      here.helpers->stop();
      here.services->connections.stop_accepting();
      // No follower can fetch any more, so waiting for one is useless.
      if (all.in_cluster()) here.services->isr.stop();
      here.services->transactions.stop();
      here.services->groups.stop();
      here.services->share_states.stop();
      here.partitions->for_each([](Partition& partition) { partition.end_waits(); });
      here.services->connections.drain();
      return wait(kDrainNs);
    case Phase::kDetach:
      for (ClusterService* service : std::views::reverse(here.cluster_services())) service->stop();
      return wait(kNoLimit);
    case Phase::kSync:
      here.audit->flush();
      here.partitions->stop_loading();
      if (here.partitions->loading()) log_info("Shard {} waits for the logs that are being opened", shard.id());
      here.partitions->request_syncs();
      here.storage.syncs->close_journals();
      return wait(kNoLimit);
    case Phase::kClose:
      return close();
    case Phase::kRelease:
      return wait(kReleaseNs);
    case Phase::kEnd:
      if (here.shard.id() == kCatalogShard && all.server_.metrics_) all.server_.metrics_->stop();
      return wait(kEndNs);
    case Phase::kLeave:
      return shard.loop().stop();
    case Phase::kNone:
      return;
  }
}

void ServerStop::OneShard::wait(uint64_t at_most_ns) {
  wait_until_ns = here.shard.loop().now_ns() + at_most_ns;
  poll();
}

bool ServerStop::OneShard::busy() const {
  if (phase == Phase::kResign) return runs_membership() && !all.membership().has_left();
  if (phase == Phase::kCollect || phase == Phase::kRelease)
    return here.shard.id() == kCatalogShard && all.waits_for_store();
  if (phase >= Phase::kDetach && !std::ranges::all_of(here.cluster_services(), &ClusterService::idle)) return true;
  if (phase == Phase::kDetach) return false;
  if (phase == Phase::kSync) return !here.storage.syncs->idle() || here.partitions->loading();
  if (phase == Phase::kDrain && here.partitions->opener().unrecovered() > 0) return true;
  return !here.services->connections.is_drained() || metrics_busy();
}

// While it scrapes no log may be closed.
bool ServerStop::OneShard::metrics_busy() const {
  const HttpListener* metrics = all.server_.metrics_.get();
  if (here.shard.id() != kCatalogShard || metrics == nullptr) return false;
  return phase == Phase::kDrain ? metrics->scraping() : !metrics->idle();
}

void ServerStop::OneShard::poll() {
  Loop& loop = here.shard.loop();
  const storage::StorageCounters& counters = here.storage.counters;
  uint64_t operations = counters.syncs + counters.file_system_syncs + counters.writes;
  if (std::exchange(file_operations, operations) != operations) ShutdownProgress::of_process().note_step();
  // The controlled shutdown has a time limit of its own, so the service manager should wait for it.
  if (runs_membership() && all.membership().status().state == MemberState::kShuttingDown)
    ShutdownProgress::of_process().note_step();
  if (busy() && loop.now_ns() < wait_until_ns)
    return loop.timers().start(poll_timer, loop.now_ns() + kPollNs);
  here.shard.send(kCatalogShard, to_catalog);
}

void ServerStop::OneShard::close() {
  ShutdownProgress::BlockingWork work(ShutdownProgress::of_process());
  for (const std::string& failure : here.partitions->close_all()) {
    log_error("Closing a log failed: {}", failure);
    failed = true;
  }
  checkpoints = checkpoints_of(*here.partitions);
  here.services->connections.close_all();
  here.shard.send(kCatalogShard, to_catalog);
}

void ServerStop::OneShard::back(Shard&) { all.one_done(); }

void ServerStop::one_done() {
  ShutdownProgress::of_process().note_step();
  if (--pending_ > 0) return;
  if (phase_ == Phase::kResign || phase_ == Phase::kCollect) return enter_all(Phase::kDrain);
  if (phase_ == Phase::kDrain) return enter_all(Phase::kDetach);
  if (phase_ == Phase::kDetach) return enter_all(Phase::kSync);
  if (phase_ == Phase::kSync) return enter_all(Phase::kClose);
  if (phase_ == Phase::kClose) return finish();
  if (phase_ == Phase::kRelease) {
    if (server_.backup_ && !server_.backup_->finished())
      log_warn("The last backup of the catalog was not written, so a restore would use an earlier one");
    return enter_all(Phase::kEnd);
  }
  if (phase_ == Phase::kEnd) return enter_all(Phase::kLeave);
}

bool ServerStop::close_metadata_log(std::vector<storage::PartitionCheckpoint>& checkpoints) {
  checkpoints.push_back(checkpoint_of(server_.catalog_writer_->metadata_log()));
  Status closed = server_.catalog_writer_->close();
  if (!closed) log_error("Closing the metadata log failed: {}", to_string(closed.error()));
  return closed.has_value();
}

Status ServerStop::mark_clean(const std::vector<storage::PartitionCheckpoint>& checkpoints) {
  MemberStartup* member = server_.member_.get();
  if (in_cluster() && member->logs() == MemberStartup::Logs::kUntouched) return member->renew_markers();
  server_.log_dirs_->note_checkpoints(checkpoints);
  if (Status saved = server_.log_dirs_->save_checkpoints(); !saved) return saved;
  return server_.log_dirs_->mark_clean_shutdown(server_.shard(kCatalogShard).broker_epoch);
}

void ServerStop::finish() {
  ShutdownProgress::BlockingWork work(ShutdownProgress::of_process());
  if (!in_cluster()) server_.catalog_writer_->stop();
  server_.log_starts_->stop({ECANCELED});
  bool failed = server_.log_dir_failures_->gave_up();
  std::vector<storage::PartitionCheckpoint> all;
  if (!in_cluster() && !close_metadata_log(all)) failed = true;
  if (in_cluster() && server_.member_->logs() == MemberStartup::Logs::kPartlyLoaded) failed = true;
  for (auto& one : shards_) {
    failed = failed || one->failed;
    all.insert(all.end(), one->checkpoints.begin(), one->checkpoints.end());
  }
  Status written = failed ? Status() : mark_clean(all);
  if (!written) log_error("Writing the checkpoints failed: {}", to_string(written.error()));
  clean_.store(written.has_value() && !failed, std::memory_order_release);
  enter_all(server_.ownership_ ? Phase::kRelease : Phase::kEnd);
}

}  // namespace pelton::broker
