#include "broker/replica/maintenance/log_dir_failures.h"

#include <cerrno>
#include <utility>

#include "broker/core/request/controller_client.h"
#include "broker/replica/maintenance/disk_space.h"
#include "broker/replica/partition/partition_set.h"
#include "reactor/base/log.h"
#include "storage/dir/disk_probe.h"
#include "storage/file/lookup_files.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kResubmitNs = 1'000'000'000;
// Two probes that are closer together count as one.
constexpr uint64_t kSecondProbeNs = 1'000'000'000;

}  // namespace

LogDirFailures::News::News(LogDirFailures& its_failures, const storage::LogDir& its_directory)
    : failures(its_failures), directory(its_directory), message(Message::bind<&News::arrived>(this)) {}

LogDirFailures::LogDirFailures(Shard& first, const Sharded<ControllerClient>& controllers,
                               const storage::LogDirs& directories, GiveUp give_up)
    : first_(first), controllers_(controllers), directories_(directories), stop_process_(give_up) {
  for (storage::LogDir* directory : directories.online()) {
    probes_.try_emplace(directory);
    for (ShardId shard = 0; shard < first.count(); ++shard) news_.push_back(std::make_unique<News>(*this, *directory));
  }
}

LogDirFailures::~LogDirFailures() {
  first_.loop().timers().cancel(again_);
  first_.loop().timers().cancel(second_probe_);
}

// A member of a cluster has no metadata log, so it can do without any directory but its only one.
bool LogDirFailures::is_needed(const BrokerShard& here, const storage::LogDir& directory) const {
  const bool needed = here.config.cluster.owns_metadata_log() || !directories_.several();
  return needed && &directory == &directories_.metadata() && !directory.offline();
}

bool LogDirFailures::report(BrokerShard& here, storage::LogDir& directory, SysError error) {
  if (is_needed(here, directory)) {
    if (storage::says_disk_failed(error)) probe(here, directory);
    return false;
  }
  // A file that was removed says nothing about the disk, unless the whole log directory is gone.
  if (error.code == ENOENT && !directory.offline() && here.shard.io().files().exists(directory.path())) return false;
  take_offline(here, directory, error);
  return true;
}

void LogDirFailures::take_offline(BrokerShard& here, storage::LogDir& directory, SysError error) {
  if (!directory.take_offline()) return;
  log_error("Log directory {} and its partitions are offline: {}. Repair or remount the disk, then restart the broker",
            directory.path(), to_string(error));
  ShardId shard = 0;
  for (auto& news : news_) {
    if (&news->directory != &directory) continue;
    news->error = error;
    here.shard.send(shard++, news->message);
  }
}

void LogDirFailures::report_unreadable(BrokerShard& here, FileFd file) {
  if (here.config.cluster.can_refill_logs()) here.partitions->read_watch().report({&file, 1}, /*hanging=*/false);
}

void LogDirFailures::probe(BrokerShard& here, storage::LogDir& directory) {
  if (!here.config.cluster.has_other_brokers() || here.stopping || directory.offline()) return;
  Probe& state = probes_.at(&directory);
  if (state.running.exchange(true)) return;
  here.storage.files->work().run(
      directory.path() + "/.disk-probe", nullptr,
      [path = directory.path()](FileSystem& files) {
        return storage::has_disk_failed(files, path) ? sys_error(EIO) : Status();
      },
      [this, &here, &directory](Status works) { on_probed(here, directory, works.has_value()); });
}

void LogDirFailures::probe_again() { probe(first_.context<BrokerShard>(), directories_.metadata()); }

void LogDirFailures::on_probed(BrokerShard& here, storage::LogDir& directory, bool works) {
  Probe& state = probes_.at(&directory);
  const uint64_t now_ns = here.shard.loop().now_ns();
  const std::optional<uint64_t> failed_ns = state.failed_ns;
  state.failed_ns = works ? std::nullopt : std::optional(failed_ns.value_or(now_ns));
  state.running = false;
  if (works || here.stopping) return;
  if (!is_needed(here, directory) || now_ns >= failed_ns.value_or(now_ns) + kSecondProbeNs) {
    return take_offline(here, directory, {EIO});
  }
  here.calls.post(kCatalogShard, [this](BrokerShard& first) {
    if (!second_probe_.active()) first.start_timer(second_probe_, kSecondProbeNs);
  });
  if (failed_ns) return;
  log_error(
      "The disk of log directory {} has failed: it can be neither read nor written. Its replicas are offline, and the "
      "broker exits unless the disk works again at once. Repair or remount the disk, then restart the broker",
      directory.path());
  for (ShardId shard = 0; shard < here.shard.count(); ++shard) {
    here.calls.post(shard, [&directory](BrokerShard& there) {
      if (!there.stopping) there.partitions->fail_in(directory, {EIO});
    });
  }
}

void LogDirFailures::report_full(BrokerShard& here, const storage::LogDir& directory, bool blocks_retention) {
  if (disk_space_ != nullptr) disk_space_->report_full(here, directory, blocks_retention);
}

void LogDirFailures::News::arrived(Shard& shard) {
  shard.context<BrokerShard>().partitions->fail_in(directory, error);
  if (shard.id() != kCatalogShard) return;
  failures.tell_catalog();
  // Another directory may be on the same disk. If it is idle, the controller would keep assigning partitions to it.
  for (storage::LogDir* other : failures.directories_.online()) failures.probe(shard.context<BrokerShard>(), *other);
}

void LogDirFailures::tell_catalog() {
  BrokerShard& here = first_.context<BrokerShard>();
  if (here.stopping) return;
  if (directories_.ids().empty()) {
    log_error("All log directories are offline; shutting down");
    return stop_broker();
  }
  if (controllers_[kCatalogShard].report_failed_directories()) return;
  here.start_timer(again_, kResubmitNs);
}

void LogDirFailures::metadata_log_failed() {
  log_error("The metadata log in {} failed; shutting down. Check the disk, then restart the broker to recover the log",
            directories_.metadata().path());
  stop_broker();
}

void LogDirFailures::stop_broker() {
  gave_up_ = true;
  if (stop_process_ != nullptr) stop_process_();
}

}  // namespace pelton::broker
