// PrefixSupplier replies to the load of a log that has lost records and requests its remote prefix
// (storage/log/files/remote_join.h). It checks an offline log's directory every second, and must live until it is
// idle().
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "broker/replica/tiering/manifest_import.h"
#include "storage/log/files/remote_prefix.h"

namespace pelton::broker {

// Returns whether the partition is tiered, and a later load of its log may make a request.
bool may_request_prefix(Partition& partition);

class PrefixSupplier {
 public:
  explicit PrefixSupplier(TieringTarget& target) : target_(target), import_(target) {}

  void update();
  // Returns whether it has started to read the prefix from the store.
  bool start(bool may_import);
  [[nodiscard]] bool idle() const { return !busy_ && !poll_.active(); }

 private:
  // Returns null unless the log is offline and its remote segments are known.
  [[nodiscard]] Partition* waiting_replica() const;
  void poll();
  void download();
  void reply(std::optional<storage::RemotePrefix> prefix);
  void run_on_disk(Partition& partition, std::function<Status(FileSystem&)> work, std::function<void(Status)> done);
  void end_job();

  TieringTarget& target_;
  ManifestImport import_;
  std::optional<int64_t> local_start_;  // It is set while a request waits for a job slot.
  bool busy_ = false;
  Timer poll_ = Timer::bind<&PrefixSupplier::poll>(this);
};

}  // namespace pelton::broker
