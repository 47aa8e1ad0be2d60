// LogDirFailures: what a disk that fails means for the broker, as in Apache Kafka: the log directory goes offline with
// all partitions in it, which have no leader any more, and the others serve. Only the next start looks at it again.
//
// In the directory that has the metadata log a log fails alone. When the metadata log itself fails, or no directory is
// left that takes partitions, the broker stops. In a cluster, a log fails alone if the broker has only one directory.
// If a probe finds that its whole disk has failed, all logs fail, and are loaded again when the disk works. If the next
// probe agrees, the directory goes offline too, because the controller would keep assigning partitions to the broker.
//
// Lifetime: that of the server. Reports may be made on any shard; the rest belongs to the catalog's.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/disk_failure_listener.h"
#include "broker/core/shard/sharded.h"
#include "reactor/core/timer_wheel.h"
#include "storage/dir/log_dirs.h"

namespace pelton::broker {

class ControllerClient;
class DiskSpace;

class LogDirFailures final : public DiskFailureListener {
 public:
  // give_up: starts the process's stop, from any thread; may be null (a simulation looks on).
  using GiveUp = void (*)();
  LogDirFailures(Shard& first, const Sharded<ControllerClient>& controllers, const storage::LogDirs& directories,
                 GiveUp give_up);
  ~LogDirFailures();
  // Without this call, no disk reserve is kept and reports of full disks are ignored.
  void use_reserve(DiskSpace& disk_space) { disk_space_ = &disk_space; }

  bool report(BrokerShard& here, storage::LogDir& directory, SysError error) override;
  void report_unreadable(BrokerShard& here, FileFd file) override;
  void probe(BrokerShard& here, storage::LogDir& directory) override;
  void report_full(BrokerShard& here, const storage::LogDir& directory, bool blocks_retention) override;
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

  struct Probe {
    std::atomic<bool> running{false};
    // Every probe since this time has failed. Only the shard that has set `running` uses it.
    std::optional<uint64_t> failed_ns;
  };

  [[nodiscard]] bool is_needed(const BrokerShard& here, const storage::LogDir& directory) const;
  void take_offline(BrokerShard& here, storage::LogDir& directory, SysError error);
  void on_probed(BrokerShard& here, storage::LogDir& directory, bool works);
  void probe_again();
  void tell_catalog();
  void stop_broker();

  Shard& first_;
  const Sharded<ControllerClient>& controllers_;
  DiskSpace* disk_space_ = nullptr;
  const storage::LogDirs& directories_;
  GiveUp stop_process_;
  bool gave_up_ = false;
  std::vector<std::unique_ptr<News>> news_;         // by directory and shard
  std::map<const storage::LogDir*, Probe> probes_;  // Its keys are fixed at construction.
  Timer second_probe_ = Timer::bind<&LogDirFailures::probe_again>(this);
  Timer again_ = Timer::bind<&LogDirFailures::tell_catalog>(this);
};

}  // namespace pelton::broker
