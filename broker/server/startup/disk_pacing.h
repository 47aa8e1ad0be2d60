// DiskPacing connects the shards and the cgroup's I/O limits to the schedulers of the disks, and keeps
// pelton.disk.step.us applied to them.
//
// The server owns it, and it belongs to kCatalogShard.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>

#include "broker/core/shard/metadata_listener.h"

namespace pelton::broker {

class DiskPacing final : public MetadataListener {
 public:
  // Call it before the shards run. `min_step_bytes` is for simulations.
  DiskPacing(std::span<const std::unique_ptr<BrokerShard>> shards, std::optional<uint64_t> min_step_bytes);

  void on_config_changed() override;

 private:
  const BrokerShard& here_;
};

}  // namespace pelton::broker
