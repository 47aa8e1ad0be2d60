// The route /api/overview: the broker's problems, those that the cluster's metadata shows, and the counters from which
// the page derives its plots. Its cost depends only on the number of shards, brokers and problems.
#include <fmt/ranges.h>
#include <sys/resource.h>

#include <utility>

#include "broker/api/services/services.h"
#include "broker/core/common/resident_memory.h"
#include "broker/core/config/resources.h"
#include "broker/monitoring/status/json.h"
#include "broker/monitoring/status/query.h"
#include "broker/network/net/connection_set.h"
#include "broker/replica/partition/partition_set.h"

namespace pelton::broker::status {
namespace {

// Unlike read_process_stats(), this does not list the descriptors, of which there may be very many.
Json process_json() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  const HostLimits& host = host_limits();
  Json process;
  process["cpu_ms"] =
      (usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) * 1000 + (usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1000;
  process["resident_bytes"] = read_resident_memory().bytes;
  process["cores"] = host.cores;
  process["cpu_quota"] = or_null(host.cpu_quota);
  process["memory_limit_bytes"] = or_null(host.cgroup_memory);
  return process;
}

class OverviewQuery final : public Query {
 public:
  explicit OverviewQuery(const Context& context) : context_(context), warnings_(context.problems->problems) {}

  bool visit(BrokerShard& here, WorkStep&) override {
    if (here.shard.id() == kCatalogShard) {
      now_ms_ = here.shard.loop().wall_ms();
      monotonic_ms_ = here.shard.loop().now_ns() / 1'000'000;
      member_ = MembershipSample::of(here);
      if (member_) check_cluster(*member_);
    }
    ++shards_;
    connections_ += here.services->connections.open_connections();
    traffic_ += here.partitions->total_traffic();
    for (const auto& [api, metrics] : here.request_metrics.sample()) {
      const auto key = static_cast<proto::ApiKey>(api);
      LatencyHistogram& sum = key == proto::ApiKey::kProduce ? produce_
                              : key == proto::ApiKey::kFetch ? fetch_
                                                             : other_;
      sum.add(metrics.of(Stage::kTotal));
    }
    return true;
  }

  JsonResponse render() const override {
    const std::optional<Totals>& totals = context_.totals;
    Json body;
    body["version"] = context_.process.version;
    body["cluster_id"] = context_.process.cluster_id;
    body["node_id"] = context_.process.node_id;
    body["started_ms"] = context_.process.started_ms;
    body["now_ms"] = now_ms_;
    body["monotonic_ms"] = monotonic_ms_;
    body["shards"] = shards_;
    body["topics"] = context_.catalog->topics().size();
    body["partitions"] = context_.catalog->partition_count();
    body["connections"] = connections_;
    body["groups"] = totals ? Json(totals->groups) : Json();
    uint64_t log_bytes = 0;
    for (size_t i = 0; totals && i < totals->directories.size(); ++i) log_bytes += totals->directories[i].bytes;
    body["log_bytes"] = totals ? Json(log_bytes) : Json();
    body["cluster"] = member_ ? cluster_json(*member_) : Json();
    body["process"] = process_json();
    body["bytes_in"] = traffic_.bytes_in;
    body["bytes_out"] = traffic_.bytes_out;
    body["records_in"] = traffic_.records_in;
    body["records_out"] = traffic_.records_out;
    body["latency"] = latency_json();
    Json& warnings = body["warnings"] = Json::array();
    const char* health = "ok";
    for (const Problem& each : warnings_) {
      Json& warning = warnings.emplace_back();
      warning["severity"] = each.kind.severe ? "error" : "warning";
      warning["code"] = each.kind.code;
      warning["message"] = each.text;
      if (each.kind.severe || warnings.size() == 1) health = each.kind.severe ? "error" : "warning";
    }
    body["health"] = health;
    return json_response(body);
  }

 private:
  void warn(const char* code, std::string message) { warnings_.push_back({{code, false}, std::move(message)}); }
  void fail(const char* code, std::string message) { warnings_.push_back({{code, true}, std::move(message)}); }

  std::vector<int32_t> fenced_brokers() const {
    std::vector<int32_t> ids;
    for (const auto& [id, broker] : *context_.catalog->brokers()) {
      if (broker.fenced) ids.push_back(id);
    }
    return ids;
  }

  // These are no problems of this broker, and pelton-cli derives them from the same metadata.
  void check_cluster(const MembershipSample& member) {
    for (const auto& [id, voter] : member.status.voters) {
      if (!voter.up) warn("controller_down", fmt::format("Controller {} is down. Start or replace it.", id));
    }
    if (const std::vector<int32_t> ids = fenced_brokers(); ids.size() == 1) {
      warn("brokers_fenced", fmt::format("Broker {} is down or fenced.", ids[0]));
    } else if (!ids.empty()) {
      warn("brokers_fenced", fmt::format("Brokers {} and {} are down or fenced.",
                                         fmt::join(ids.begin(), ids.end() - 1, ", "), ids.back()));
    }
    if (!context_.totals) return;
    const ClusterCensus& census = context_.totals->cluster;
    if (census.leaderless > 0) {
      fail("partitions_leaderless",
           fmt::format("Partitions without a leader: {}. Start the brokers that hold their replicas.",
                       census.leaderless));
    }
    if (census.under_min_isr > 0) {
      fail("under_min_isr", fmt::format("Partitions below min.insync.replicas: {}. They reject records with acks=all.",
                                        census.under_min_isr));
    }
    if (census.under_replicated > 0) {
      warn("under_replicated", fmt::format("Under-replicated partitions: {}.", census.under_replicated));
    }
  }

  Json cluster_json(const MembershipSample& member) const {
    const std::optional<Totals>& totals = context_.totals;
    Json cluster;
    cluster["state"] = member.state;
    cluster["controller_id"] = member.status.controller_id >= 0 ? Json(member.status.controller_id) : Json();
    cluster["metadata_lag_records"] = member.lag_records;
    cluster["metadata_age_ms"] = or_null(member.metadata_age_ms);
    cluster["brokers"] = context_.catalog->brokers()->size();
    cluster["fenced_brokers"] = fenced_brokers().size();
    cluster["leader_partitions"] = totals ? Json(totals->led.partitions) : Json();
    cluster["leaderless_partitions"] = totals ? Json(totals->cluster.leaderless) : Json();
    cluster["under_replicated_partitions"] = totals ? Json(totals->cluster.under_replicated) : Json();
    cluster["under_min_isr_partitions"] = totals ? Json(totals->cluster.under_min_isr) : Json();
    return cluster;
  }

  Json latency_json() const {
    Json latency;
    for (size_t bucket = 0; bucket <= LatencyHistogram::kBounds; ++bucket) {
      if (bucket < LatencyHistogram::kBounds) latency["bounds_ns"].push_back(LatencyHistogram::bound_ns(bucket));
      latency["produce"].push_back(produce_.count(bucket));
      latency["fetch"].push_back(fetch_.count(bucket));
      latency["other"].push_back(other_.count(bucket));
    }
    return latency;
  }

  Context context_;
  std::optional<MembershipSample> member_;
  int64_t now_ms_ = 0;
  uint64_t monotonic_ms_ = 0;
  size_t shards_ = 0;
  size_t connections_ = 0;
  TopicTraffic traffic_;
  LatencyHistogram produce_;
  LatencyHistogram fetch_;
  LatencyHistogram other_;
  std::vector<Problem> warnings_;
};

}  // namespace

std::unique_ptr<Query> overview_query(Parameters&, const Context& context) {
  return std::make_unique<OverviewQuery>(context);
}

}  // namespace pelton::broker::status
