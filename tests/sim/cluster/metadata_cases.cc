#include <string>
#include <vector>

#include "broker/api/services/services.h"
#include "broker/control/cluster/membership_status.h"
#include "broker/core/metadata/metadata_copy_file.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "storage/format/own_files.h"
#include "tests/sim/cluster/directed_cases.h"

namespace pelton::sim {
namespace {

std::string metadata_copy_path(Script& s) {
  const std::string name = storage::kMetadataCopyFile;
  return (s.machine(1).disk.exists("/data/" + name) ? "/data/" : "/more/") + name;
}

bool copy_has_topic(Script& s, const std::string& topic) {
  broker::CatalogReplay state(1, broker::BrokerConfig());
  return broker::read_metadata_copy(s.machine(1).disk, metadata_copy_path(s), kClusterId, &state) &&
         state.find(topic) != nullptr;
}

void metadata_copy_stays_current(Script& s) {
  SimDisk& disk = s.machine(1).disk;
  const auto create = [&](const std::string& topic) { s.controller.create_topic(topic, {BrokerIds{2}}, {}); };
  const auto await_copy = [&](const std::string& topic) {
    s.await("the copy to have " + topic, [&] { return copy_has_topic(s, topic); });
  };
  create("first");
  await_copy("first");

  s.require(disk.unlink(metadata_copy_path(s)).has_value(), "the copy is deleted");
  create("after-error");
  await_copy("after-error");

  s.cut(1, {kControllerMachine});
  s.run_for(2 * kSessionNs);
  create("in-snapshot");
  s.quorum.take_snapshot();
  s.mend(1, {kControllerMachine});
  await_copy("in-snapshot");

  for (int i = 0; i < 100; ++i) {
    s.controller.configure(ConfigOwner::kBroker, "9",
                           {{"filler" + std::to_string(i % 5), std::to_string(i) + std::string(30'000, 'x')}});
    s.run_for(20 * kMilli);
  }
  create("last");
  await_copy("last");
  s.await_healthy();
  s.run_for(5 * kSecond);
  const std::string path = metadata_copy_path(s);
  const std::string settled = disk.contents_of(path);
  s.require(settled.size() < 1'500'000, "the copy has dropped the overwritten values");
  s.run_for(10 * kSecond);
  s.crash(1, CrashKind::kPowerLoss);
  s.require(disk.contents_of(path) == settled, "the copy is durable, and an idle broker leaves it alone");
}

// A role is never newer than its shard's catalog, and is up to date when the broker reports that catalog as applied.
void check_roles(Script& s, int32_t id) {
  BrokerProcess& process = s.machine(id).process;
  const int64_t reported = process.shard(0).services->catalog_shard->membership.applied_end;
  for (ShardId shard = 0; shard < process.shard_count(); ++shard) {
    const broker::BrokerShard& here = process.shard(shard);
    const broker::TopicInfo* topic = here.catalog->find(s.route.topic);
    if (topic == nullptr) continue;
    here.partitions->for_each([&](broker::Partition& partition) {
      const broker::PartitionInfo& info = *topic->partition(partition.id().partition);
      s.require(partition.leader_epoch() <= info.leader_epoch, "no role is ahead of the catalog");
      s.require(reported < here.catalog->end_offset() || partition.replica()->has_applied(*topic, info),
                "the reported metadata is in effect");
    });
  }
}

void many_roles_change_in_steps(Script& s) {
  constexpr int32_t kPartitions = 16;
  const auto watch_until = [&](const auto& done) {
    for (int ms = 0; !done(); ++ms) {
      s.require(ms < 45'000, "the change takes effect");
      s.run_for(kMilli);
      for (const int32_t id : {2, 3}) check_roles(s, id);
    }
  };
  s.controller.create_topic(s.route.topic, std::vector<BrokerIds>(kPartitions, {1, 2, 3}), {});
  s.await_healthy();
  s.await_leader(1);
  s.route.partition = kPartitions - 1;
  s.commit("a");

  s.controller.configure(ConfigOwner::kTopic, s.route.topic, {{"retention.bytes", "1000000000"}});
  s.crash(1, CrashKind::kProcessKill);
  watch_until([&] {
    const broker::Partition* last = s.replica(2, s.route);
    return last != nullptr && last->is_leader() && last->config().retention_bytes == 1'000'000'000;
  });
  s.commit("b");
  s.start(1);
  s.await_healthy();
  s.require_log("ab");

  for (int32_t index = 0; index < kPartitions; ++index) s.controller.reassign({s.route.topic, index}, {1, 2});
  watch_until([&] {
    BrokerProcess& process = s.machine(3).process;
    size_t left = 0;
    for (ShardId shard = 0; shard < process.shard_count(); ++shard) left += process.shard(shard).partitions->size();
    return left == 0;
  });
  s.await_healthy();
}

}  // namespace

std::vector<DirectedCase> metadata_cases() {
  return {{"metadata_copy_stays_current", metadata_copy_stays_current},
          {"many_roles_change_in_steps", many_roles_change_in_steps}};
}

}  // namespace pelton::sim
