#include <string>
#include <vector>

#include "broker/core/metadata/metadata_copy_file.h"
#include "tests/sim/cluster/directed_cases.h"

namespace pelton::sim {
namespace {

std::string metadata_copy_path(Script& s) {
  const std::string name = broker::kMetadataCopyFile;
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

}  // namespace

std::vector<DirectedCase> metadata_cases() { return {{"metadata_copy_stays_current", metadata_copy_stays_current}}; }

}  // namespace pelton::sim
