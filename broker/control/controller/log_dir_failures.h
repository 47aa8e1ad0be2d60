// LogDirFailures: what a disk that fails means for the broker, as in Apache Kafka: the log directory goes offline with
// all partitions in it, which have no leader any more, and the others serve. Only the next start looks at it again.
//
// In the directory that has the metadata log a log fails alone. When the metadata log itself fails, or no directory is
// left that takes partitions, the broker stops. In a cluster, a log fails alone if the broker has only one directory.
//
// Lifetime: that of the server. report() may be called on any shard; the rest belongs to the catalog's.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/disk_failure_listener.h"
#include "reactor/core/timer_wheel.h"
#include "storage/dir/log_dirs.h"

namespace pelton::broker {

class LogDirFailures final : public DiskFailureListener {
 public:
  // give_up: starts the process's stop, from any thread; may be null (a simulation looks on).
  using GiveUp = void (*)();
  LogDirFailures(const std::vector<std::unique_ptr<BrokerShard>>& shards, const storage::LogDirs& directories,
                 GiveUp give_up);
  ~LogDirFailures();

  bool report(BrokerShard& here, storage::LogDir& directory, SysError error) override;
  void metadata_log_failed() override;
  // The broker stops because of a failure: nobody has asked for it.
  bool gave_up() const { return gave_up_; }

 private:
  // Tells one shard that one directory is offline, once.
  struct News {
    News(LogDirFailures& its_failures, const storage::LogDir& its_directory);
    void arrived(Shard& shard);

    LogDirFailures& failures;
    const storage::LogDir& directory;
    SysError error;
    Message message;
  };

  void tell_catalog();
  void stop_broker();

  const std::vector<std::unique_ptr<BrokerShard>>& shards_;
  const storage::LogDirs& directories_;
  GiveUp stop_process_;
  bool gave_up_ = false;
  std::vector<std::unique_ptr<News>> news_;  // by directory and shard
  Timer again_ = Timer::bind<&LogDirFailures::tell_catalog>(this);
};

}  // namespace pelton::broker
