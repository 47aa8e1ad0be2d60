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

LogDirFailures::~LogDirFailures() { first_.loop().timers().cancel(again_); }

bool LogDirFailures::report(BrokerShard& here, storage::LogDir& directory, SysError error) {
  // A member of a cluster has no metadata log, so it can do without any directory but its only one.
  bool needed = here.config.cluster.owns_metadata_log() || !directories_.several();
  if (needed && &directory == &directories_.metadata()) return false;
  // A file that was removed says nothing about the disk, unless the whole log directory is gone.
  if (error.code == ENOENT && !directory.offline() && here.shard.io().files().exists(directory.path())) return false;
  if (!directory.take_offline()) return true;
  log_error("Log directory {} and its partitions are offline: {}. Repair or remount the disk, then restart the broker",
            directory.path(), to_string(error));
  ShardId shard = 0;
  for (auto& news : news_) {
    if (&news->directory != &directory) continue;
    news->error = error;
    here.shard.send(shard++, news->message);
  }
  return true;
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
      [this, &here, &directory, &state](Status works) {
        const bool had_failed = std::exchange(state.failed, !works);
        state.running = false;
        if (!works && !here.stopping) on_disk_failed(here, directory, /*is_news=*/!had_failed);
      });
}

void LogDirFailures::on_disk_failed(BrokerShard& here, storage::LogDir& directory, bool is_news) {
  if (report(here, directory, {EIO})) return;
  if (is_news) {
    log_error(
        "The disk of log directory {} has failed: it can be neither read nor written. Its replicas are offline and "
        "leave "
        "the ISR. Repair or remount the disk, then restart the broker",
        directory.path());
  }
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
  if (shard.id() == kCatalogShard) failures.tell_catalog();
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
