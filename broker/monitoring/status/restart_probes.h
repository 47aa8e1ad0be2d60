// RestartProbes: evaluates /caught-up and /can-stop for the metrics listener, on the catalog's shard.
//
// A worker thread checks the metadata. If that passes, the brokers are asked about the copies on which it relies, and
// the worker checks again if some do not count. The object must not be destroyed while it is busy().
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/monitoring/http/http_connection.h"
#include "broker/monitoring/status/copy_check.h"
#include "broker/monitoring/status/restart_checks.h"
#include "reactor/workers/helper_threads.h"

namespace pelton::broker::status {

// RestartProbe runs one check at a time, whose result all of its requests get.
class RestartProbe {
 public:
  using Rule = RestartVerdict (*)(const CatalogSnapshot& catalog, int32_t self, const ReplicasByBroker& uncounted,
                                  const std::set<int32_t>& unable);
  // `obstacle` is the reason for a failure, or empty.
  using Done = std::function<void(HttpConnection& connection, const std::string& obstacle)>;

  RestartProbe(BrokerShard& here, Rule rule, Done done)
      : here_(here), rule_(rule), done_(std::move(done)), self_(here.config.node_id) {}

  void check(HttpConnection& connection);
  void respond(HttpConnection& connection, const std::string& obstacle) const { done_(connection, obstacle); }
  // Returns the end offset of the last catalog in which the check has passed.
  [[nodiscard]] std::optional<int64_t> passed_end() const { return passed_end_; }
  [[nodiscard]] bool busy() const { return judging_; }

 private:
  void start();
  void submit();
  void judge(HelperContext& context);
  void on_judged(Shard& shard);
  void on_copies_checked(ReplicasByBroker uncounted);
  void finish(const std::string& obstacle);

  BrokerShard& here_;
  const Rule rule_;
  Done done_;
  const int32_t self_;
  IntrusiveList<HttpConnection, HttpWaitTag> current_;
  // These requests arrived after the running check had started, so its result may be too old for them.
  IntrusiveList<HttpConnection, HttpWaitTag> next_;
  std::shared_ptr<const CatalogSnapshot> catalog_;  // It is null unless a check is running.
  bool judging_ = false;
  // The worker owns these three members while judging_ is set.
  ReplicasByBroker uncounted_;
  std::set<int32_t> unable_;
  RestartVerdict verdict_;
  std::unique_ptr<CopyCheck> copies_;
  std::optional<int64_t> passed_end_;
  HelperJob job_ = HelperJob::bind<&RestartProbe::judge, &RestartProbe::on_judged>(this);
};

class RestartProbes {
 public:
  RestartProbes(BrokerShard& here, RestartProbe::Done on_caught_up, RestartProbe::Done on_can_stop);

  void check_caught_up(HttpConnection& connection);
  void check_can_stop(HttpConnection& connection);
  [[nodiscard]] bool busy() const { return caught_up_.busy() || can_stop_.busy(); }

 private:
  BrokerShard& here_;
  RestartProbe caught_up_;
  RestartProbe can_stop_;
};

}  // namespace pelton::broker::status
