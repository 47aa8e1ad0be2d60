// StatusPage serves the files of the status page and its JSON routes, and guards them.
//
// It belongs to the metrics listener's shard. It does nothing while no client uses it. At most kMaxRunning queries run
// at a time; the others wait, and the listener's connection limit bounds their number.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/monitoring/http/http_connection.h"
#include "broker/monitoring/status/query.h"

namespace pelton::broker::status {

class StatusPage {
 public:
  StatusPage(BrokerShard& here, ProcessFacts process);

  // Turns the page on if pelton.status.page allows that for a listener on this address.
  void configure(const SocketAddress& bound);
  bool enabled() const { return enabled_; }

  // Returns false, without responding, if the path is not one of the page's.
  bool serve(HttpConnection& connection, const HttpRequest& request);
  // Returns whether a query or a disk measurement is in progress. The object must not be destroyed then.
  bool busy() const { return running_ > 0 || counting_ || measuring_; }

 private:
  static constexpr size_t kMaxRunning = 2;

  using MakeQuery = std::unique_ptr<Query> (*)(Parameters& parameters, const Context& context);
  struct Call {
    MakeQuery make = nullptr;
    std::string parameters;
    // It holds the call's connection, which unlinks itself if it ends first.
    IntrusiveList<HttpConnection, HttpWaitTag> client;
  };

  void serve_index(HttpConnection& connection, const HttpRequest& request);
  void start_calls();
  void start(std::unique_ptr<Call> call);
  void run(std::unique_ptr<Call> call, SharedProblemReport problems);
  // Starts the measurements that are due. Returns whether the current disks and totals are recent enough to be used.
  bool refresh_samples();
  void measure_disks();
  void count_totals();

  BrokerShard& here_;
  ProcessFacts process_;
  bool enabled_ = false;
  std::vector<std::string> allowed_hosts_;
  std::list<std::unique_ptr<Call>> waiting_;
  size_t running_ = 0;

  DiskSampler disk_sampler_;
  std::vector<DiskSample> disks_;
  uint64_t disks_due_ns_ = 0;
  uint64_t disks_stale_ns_ = 0;
  bool measuring_ = false;

  std::optional<Totals> totals_;
  uint64_t totals_due_ns_ = 0;
  uint64_t totals_stale_ns_ = 0;
  bool counting_ = false;
};

}  // namespace pelton::broker::status
