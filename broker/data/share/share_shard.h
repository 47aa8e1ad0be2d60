// ShareShard holds what share delivery keeps on one shard: the share partitions of the logs that the shard owns, and
// the sessions of its connections.
//
// ServerShard owns it until the event loop has stopped. Without share consumers it allocates nothing and runs no timer.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string_view>
#include <tuple>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/metadata_listener.h"
#include "broker/core/shard/sharded.h"
#include "broker/data/dead_letter/dead_letter_sink.h"
#include "broker/data/share/batch_scan.h"
#include "broker/data/share/share_counters.h"
#include "broker/data/share/share_sessions.h"
#include "broker/data/share/share_subscription.h"
#include "reactor/base/log.h"
#include "reactor/net/send_queue.h"

namespace pelton::broker {
class ProduceShard;
class RemoteReader;
}  // namespace pelton::broker

namespace pelton::broker::share {

class SharePartition;

class ShareShard final : public MetadataListener {
 public:
  ShareShard(BrokerShard& here, const Sharded<ShareShard>& all, ShareStateChannel& channel,
             DeadLetterSink& dead_letters, ProduceShard& produce, ShareSubscriptions& subscriptions,
             const SendOptions& send_options, RemoteReader* remote = nullptr);
  ShareShard(const ShareShard&) = delete;
  ShareShard& operator=(const ShareShard&) = delete;
  ~ShareShard();

  ShareCounters& counters() { return counters_; }
  [[nodiscard]] const ShareCounters& counters() const { return counters_; }
  ShareSessions& sessions() { return sessions_; }
  void on_catalog_applied(BrokerShard& here) override;

  // Returns null if the share partition is not in memory.
  SharePartition* find(std::string_view group_id, const PartitionId& id);
  // Returns whether the share partition is in memory, or the broker's budget has room for it.
  bool admits(std::string_view group_id, const PartitionId& id);
  SharePartition& find_or_add(std::string_view group_id, const PartitionId& id);
  // Destroys the share partition.
  void drop(SharePartition& partition);

  // Releases the records of an ended session on all shards.
  void release_locks(const ShareSession& session);
  // Makes records available again that were acquired on the shard `owner`, and will not be sent.
  void undo(ShardId owner, std::shared_ptr<const ShareSession> session, const PartitionId& id,
            std::vector<AcquiredRange> ranges);

  // The other classes of this folder use the rest.
  [[nodiscard]] BrokerShard& here() const { return here_; }
  [[nodiscard]] const Sharded<ShareShard>& all() const { return all_; }
  [[nodiscard]] ShareStateChannel& channel() const { return channel_; }
  [[nodiscard]] DeadLetterSink& dead_letters() const { return dead_letters_; }
  [[nodiscard]] ProduceShard& produce() const { return produce_; }
  [[nodiscard]] const SendOptions& send_options() const { return send_options_; }
  // Returns null without tiered storage.
  [[nodiscard]] RemoteReader* remote() const { return remote_; }
  [[nodiscard]] SessionUsage& session_usage() const { return all_[0].session_usage_; }
  [[nodiscard]] ShareSubscriptions& subscriptions() const { return subscriptions_; }
  // The watch is told once, when the next catalog has been applied.
  void watch_catalog(PartitionWatch& watch) { catalog_watches_.push_back(watch); }
  BatchScan& scan() { return scan_; }
  size_t& loads_in_flight() { return loads_in_flight_; }
  // Logs a problem with the state of a share partition, at a limited rate.
  void warn(const ShareKey& key, std::string_view problem, proto::ErrorCode error);

 private:
  using Key = std::tuple<std::string_view, PartitionId>;  // The view points into the share partition.
  using Task = std::function<void(ShareShard& there)>;

  void run_on(ShardId shard, Task task);

  BrokerShard& here_;
  const Sharded<ShareShard>& all_;
  ShareStateChannel& channel_;
  DeadLetterSink& dead_letters_;
  ProduceShard& produce_;
  ShareSubscriptions& subscriptions_;
  const SendOptions& send_options_;
  RemoteReader* remote_;
  ShareCounters counters_;
  SessionUsage session_usage_;  // Only that of shard 0 is used.
  size_t max_partition_bytes_;
  std::atomic<size_t> partition_bytes_ = 0;  // That of shard 0 counts the share partitions of all shards.
  ShareSessions sessions_{*this};
  std::map<Key, std::unique_ptr<SharePartition>> partitions_;
  PartitionWatches catalog_watches_;
  size_t loads_in_flight_ = 0;
  BatchScan scan_;
  LogLimiter warnings_;
};

}  // namespace pelton::broker::share
