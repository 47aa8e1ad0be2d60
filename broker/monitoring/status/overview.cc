// The route /api/overview: warnings, and the counters from which the page derives its plots. Its cost depends only on
// the number of shards, brokers, listeners and log directories.
#include <fmt/ranges.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <fstream>
#include <utility>

#include "broker/api/services/services.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/core/config/resources.h"
#include "broker/monitoring/status/json.h"
#include "broker/monitoring/status/query.h"
#include "broker/network/listener/tls_watch.h"
#include "broker/network/net/connection_limits.h"
#include "broker/network/net/connection_set.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/remote/remote_health.h"
#include "broker/replica/remote/remote_tier.h"

namespace pelton::broker::status {
namespace {

constexpr int64_t kSecondsPerDay = 24 * 60 * 60;
constexpr int64_t kCertificateWarningDays = 14;

bool nearly_exhausted(uint64_t used, uint64_t limit) { return limit > 0 && used >= limit - limit / 10; }

// Unlike read_process_stats(), this does not list the descriptors, of which there may be very many.
Json process_json() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  uint64_t total_pages = 0;
  uint64_t resident_pages = 0;
  std::ifstream("/proc/self/statm") >> total_pages >> resident_pages;
  const HostLimits& host = host_limits();
  Json process;
  process["cpu_ms"] =
      (usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) * 1000 + (usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1000;
  process["resident_bytes"] = resident_pages * static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
  process["cores"] = host.cores;
  process["cpu_quota"] = or_null(host.cpu_quota);
  process["memory_limit_bytes"] = or_null(host.cgroup_memory);
  return process;
}

class OverviewQuery final : public Query {
 public:
  explicit OverviewQuery(const Context& context) : context_(context) {}

  bool visit(BrokerShard& here, WorkStep&) override {
    if (here.shard.id() == kCatalogShard) {
      now_ms_ = here.shard.loop().wall_ms();
      monotonic_ms_ = here.shard.loop().now_ns() / 1'000'000;
      member_ = MembershipSample::of(here);
      if (member_) check_cluster(*member_, here.config.cluster);
      check_storage(here);
      check_listeners(here);
    }
    check_memory(here);
    if (here.services->remote != nullptr) check_remote(here.services->remote->health.report());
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
    for (const Warning& each : warnings_) {
      Json& warning = warnings.emplace_back();
      warning["severity"] = each.is_error ? "error" : "warning";
      warning["code"] = each.code;
      warning["message"] = each.message;
      if (each.is_error || warnings.size() == 1) health = each.is_error ? "error" : "warning";
    }
    body["health"] = health;
    return json_response(body);
  }

 private:
  struct Warning {
    bool is_error;
    const char* code;
    std::string message;
  };

  void warn(const char* code, std::string message) { warnings_.push_back({false, code, std::move(message)}); }
  void fail(const char* code, std::string message) { warnings_.push_back({true, code, std::move(message)}); }

  std::vector<int32_t> fenced_brokers() const {
    std::vector<int32_t> ids;
    for (const auto& [id, broker] : *context_.catalog->brokers()) {
      if (broker.fenced) ids.push_back(id);
    }
    return ids;
  }

  void check_cluster(const MembershipSample& member, const ClusterConfig& config) {
    if (member.state == "fenced") {
      fail("fenced", "The controller has fenced this broker, so it leads no partitions. Check its log.");
    } else if (member.state == "shutting_down") {
      warn("leaving", "This broker hands its partitions over and then stops.");
    } else if (!member.running()) {
      warn("joining", "This broker is joining its cluster and does not serve clients yet.");
    }
    if (const uint64_t age_ms = member.metadata_age_ms.value_or(0);
        std::cmp_greater(age_ms, config.session_timeout_ms)) {
      fail("controller_unreachable",
           fmt::format("No active controller has responded for {} s, so this view of the cluster may be out of date.",
                       age_ms / 1000));
    }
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

  void check_storage(const BrokerShard& here) {
    for (size_t index = 0; index < context_.disks.size(); ++index) {
      const DiskSample& disk = context_.disks[index];
      const storage::LogDirs::Place& place = here.log_dirs.places()[index];
      if (!place.online()) {
        fail("directory_offline",
             fmt::format("The log directory {} is offline. Repair its disk and restart the broker.", disk.path));
      } else if (place.directory->short_of_space()) {
        fail("disk_full", fmt::format("The disk of {} is full, so its partitions reject records. Free space, lower "
                                      "retention or delete topics.",
                                      disk.path));
      } else if (disk.space && disk.space->usable_bytes < disk.space->total_bytes / 10) {
        warn("disk_low", fmt::format("The disk of {} has less than 10% free space.", disk.path));
      }
    }
    if (!context_.totals) return;
    if (const uint64_t count = context_.totals->offline_partitions; count > 0) {
      fail("partitions_offline", fmt::format("Offline partitions: {}. The broker's log gives the reason.", count));
    }
    if (const uint64_t count = context_.totals->damaged_partitions; count > 0) {
      fail("partitions_damaged",
           fmt::format("Partitions with damaged batches: {}, including {}. If no other replica has those records, stop "
                       "the broker and run pelton-cli log repair.",
                       count, fmt::join(context_.totals->damage_examples, ", ")));
    }
    if (const uint64_t count = context_.totals->unopened_partitions; count > 0) {
      warn("partitions_unopened",
           fmt::format("Partitions that are still being opened after the startup: {}. Requests for them wait.", count));
    }
  }

  void check_remote(const RemoteReport& report) {
    constexpr int64_t kRecentMs = 5 * 60'000;
    const auto recent = [&](int64_t time_ms) { return time_ms > 0 && now_ms_ - time_ms < kRecentMs; };
    const auto text = [&](int64_t time_ms, const std::string& message) {
      return fmt::format("{} s ago: {}.", std::max<int64_t>(now_ms_ - time_ms, 0) / 1000, message);
    };
    if (recent(report.last_loss_ms)) fail("remote_data_missing", text(report.last_loss_ms, report.last_loss));
    for (size_t i = 0; i < report.activities.size(); ++i) {
      const RemoteOutcomes& each = report.activities[i];
      if (!recent(each.last_error_ms) || each.last_error == report.last_loss) continue;
      if (!std::exchange(remote_warned_[i], true)) warn("remote_errors", text(each.last_error_ms, each.last_error));
    }
  }

  void check_listeners(const BrokerShard& here) {
    for (const ConnectionLimits::ListenerCount& listener :
         here.services->catalog_shard->connection_limits.listener_counts()) {
      if (listener.waiting == 0) continue;
      warn("connections_waiting", fmt::format("Connections that wait for admission on {}: {}. Raise max.connections, "
                                              "max.connection.creation.rate or the open file limit.",
                                              listener.name, listener.waiting));
    }
    for (const TlsWatch::Facts& tls : here.services->catalog_shard->tls_watch.facts()) {
      const int64_t left_s = tls.expires_s - now_ms_ / 1000;
      if (left_s < 0) {
        fail("certificate_expired", fmt::format("The certificate of listener {} has expired.", tls.listener));
      } else if (left_s < kCertificateWarningDays * kSecondsPerDay) {
        warn("certificate_expiring", fmt::format("The certificate of listener {} expires in {:.1f} days.", tls.listener,
                                                 static_cast<double>(left_s) / kSecondsPerDay));
      }
    }
  }

  void check_memory(const BrokerShard& here) {
    const RequestMemory& requests = here.services->connections.memory();
    if (nearly_exhausted(requests.used_bytes(), requests.limit_bytes())) {
      warn("request_memory", fmt::format("Shard {} uses over 90% of its request memory. At the limit, it stops reading "
                                         "from clients.",
                                         here.shard.id()));
    }
    const MemoryGauge& groups = here.services->groups.memory();
    if (nearly_exhausted(groups.used(), groups.limit())) {
      warn("group_memory", fmt::format("Shard {} uses over 90% of its group memory. At the limit, it rejects new "
                                       "members and offsets.",
                                       here.shard.id()));
    }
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
  std::array<bool, kRemoteActivityNames.size()> remote_warned_{};  // A store that is down affects every shard.
  std::vector<Warning> warnings_;
};

}  // namespace

std::unique_ptr<Query> overview_query(Parameters&, const Context& context) {
  return std::make_unique<OverviewQuery>(context);
}

}  // namespace pelton::broker::status
