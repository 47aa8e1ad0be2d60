// Query collects the data of one JSON response. It visits the shards one after another, and a worker thread renders it.
//
// Only the thread that currently holds a query touches it. Topics, groups and connections may come and go between two
// steps, so a query keeps copies and positions, and points only into its own catalog snapshot.
//
// A query for lag visits the shards twice, because it must know the committed offsets or share partitions before it can
// collect their high watermarks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/api/problems/problem_finder.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/monitoring/metrics/disk_sampler.h"
#include "broker/monitoring/metrics/metrics_page.h"
#include "broker/monitoring/metrics/replication_summary.h"
#include "broker/monitoring/status/parameters.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker::status {

// Returns the cost of one item whose text of this size was scanned or copied, in the units of WorkStep.
constexpr size_t text_cost(size_t bytes) { return 1 + (bytes / 128); }

struct JsonResponse {
  int status = 200;
  std::string body;
};

class Query {
 public:
  virtual ~Query() = default;
  // Returns true when the query has finished with this shard. Otherwise it is called again in a later step.
  virtual bool visit(BrokerShard& here, WorkStep& step) = 0;
  // It is called after the last shard. Returns true to visit all shards again.
  virtual bool next_round() { return false; }
  virtual JsonResponse render() const = 0;
};

// The figures that only a walk over all partitions and groups yields.
struct Totals {
  struct Directory {
    uint64_t partitions = 0;
    uint64_t bytes = 0;
    uint64_t damaged_partitions = 0;
  };
  std::vector<Directory> directories;  // They are in the order of LogDirs::places().
  uint64_t groups = 0;
  LeaderSummary led;
  ClusterCensus cluster;  // It is empty on a single node.
};

// What the listener's shard knows when a query starts.
struct Context {
  std::shared_ptr<const CatalogSnapshot> catalog;
  ProcessFacts process;
  std::vector<DiskSample> disks;
  std::optional<Totals> totals;  // It is empty if no count has succeeded yet.
  SharedProblemReport problems;  // Only the overview gets it.
};

// A listing ends its page early when the items together span this many partitions. It always has one item.
inline constexpr size_t kMaxPartitionsPerPage = 5000;

// Each function reads the parameters of its route. The caller discards the query if they have an error.
std::unique_ptr<Query> overview_query(Parameters& parameters, const Context& context);
std::unique_ptr<Query> topics_query(Parameters& parameters, const Context& context);
std::unique_ptr<Query> partitions_query(Parameters& parameters, const Context& context);
std::unique_ptr<Query> under_replicated_query(Parameters& parameters, const Context& context);
std::unique_ptr<Query> brokers_query(Parameters& parameters, const Context& context);
std::unique_ptr<Query> groups_query(Parameters& parameters, const Context& context);
std::unique_ptr<Query> members_query(Parameters& parameters, const Context& context);
std::unique_ptr<Query> offsets_query(Parameters& parameters, const Context& context);
std::unique_ptr<Query> connections_query(Parameters& parameters, const Context& context);
std::unique_ptr<Query> slow_requests_query(Parameters& parameters, const Context& context);
std::unique_ptr<Query> loop_stalls_query(Parameters& parameters, const Context& context);
std::unique_ptr<Query> delays_query(Parameters& parameters, const Context& context);
std::unique_ptr<Query> disks_query(Parameters& parameters, const Context& context);
std::unique_ptr<Query> config_query(Parameters& parameters, const Context& context);
// Fills `totals`, which belongs to the query until it has finished. Its response is empty.
std::unique_ptr<Query> totals_query(std::shared_ptr<Totals> totals);

}  // namespace pelton::broker::status
