// LogLoaders holds everything that loads one shard's logs on worker threads: the opener for the logs that startup has
// left unopened, and a reloader for each log directory.
//
// Its destructor waits for the workers, so the partitions must outlive it.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <utility>

#include "broker/replica/partition/log_opener.h"
#include "broker/replica/partition/log_reloader.h"

namespace pelton::broker {

class LogLoaders {
 public:
  // `announce` is called after each load.
  LogLoaders(BrokerShard& here, std::function<void(Partition&)> announce)
      : here_(here), announce_(std::move(announce)), opener_(here, announce_) {}

  LogOpener& opener() { return opener_; }
  LogReloader& reloader_for(Partition& partition) {
    std::unique_ptr<LogReloader>& reloader = reloaders_[partition.log().home()];
    if (!reloader) reloader = std::make_unique<LogReloader>(here_, announce_);
    return *reloader;
  }

  // Returns whether the partition is offline because its files are damaged or missing.
  [[nodiscard]] bool has_lost_records(const Partition& partition) const {
    return std::ranges::any_of(reloaders_, [&](const auto& entry) { return entry.second->is_damaged(partition); });
  }
  [[nodiscard]] bool has_no_files(const Partition& partition) const {
    return std::ranges::any_of(reloaders_, [&](const auto& entry) { return entry.second->is_missing(partition); });
  }
  // Returns whether a worker is using the files of this partition.
  [[nodiscard]] bool uses(const Partition& partition) const {
    return opener_.uses(partition) ||
           std::ranges::any_of(reloaders_, [&](const auto& entry) { return entry.second->uses(partition); });
  }
  [[nodiscard]] bool busy() const {
    return opener_.loading() || std::ranges::any_of(reloaders_, [](const auto& entry) { return entry.second->busy(); });
  }

  void cancel_reload(const Partition& partition) {
    for (auto& [home, reloader] : reloaders_) reloader->forget(partition);
  }
  void stop_reloads() {
    for (auto& [home, reloader] : reloaders_) reloader->stop();
  }

 private:
  BrokerShard& here_;
  std::function<void(Partition&)> announce_;
  std::map<const storage::LogDir*, std::unique_ptr<LogReloader>> reloaders_;
  LogOpener opener_;
};

}  // namespace pelton::broker
