#include "broker/control/controller/log_dir_failures.h"

#include "broker/control/controller/leaders.h"
#include "broker/control/controller/writer.h"
#include "broker/replica/partition/partition_set.h"
#include "reactor/base/log.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kResubmitNs = 1'000'000'000;

}  // namespace

LogDirFailures::News::News(LogDirFailures& its_failures, const storage::LogDir& its_directory)
    : failures(its_failures), directory(its_directory), message(Message::bind<&News::arrived>(this)) {}

LogDirFailures::LogDirFailures(const std::vector<std::unique_ptr<BrokerShard>>& shards,
                               const storage::LogDirs& directories, GiveUp give_up)
    : shards_(shards), directories_(directories), stop_process_(give_up) {
  for (storage::LogDir* directory : directories.online()) {
    for (size_t shard = 0; shard < shards.size(); ++shard) news_.push_back(std::make_unique<News>(*this, *directory));
  }
}

LogDirFailures::~LogDirFailures() { shards_[kCatalogShard]->shard.loop().timers().cancel(again_); }

bool LogDirFailures::report(BrokerShard& here, storage::LogDir& directory, SysError error) {
  // A member of a cluster has no metadata log, so it can do without any directory but its only one.
  bool needed = !here.config.cluster.enabled || !directories_.several();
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

void LogDirFailures::News::arrived(Shard& shard) {
  shard.context<BrokerShard>().partitions->fail_in(directory, error);
  if (shard.id() == kCatalogShard) failures.tell_catalog();
}

void LogDirFailures::tell_catalog() {
  BrokerShard& here = *shards_[kCatalogShard];
  if (here.stopping) return;
  if (directories_.ids().empty()) {
    log_error("All log directories are offline; shutting down");
    return stop_broker();
  }
  if (here.catalog_writer == nullptr) return;  // The heartbeats report the directory to the controller.
  auto refused = here.catalog_writer->submit(std::make_unique<LostLogDirChange>(here));
  if (refused != nullptr) here.shard.loop().timers().start(again_, here.shard.loop().now_ns() + kResubmitNs);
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
