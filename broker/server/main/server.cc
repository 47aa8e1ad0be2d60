#include "broker/server/main/server.h"

#include <algorithm>
#include <iterator>

#include "broker/control/controller/planner.h"
#include "broker/control/controller/token_sweeper.h"
#include "broker/control/controller/writer.h"
#include "broker/control/local/local_controller.h"
#include "broker/core/common/descriptors.h"
#include "broker/core/common/helper_context.h"
#include "broker/core/config/resources.h"
#include "broker/core/shard/disk_threads.h"
#include "broker/core/shard/freeze_watch.h"
#include "broker/core/shard/stall_reporter.h"
#include "broker/monitoring/status/http_listener.h"
#include "broker/network/listener/listen_error.h"
#include "broker/network/listener/listening.h"
#include "broker/network/listener/tls_watch.h"
#include "broker/network/net/connection_limits.h"
#include "broker/network/net/connection_set.h"
#include "broker/replica/maintenance/background.h"
#include "broker/replica/maintenance/compactor.h"
#include "broker/replica/maintenance/disk_space.h"
#include "broker/replica/maintenance/log_dir_failures.h"
#include "broker/replica/partition/checkpoints.h"
#include "broker/replica/verifier/log_verifier.h"
#include "broker/server/backup/catalog_backup.h"
#include "broker/server/backup/store_ownership.h"
#include "broker/server/main/member_startup.h"
#include "broker/server/main/server_shard.h"
#include "broker/server/startup/backup_warning.h"
#include "broker/server/startup/disk_pacing.h"
#include "broker/server/startup/lockout_warnings.h"
#include "broker/server/startup/log_startup.h"
#include "broker/server/startup/override_warnings.h"
#include "reactor/base/log.h"
#include "storage/dir/log_starts.h"
#include "storage/log/write/log_deletion.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::broker {
namespace {

HelperThreads::Options worker_options(const BrokerConfig& config, size_t shards, bool has_threads) {
  return {.threads = has_threads ? worker_thread_count(config) : 0,
          .byte_limit = memory_budgets(config, shards).worker_output};
}

// Each journal's rounds need their own cache flushes, so up to 4 shards share one.
size_t journal_groups_for(size_t shards) { return (shards + 3) / 4; }

}  // namespace

Server::Server(const BrokerConfig& config, const std::vector<Io*>& ios, const Options& options)
    : config_(config), mailboxes_(static_cast<ShardId>(ios.size())), stop_(*this) {
  for (size_t id = 0; id < ios.size(); ++id)
    shards_.push_back(std::make_unique<Shard>(static_cast<ShardId>(id), *ios[id], mailboxes_,
                                              options.shuffle));
}

Server::~Server() {
  for (const auto& each : broker_shards_) shard(each->shard.id()).drop_pins();
}

void Server::end_stall_log() { freeze_watch_.reset(); }

Result<std::unique_ptr<Server>, std::string> Server::open(const BrokerConfig& config,
                                                          const std::vector<Io*>& ios,
                                                          const Options& options) {
  std::unique_ptr<Server> server(new Server(config, ios, options));
  if (auto started = server->start_up(options); !started) return std::unexpected(started.error());
  return server;
}

Result<void, std::string> Server::start_up(const Options& options) {
  if (config_.remote.enabled) {
    auto tiered = open_tiered_storage(config_.remote, shards_.size(), options.make_store);
    if (!tiered) return std::unexpected(tiered.error());
    links_.tiered = std::move(*tiered);
  }
  auto opened = open_log_dirs(*shards_[kCatalogShard], config_);
  if (!opened) return std::unexpected(opened.error());
  log_dirs_ = std::move(opened->directories);
  config_.cluster_id = log_dirs_->cluster_id();
  log_dir_failures_ =
      std::make_unique<LogDirFailures>(*shards_[kCatalogShard], links_.controllers, *log_dirs_, options.give_up);
  for (auto& shard : shards_)
    broker_shards_.push_back(std::make_unique<ServerShard>(*shard, config_, *log_dirs_, *log_dir_failures_,
                                                           broker_shards_, links_, options.transaction_channel));
  for (const auto& each : broker_shards_) each->storage.read_traffic = broker_shards_.front()->storage.read_traffic;
  if (options.has_threads) {
    freeze_watch_ = std::make_unique<FreezeWatch>();
    for (const auto& shard : broker_shards_) shard->stall_reporter->start(*freeze_watch_);
  }
  use_journals(opened->journals.options, options.max_journal_groups.value_or(journal_groups_for(shards_.size())));
  disk_pacing_ = std::make_unique<DiskPacing>(broker_shards_, options.min_disk_step_bytes);
  shard(kCatalogShard).metadata_listeners.push_back(disk_pacing_.get());
  create_shared_services(options);
  if (config_.cluster.enabled) {
    member_ = std::make_unique<MemberStartup>(*this, std::move(opened->member), options.has_threads, options.give_up);
  } else if (auto loaded = load_single_node(std::move(opened->metadata), options); !loaded) {
    return loaded;
  }
  override_warnings_ = std::make_unique<OverrideWarnings>(shard(kCatalogShard));
  shard(kCatalogShard).metadata_listeners.push_back(override_warnings_.get());
  create_network_services();
  if (!config_.cluster.enabled) start_maintenance();
  if (config_.remote.enabled) start_backup();
  return {};
}

void Server::use_journals(storage::JournalOptions journals, size_t max_groups) {
  std::vector<std::string> paths;
  for (const auto& place : log_dirs_->places())
    if (place.directory) paths.push_back(place.directory->path());
  const auto groups = std::make_shared<storage::JournalGroups>(paths, journals, shards_.size(), max_groups);
  const auto tails = std::make_shared<storage::ByteBudget>(memory_budgets(config_, shards_.size()).tails);
  for (auto& here : broker_shards_) {
    here->storage.tail_budget = tails;
    here->storage.syncs->use_journals(journals);
    here->storage.syncs->share_journals(groups, here->shard);
  }
}

void Server::start_backup() {
  BrokerShard& first = shard(kCatalogShard);
  ownership_ = std::make_unique<StoreOwnership>(first, *first.services->remote);
  if (const auto warning = backup_warning(config_)) log_warn("{}", *warning);
  if (!config_.cluster.enabled && config_.remote.backup_enabled) {
    backup_ = std::make_unique<CatalogBackup>(first, *catalog_writer_, *first.services->remote);
  }
}

void Server::create_shared_services(const Options& options) {
  helpers_ = std::make_unique<HelperThreads>(
      shards_.size(), worker_options(config_, shards_.size(), options.has_threads), &BrokerHelperContext::make);
  helpers_->start_early();  // At a thread limit, jobs then wait for this thread instead of being refused.
  for (auto& here : broker_shards_) here->helpers = helpers_.get();
  std::vector<const storage::DiskHealth*> disks;
  for (const auto& place : log_dirs_->places()) disks.push_back(place.directory ? &place.directory->health() : nullptr);
  compaction_scheduler_ = std::make_unique<CompactionScheduler>(disks, shards_.size(), options.has_threads);
  disk_threads_ = std::make_unique<DiskThreads>(*log_dirs_, shards_.size(), options.has_threads);
  if (options.has_threads) {
    // With several directories the wait for a reserve is limited, so its jobs must not queue behind a checkpoint.
    if (log_dirs_->several()) reserve_threads_ = std::make_unique<DiskThreads>(*log_dirs_, shards_.size(), true);
    disk_space_ = std::make_unique<DiskSpace>(*broker_shards_[kCatalogShard],
                                              reserve_threads_ ? *reserve_threads_ : *disk_threads_,
                                              [this](ShardId id) { background_[id]->run_overdue_retention(); });
    log_dir_failures_->use_reserve(*disk_space_);
  }
  verifier_ = std::make_unique<LogVerifier>(broker_shards_);
  log_starts_ = std::make_unique<storage::LogStarts>(shards_[kCatalogShard]->io(), *log_dirs_);
}

Result<void, std::string> Server::load_single_node(std::unique_ptr<CatalogReplay> replayed, const Options& options) {
  BrokerShard& first = shard(kCatalogShard);
  auto writer = std::make_unique<CatalogWriter>(first, *log_starts_, disk_space_.get());
  if (auto opened = writer->open(std::move(replayed)); !opened) return opened;
  catalog_writer_ = std::move(writer);
  planner_ = std::make_unique<ChangePlanner>(first, *catalog_writer_, first.services->quotas);
  producer_ids_ = std::make_unique<ProducerIdAllocator>(*catalog_writer_, config_.node_id);
  for (auto& here : broker_shards_)
    static_cast<LocalController&>(here->services->controller).attach(*planner_, *producer_ids_);
  RunOnShards run = run_before_loops(broker_shards_, options.has_threads);
  if (auto loaded = load_partitions(broker_shards_, catalog_writer_->snapshot(), run); !loaded) return loaded;
  for (auto& here : broker_shards_) here->notify_catalog_applied();
  catalog_writer_->start();
  if (!config_.token_secret_key.empty()) token_sweeper_ = std::make_unique<TokenSweeper>(first, *catalog_writer_);
  return {};
}

void Server::create_network_services() {
  DescriptorShares descriptors = share_descriptors(broker_shards_.size());
  ServerShard& first = shard(kCatalogShard);
  connection_limits_ = std::make_unique<ConnectionLimits>(
      first, first.services->quotas, links_.connections, descriptors.connections,
      std::min(descriptors.waiting, static_cast<size_t>(config_.socket_listen_backlog)));
  for (auto& here : broker_shards_) here->services->connections.use_limits(*connection_limits_);
  tls_watch_ = std::make_unique<TlsWatch>(first, links_.connections, first.services->sasl);
  listening_ = std::make_unique<Listening>(first, links_.connections, first.services->sasl, *tls_watch_);
  first.metadata_listeners.push_back(connection_limits_.get());
  first.metadata_listeners.push_back(listening_.get());
  static const MembershipStatus kNotAMember;
  const MembershipStatus& membership = config_.cluster.enabled ? member_->membership().status() : kNotAMember;
  first.provide(catalog_shard_.emplace(*log_starts_, disk_space_.get(), *verifier_, *connection_limits_, *tls_watch_,
                                       *listening_, membership));
}

std::shared_ptr<const CatalogSnapshot> Server::checkpoint_metadata() {
  if (config_.cluster.enabled) return shard(kCatalogShard).catalog;
  for (storage::LogDir* directory : log_dirs_->online())
    directory->update_checkpoints({checkpoint_of(catalog_writer_->metadata_log())});
  return catalog_writer_->snapshot();
}

void Server::start_maintenance() {
  auto checkpoint = [this] { return checkpoint_metadata(); };
  for (auto& here : broker_shards_)
    background_.push_back(std::make_unique<Background>(*here, *log_starts_, checkpoint, backgrounds_, *disk_threads_));
  for (auto& each : background_) backgrounds_.push_back(each.get());
  for (auto& each : background_) each->start();
  size_t disk = 0;
  for (const storage::LogDir* directory : log_dirs_->online()) {
    for (auto& here : broker_shards_)
      compactors_.push_back(std::make_unique<Compactor>(*here, *directory, disk, *compaction_scheduler_));
    ++disk;
  }
  for (auto& each : compactors_) each->start();
  verifier_->start();
  if (disk_space_) disk_space_->start();
  for (auto& each : shards_) shard(each->id()).start_tiering(*catalog_shard_);
}

void Server::use_tls(std::vector<ListenerTlsAtStart> loaded) { tls_at_start_ = std::move(loaded); }

Result<void, std::string> Server::listen() {
  if (config_.cluster.enabled) {
    member_->membership().join();
    return {};
  }
  if (auto bound = bind_listeners(); !bound) return bound;
  for (auto& here : broker_shards_) here->services->connections.start();
  ready_ = true;
  return {};
}

Result<void, std::string> Server::bind_listeners() {
  // Dynamic configuration may have taken a listener away.
  std::erase_if(tls_at_start_, [&](const ListenerTlsAtStart& each) {
    auto found = std::ranges::find(config_.listeners, each.listener, &ListenerConfig::name);
    return found != config_.listeners.end() && !listening_->is_wanted(*found);
  });
  tls_watch_->start(std::move(tls_at_start_));
  for (auto& each : broker_shards_) tls_watch_->fill(each->services->connections.tls_contexts());
  warn_of_lockouts(*broker_shards_[kCatalogShard]);
  for (auto& each : broker_shards_) each->services->sasl.start();
  if (auto opened = listening_->start(config_); !opened) return opened;
  // Not before: it may take long, and nobody has to wait for it.
  std::vector<std::string> leftovers;
  for (storage::LogDir* directory : log_dirs_->online())
    std::ranges::move(directory->take_leftovers(), std::back_inserter(leftovers));
  broker_shards_[kCatalogShard]->storage.deletions->delete_leftovers(std::move(leftovers));
  return {};
}

Result<void, std::string> Server::listen_metrics(const std::string& version) {
  if (!config_.metrics_listener) return {};
  std::vector<BrokerShard*> all;
  for (auto& here : broker_shards_) all.push_back(here.get());
  BrokerShard& here = *broker_shards_[kCatalogShard];
  ProcessFacts facts{.version = version,
                     .cluster_id = config_.cluster_id,
                     .node_id = config_.node_id,
                     .started_ms = here.shard.loop().wall_ms()};
  metrics_ = std::make_unique<HttpListener>(here, all, facts);
  auto bound = metrics_->listen(*config_.metrics_listener);
  if (!bound) {
    std::string why = metrics_listener_error(*config_.metrics_listener, bound.error());
    if (config_.metrics_listener_given) return std::unexpected(why);
    // Another broker was faster since the port was tried.
    log_warn("Metrics are not served: {}", why);
    metrics_.reset();
    return {};
  }
  log_info("Metrics on http://{}/metrics", bound->to_string());
  if (metrics_->serves_status_page()) log_info("Status page on http://{}/", bound->to_string());
  return {};
}

std::vector<Shard*> Server::shards() {
  std::vector<Shard*> all;
  for (auto& shard : shards_) all.push_back(shard.get());
  return all;
}

void Server::request_stop() { stop_.request(); }

}  // namespace pelton::broker
