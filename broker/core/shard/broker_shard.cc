#include "broker/core/shard/broker_shard.h"

#include <utility>

#include "broker/core/common/descriptors.h"
#include "broker/core/config/shared_budgets.h"
#include "broker/core/shard/delay_history.h"
#include "broker/core/shard/inbound_peers.h"
#include "broker/core/shard/stall_reporter.h"
#include "storage/producer/producer_budget.h"

namespace pelton::broker {

BrokerShard::BrokerShard(Shard& its_shard, const BrokerConfig& its_config,
                         const storage::LogDirs& its_log_dirs,
                         DiskFailureListener& its_disk_failures, const std::vector<std::unique_ptr<BrokerShard>>& peers)
    : shard(its_shard),
      config(config_),
      log_dirs(its_log_dirs),
      disk_failures(its_disk_failures),
      budgets(peers.empty()
                  ? std::shared_ptr<SharedBudgets>(new SharedBudgets(shared_budgets(its_config, its_shard.count())))
                  : peers.front()->budgets),
      inbound_peers(peers.empty() ? std::make_shared<InboundPeers>() : peers.front()->inbound_peers),
      storage(its_shard, share_descriptors(its_shard.count()).segments),
      notices(its_shard.loop()),
      delays(std::make_unique<DelayHistory>()),
      stall_reporter(std::make_unique<StallReporter>(its_shard, *delays, config_.slow_request_ms)),
      config_(its_config),
      peers_(peers) {
  shard.set_context(this);
  storage.producer_budget =
      peers.empty() ? std::make_shared<storage::ProducerBudget>(memory_budgets(config, shard.count()).producers)
                    : peers.front()->storage.producer_budget;
}

BrokerShard::~BrokerShard() = default;

void BrokerShard::use_catalog(std::shared_ptr<const CatalogSnapshot> newest) {
  bool same = catalog != nullptr && catalog->broker_config() == newest->broker_config();
  if (!same) config_ = *newest->broker_config();
  catalog = std::move(newest);
  kept_metadata.clear();
  if (same) return;
  for (MetadataListener* listener : metadata_listeners) listener->on_config_changed();
}

void BrokerShard::notify_catalog_applied() {
  for (MetadataListener* listener : metadata_listeners) listener->on_catalog_applied(*this);
}

}  // namespace pelton::broker
