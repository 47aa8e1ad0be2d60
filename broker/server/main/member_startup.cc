#include "broker/server/main/member_startup.h"

#include <algorithm>
#include <utility>

#include "broker/api/services/services.h"
#include "broker/control/cluster/generations.h"
#include "broker/control/remote/remote_controller.h"
#include "broker/network/net/connection_set.h"
#include "broker/replica/directories/directory_shard.h"
#include "broker/replica/maintenance/disk_space.h"
#include "broker/server/main/server.h"
#include "broker/server/startup/log_startup.h"
#include "reactor/base/log.h"

namespace pelton::broker {

MemberStartup::MemberStartup(Server& server, MemberDirectories directories, bool has_threads, void (*give_up)())
    : server_(server),
      first_(server.shard(kCatalogShard)),
      directories_(std::move(directories)),
      pause_(server.broker_shards_, has_threads) {
  auto empty = CatalogReplay(first_.shard.count(), server.config()).snapshot();
  for (auto& here : server.broker_shards_) here->catalog = empty;
  Membership::Hooks hooks;
  hooks.directories_ready = [this] {
    return std::ranges::all_of(server_.broker_shards_,
                               [](const auto& here) { return here->services->directories.ready(); });
  };
  hooks.published = [this] {
    if (server_.disk_space_) server_.disk_space_->note_metadata_change();
  };
  hooks.heartbeat_ended = [this](bool accepted) { server_.has_controller_ = accepted; };
  hooks.session_timeout = [this](int32_t timeout_ms) { server_.session_timeout_ms_ = timeout_ms; };
  hooks.prepare = [this](const BrokerRegistration* previous) {
    Result<Uuid, std::string> incarnation;
    pause_.during([&] { incarnation = begin_generation(first_.shard.io(), first_.log_dirs, previous); });
    return incarnation;
  };
  hooks.load = [this](const std::shared_ptr<const CatalogSnapshot>& catalog) {
    Result<void, std::string> outcome;
    pause_.during([&] { outcome = load(catalog); });
    return outcome;
  };
  hooks.serve = [this] { pause_.during([this] { serve(); }); };
  hooks.failed = [this, give_up](std::string reason) {
    log_error("{}: {}", server_.ready() ? "Leaving the cluster" : "Cannot join the cluster", reason);
    server_.failure_ = std::move(reason);
    if (give_up != nullptr) give_up();
  };
  auto& controller = static_cast<RemoteController&>(first_.services->controller);
  membership_ = Membership::create(first_, server.links_.peers, controller.producer_ids(),
                                   directories_.previous_epoch(first_.log_dirs), std::move(hooks));
}

// The listeners are bound here, because clients may connect as soon as another broker sees this one unfenced.
Result<void, std::string> MemberStartup::load(const std::shared_ptr<const CatalogSnapshot>& catalog) {
  logs_ = Logs::kPartlyLoaded;
  if (auto claimed = directories_.claim(first_); !claimed) return claimed;
  for (auto& here : server_.broker_shards_) here->broker_epoch = membership_->status().broker_epoch;
  auto run = [this](const ShardWork& work) { pause_.on_each_shard(work); };
  if (auto loaded = load_partitions(server_.broker_shards_, catalog, run); !loaded) return loaded;
  logs_ = Logs::kLoaded;
  pause_.on_each_shard(&BrokerShard::notify_catalog_applied);
  server_.start_maintenance();
  return server_.bind_listeners();
}

void MemberStartup::serve() {
  pause_.on_each_shard([](BrokerShard& here) { here.services->connections.start(); });
  server_.ready_ = true;
}

Status MemberStartup::renew_markers() {
  return directories_.renew_markers(first_.shard.io().files(), first_.log_dirs, membership_->status().broker_epoch);
}

}  // namespace pelton::broker
