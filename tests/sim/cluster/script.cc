#include "tests/sim/cluster/script.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "broker/replica/partition/lacking_replicas.h"
#include "broker/replica/partition/partition.h"
#include "broker/replica/partition/replica.h"
#include "storage/log/core/log_compaction.h"
#include "tests/sim/cluster/replica_checks.h"

namespace pelton::sim {

void Script::require(bool holds, const std::string& what) const {
  if (!holds) report.fail("expected that " + what);
}

void Script::create(Configs configs) {
  controller.create_topic(route.topic, {{1, 2, 3}}, std::move(configs));
  await_healthy();
  await_leader(1);
}

void Script::create_differing_copies(const BrokerIds& uncompacted) {
  create({{"cleanup.policy", "compact"}, {"internal.segment.bytes", "100"}, {"min.cleanable.dirty.ratio", "1"}});
  for (const char* letter : {"a", "a", "b", "c"}) commit(letter);
  // The restart also empties the journals and the read windows, which hold intact copies.
  for (const int32_t id : uncompacted) shut_down(id);
  controller.configure(ConfigOwner::kTopic, route.topic, {{"min.cleanable.dirty.ratio", "0"}});
  for (const int32_t id : kBrokerIds) {
    if (!has(uncompacted, id)) await("compaction", [&] { return stored(id) == "abc"; });
  }
  controller.configure(ConfigOwner::kTopic, route.topic, {{"min.cleanable.dirty.ratio", "1"}});
  for (const int32_t id : uncompacted) start(id);
  await_healthy();
}

void Script::cause_refills(const BrokerIds& uncompacted) {
  for (const int32_t id : uncompacted) flip_bit(id, 0, BatchField::kRecords);
  for (const int32_t id : uncompacted) replica(id, route)->report_damage({0, 1});
  await("the need for a refill", [&] {
    return std::ranges::any_of(uncompacted, [&](int32_t id) {
      broker::Partition* copy = replica(id, route);
      return copy == nullptr || copy->replica()->condition().refill().exists() || !has(state().isr, id);
    });
  });
}

std::vector<uint8_t> Script::batch(std::string_view letters, const proto::BatchOptions& options) const {
  proto::BatchBuilder builder(options);
  for (size_t i = 0; i < letters.size(); ++i) {
    Bytes letter = as_bytes(letters.substr(i, 1));
    builder.append(world.wall_ms(), letter, letter);
  }
  std::vector<uint8_t> bytes;
  CHECK(builder.build(bytes).has_value());
  return bytes;
}

void Script::commit(std::string_view letters) { caller.call_leader(route, append_request(route, batch(letters), -1)); }

void Script::append(int32_t broker, std::string_view letters) {
  proto::ErrorCode error = caller.call(broker, append_request(route, batch(letters), 1)).error;
  require(error == proto::ErrorCode::kNone,
          fmt::format("broker {} appends {}, but got error {}", broker, letters, wire(error)));
}

std::string Script::read(int32_t broker) {
  const std::optional<std::string> letters = try_read(broker, 0);
  require(letters.has_value(), "a fetch succeeds");
  return *letters;
}

std::optional<std::string> Script::try_read(int32_t broker, int64_t offset) {
  std::string letters;
  bool corrupt = false;
  bool has_batches = false;
  auto collect = [&](Bytes bytes) {
    has_batches = !bytes.empty();
    proto::BatchIterator batches(bytes);
    while (auto next = batches.next()) {
      corrupt = next->crc() != next->computed_crc();
      if (corrupt) return;
      proto::RecordIterator records = next->records();
      for (proto::RecordView record; records.next(record);) letters += as_text(*record.value);
    }
  };
  const TransactionResponse response = caller.call(broker, read_request(route, offset, collect));
  const bool must_wait = !has_batches && offset < response.offset;
  return response.error != proto::ErrorCode::kNone || must_wait || corrupt ? std::nullopt : std::optional(letters);
}

std::string Script::stored(int32_t broker) {
  await("an open log", [&] {
    return replica(broker, route) != nullptr && !replica(broker, route)->log().compaction().has_unfinished_swap();
  });
  std::string letters;
  for (const auto& [offset, record] : stored_records(*this, broker, route)) {
    std::optional<int16_t> marker = proto::control_type(as_bytes(record.key));
    letters += !marker ? record.value : *marker == static_cast<int16_t>(proto::ControlType::kCommit) ? "+" : "-";
  }
  return letters;
}

int64_t Script::log_start(int32_t broker) { return replica(broker, route)->log().log_start_offset(); }

void Script::require_log(std::string_view letters) {
  compare_replicas(*this);
  for (int32_t id : state().replicas) {
    std::string found = stored(id);
    require(found == letters, fmt::format("broker {} has '{}', but it has '{}'", id, letters, found));
  }
}

void Script::accept_loss(int32_t broker) {
  for (int attempts = 0;; ++attempts) {
    await("an open log", [&] { return replica(broker, route) != nullptr; });
    const auto lack = broker::lack_of(*replica(broker, route));
    if (!lack) return;
    require(attempts < 120, "the loss is accepted");
    replica(broker, route)->accept_loss(lack->span);
    run_for(500 * kMilli);
  }
}

void Script::await_in_file(int32_t broker, int64_t offset) {
  await("the batch in its file", [&] {
    broker::Partition* partition = replica(broker, route);
    return partition == nullptr ||
           partition->log().file_end().offset > std::min(offset, partition->log().written_end().offset - 1);
  });
}

StoredBatch Script::batch_at(int32_t broker, int64_t offset) {
  await_in_file(broker, offset);
  for (const StoredBatch& each : damage.batches(broker, route)) {
    if (each.next_offset > offset) return each;
  }
  report.fail(fmt::format("broker {} has no batch with offset {}", broker, offset));
}

void Script::await_intact(int32_t broker) {
  await(fmt::format("broker {} to heal its damage", broker), [&] { return is_intact(broker); });
}

void Script::await_isr(BrokerIds isr) {
  await(fmt::format("the ISR {}", isr), [&] { return std::ranges::is_permutation(isr, state().isr); });
}

void Script::await_leader(int32_t broker) {
  await(fmt::format("broker {} to lead", broker), [&] {
    broker::Partition* partition = replica(broker, route);
    if (partition == nullptr || !partition->is_leader() || partition->leader_epoch() != state().leader_epoch)
      return false;
    BrokerProcess& process = machine(broker).process;
    for (ShardId shard = 0; shard < process.shard_count(); ++shard) {
      const broker::PartitionInfo* info = process.shard(shard).catalog->find_partition(route.topic, route.partition);
      if (info == nullptr || info->leader_epoch != state().leader_epoch) return false;
    }
    return true;
  });
}

void Script::move_leader(int32_t broker) {
  controller.elect(route, {.preferred = broker});
  await_leader(broker);
}

void Script::shut_down(int32_t broker) {
  BrokerProcess& process = machine(broker).process;
  process.request_stop(BrokerProcess::Exit::kDestroy);
  await("a shutdown", [&] { return !process.running(); });
  require(process.stopped_clean(), "the shutdown is clean");
}

void Script::cut(MachineId machine_id, const std::vector<MachineId>& peers) {
  report.note(fmt::format("{} is cut off from {}", machine_id, peers));
  for (MachineId peer : peers) {
    network.block(machine_id, peer);
    network.block(peer, machine_id);
  }
}

void Script::mend(MachineId machine_id, const std::vector<MachineId>& peers) {
  report.note(fmt::format("{} reaches {} again", machine_id, peers));
  for (MachineId peer : peers) {
    network.unblock(machine_id, peer);
    network.unblock(peer, machine_id);
  }
}

}  // namespace pelton::sim
