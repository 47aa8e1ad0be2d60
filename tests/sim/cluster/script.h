// The steps that directed cases are written in. Each step runs the cluster until it is complete.
//
// The steps act on one partition, `route`. Its records are single letters, so a text describes a batch or a log.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/records/batch_builder.h"
#include "tests/sim/cluster/damage.h"
#include "tests/sim/cluster/requests.h"

namespace pelton::sim {

class Script : public Cluster {
 public:
  using Cluster::Cluster;

  Caller caller{*this};
  Damage damage{*this};
  Route route{"topic"};

  const PartitionState& state() const { return controller.partition(route); }
  void require(bool holds, const std::string& what) const;

  // Creates the topic on brokers 1, 2 and 3, with broker 1 as its leader.
  void create(Configs configs = {});
  // Creates it as a compacted topic with the records "abc" at offsets 1 to 3. The followers `uncompacted` still have an
  // older "a" at offset 0, so the leader cannot repair that batch.
  void create_differing_copies(const BrokerIds& uncompacted);
  // Damages that batch, and waits until one of the brokers has found that it needs a refill.
  void cause_refills(const BrokerIds& uncompacted);
  // Each letter becomes the key and the value of a record.
  std::vector<uint8_t> batch(std::string_view letters, const proto::BatchOptions& options = {}) const;
  // Writes to the leader with acks=all.
  void commit(std::string_view letters);
  // Writes to the broker with acks=1.
  void append(int32_t broker, std::string_view letters);
  // Returns what the broker serves to a consumer.
  std::string read(int32_t broker);
  // Returns the letters that one fetch has from the offset on, or nothing after an error or a wrong CRC, or if
  // the consumer has to wait.
  std::optional<std::string> try_read(int32_t broker, int64_t offset);
  // Returns what the broker has in its segment files, with + for a commit marker and - for an abort marker.
  std::string stored(int32_t broker);
  int64_t log_start(int32_t broker);
  // Waits until all replicas agree, and requires these contents.
  void require_log(std::string_view letters);

  // These act on the broker's copy of the batch that holds the offset.
  void await_in_file(int32_t broker, int64_t offset);
  StoredBatch batch_at(int32_t broker, int64_t offset);
  void flip_bit(int32_t broker, int64_t offset, BatchField field, uint64_t bit = 0) {
    damage.flip_bit(batch_at(broker, offset), field, bit);
  }
  void make_unreadable(int32_t broker, int64_t offset) { damage.make_unreadable(batch_at(broker, offset)); }
  bool is_intact(int32_t broker) const { return damage.is_intact(broker, route); }
  void await_intact(int32_t broker);
  // Does for one replica what `pelton-cli partition accept-loss` does, and waits until it lacks nothing.
  void accept_loss(int32_t broker);

  void await_isr(BrokerIds isr);
  // Waits until the controller has elected the broker and the broker knows it.
  void await_leader(int32_t broker);
  void move_leader(int32_t broker);
  void shut_down(int32_t broker);
  // These two act on both directions.
  void cut(MachineId machine_id, const std::vector<MachineId>& peers);
  void mend(MachineId machine_id, const std::vector<MachineId>& peers);
};

}  // namespace pelton::sim
