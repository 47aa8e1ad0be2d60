#include "broker/server/startup/disk_pacing.h"

#include "broker/core/shard/broker_shard.h"
#include "reactor/linux/cgroup.h"
#include "reactor/linux/device_load.h"
#include "storage/dir/log_dirs.h"
#include "storage/file/commit_choice.h"
#include "storage/file/disk_job.h"
#include "storage/log/write/log_deletion.h"

namespace pelton::broker {

DiskPacing::DiskPacing(std::span<const std::unique_ptr<BrokerShard>> shards, std::optional<uint64_t> min_step_bytes)
    : here_(*shards[kCatalogShard]) {
  for (const storage::LogDir* directory : here_.log_dirs.online()) {
    const std::shared_ptr<storage::DiskScheduler>& disk = directory->scheduler;
    if (min_step_bytes) disk->set_min_step_bytes(*min_step_bytes);
    if (here_.shard.io().has_real_time()) {
      disk->set_limits(open_cgroup_io_limits(disk->device()));
      disk->commit_choice().set_device_counter([device = disk->device()] { return posix::device_bytes(device); });
    }
    const std::shared_ptr<ReadPacer> reads = storage::make_read_pacer(disk);
    for (const std::unique_ptr<BrokerShard>& shard : shards) {
      shard->storage.deletions->use_scheduler(directory->path(), disk);
      shard->shard.io().pace_reads(disk->device(), reads);
    }
  }
  DiskPacing::on_config_changed();
}

void DiskPacing::on_config_changed() {
  for (const storage::LogDirs::Place& place : here_.log_dirs.places()) {
    if (place.directory) place.directory->scheduler->set_step_us(here_.config.disk_step_us);
  }
}

}  // namespace pelton::broker
