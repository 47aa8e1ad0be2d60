// RestartProbes: evaluates /caught-up and /can-stop for the metrics listener, on the catalog's shard.
//
// A worker thread checks the partitions, at most once per catalog. The object must not be destroyed while it is busy().
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "broker/core/shard/broker_shard.h"
#include "broker/monitoring/http/http_connection.h"
#include "broker/monitoring/status/restart_checks.h"
#include "reactor/workers/helper_threads.h"

namespace pelton::broker::status {

class RestartProbes {
 public:
  // `obstacle` is the reason for a failure, or empty.
  using Done = std::function<void(HttpConnection& connection, const std::string& obstacle)>;

  RestartProbes(BrokerShard& here, Done on_caught_up, Done on_can_stop);

  void check_caught_up(HttpConnection& connection);
  void check_can_stop(HttpConnection& connection);
  [[nodiscard]] bool busy() const { return busy_; }

 private:
  struct Probe {
    void finish(const std::string& obstacle);

    Done done;
    IntrusiveList<HttpConnection, HttpWaitTag> current{};
    // These requests arrived after the running check had started, so its catalog may be too old for them.
    IntrusiveList<HttpConnection, HttpWaitTag> next{};
  };

  void start();
  void run(HelperContext& context);
  void on_checked(Shard& shard);
  void finish(const RestartChecks& checks);

  BrokerShard& here_;
  Probe caught_up_;
  Probe can_stop_;
  bool busy_ = false;
  const int32_t self_;
  // The worker owns these two members while busy_ is set.
  std::shared_ptr<const CatalogSnapshot> catalog_;
  RestartChecks checks_;
  int64_t checked_end_ = -1;  // This is the end offset of the catalog that checks_ describes.
  // This is the end offset of the last catalog in which the broker was found to have caught up.
  std::optional<int64_t> caught_up_end_;
  HelperJob job_ = HelperJob::bind<&RestartProbes::run, &RestartProbes::on_checked>(this);
};

}  // namespace pelton::broker::status
