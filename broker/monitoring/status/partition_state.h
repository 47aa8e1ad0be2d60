// Reads a partition for the status page. It never opens a log, and it does no I/O.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>

#include "broker/api/services/services.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/tiering/tiering_shard.h"

namespace pelton::broker::status {

struct PartitionState {
  enum class Kind : uint8_t { kOnline, kUnopened, kOffline, kRemote };
  struct Extent {
    int64_t log_start = 0;
    int64_t last_stable = 0;
    int64_t high_watermark = 0;
    int64_t log_end = 0;
    uint64_t bytes = 0;
  };

  // A null partition has been deleted or could not be created. It counts as offline.
  static PartitionState of(Partition* partition) {
    if (partition == nullptr) return {};
    const storage::Log& log = partition->log();
    if (log.unopened()) return {.kind = Kind::kUnopened, .directory = log.home()};
    PartitionState state{.kind = log.failed() ? Kind::kOffline : Kind::kOnline, .directory = log.home()};
    if (!log.offline()) {
      state.extent = {log.log_start_offset(), partition->last_stable().offset, partition->high_watermark().offset,
                      log.written_end().offset, log.size_bytes()};
    }
    return state;
  }

  // The partition is remote if only other brokers have a replica.
  static PartitionState of(const BrokerShard& here, const TopicInfo& topic, const PartitionInfo& info) {
    const bool remote =
        here.config.cluster.has_other_brokers() && std::ranges::count(info.replicas, here.config.node_id) == 0;
    return remote ? PartitionState{.kind = Kind::kRemote} : of(here.partitions->find(topic.id, info.index));
  }

  std::string_view name() const {
    if (kind == Kind::kRemote) return "remote";
    if (kind == Kind::kOnline) return "online";
    return kind == Kind::kUnopened ? "unopened" : "offline";
  }

  Kind kind = Kind::kOffline;
  const storage::LogDir* directory = nullptr;
  std::optional<Extent> extent;  // It is empty if the log has not been loaded.
};

inline std::optional<TieringStatus> tiering_of(const BrokerShard& here, Uuid topic_id, int32_t index) {
  Partition* partition = here.services->tiering != nullptr ? here.partitions->find(topic_id, index) : nullptr;
  return partition != nullptr ? here.services->tiering->status(*partition) : std::nullopt;
}

}  // namespace pelton::broker::status
