#include "broker/monitoring/status/status_page.h"

#include <algorithm>
#include <array>
#include <utility>

#include "broker/core/config/config_value.h"
#include "broker/monitoring/status/assets.h"
#include "broker/monitoring/status/host_guard.h"
#include "broker/monitoring/status/json.h"
#include "broker/monitoring/status/query_run.h"

namespace pelton::broker::status {
namespace {

constexpr std::string_view kTextType = "text/plain; charset=utf-8";
constexpr std::string_view kPageOff =
    "the status page is off; set pelton.status.page=on to serve it to everyone who can reach this port";
constexpr std::string_view kForeignHost =
    "the status page is not served under this host name; use localhost or an IP address, or add the name to "
    "pelton.status.hosts";

constexpr uint64_t kDiskIntervalNs = 2'000'000'000;
// The totals are counted less often as there is more to count, which keeps their cost per second constant.
constexpr uint64_t kMinTotalsIntervalNs = 1'000'000'000;
constexpr uint64_t kTotalsIntervalPerItemNs = 200'000;
// A client that polls refreshes a sample within this time after it is due, so only its first request waits.
constexpr uint64_t kSampleGraceNs = 5'000'000'000;

struct Route {
  std::string_view path;
  std::unique_ptr<Query> (*make)(Parameters& parameters, const Context& context);
  bool indexed;  // The route needs no parameter, so the text index lists it.
};
constexpr std::array<Route, 14> kRoutes{{
    {"/api/overview", overview_query, true},
    {"/api/topics", topics_query, true},
    {"/api/partitions", partitions_query, false},
    {"/api/groups", groups_query, true},
    {"/api/members", members_query, false},
    {"/api/offsets", offsets_query, false},
    {"/api/connections", connections_query, true},
    {"/api/disks", disks_query, true},
    {"/api/config", config_query, true},
    {"/api/brokers", brokers_query, true},
    {"/api/under_replicated", under_replicated_query, true},
    {"/api/slow_requests", slow_requests_query, true},
    {"/api/loop_stalls", loop_stalls_query, true},
    {"/api/delays", delays_query, true},
}};

const Asset* find_asset(std::string_view name) {
  const std::span<const Asset> all = assets();
  const auto found = std::ranges::find(all, name, &Asset::name);
  return found == all.end() ? nullptr : &*found;
}

void send_body(HttpConnection& connection, int status, std::string_view content_type, std::string body) {
  connection.answer(status, content_type, std::make_shared<const std::string>(std::move(body)), kPageHeaders);
}

void send_json(HttpConnection& connection, JsonResponse response) {
  send_body(connection, response.status, "application/json", std::move(response.body));
}

void send_asset(HttpConnection& connection, const Asset& asset) {
  send_body(connection, 200, asset.content_type, std::string(asset.content));
}

}  // namespace

StatusPage::StatusPage(BrokerShard& here, ProcessFacts process)
    : here_(here),
      process_(std::move(process)),
      allowed_hosts_(split_list(here.config.status_hosts)),
      disk_sampler_(here) {}

void StatusPage::configure(const SocketAddress& bound) {
  const std::string& mode = here_.config.status_page;
  enabled_ = mode == "on" || (mode == "auto" && is_loopback_address(bound.host));
}

bool StatusPage::serve(HttpConnection& connection, const HttpRequest& request) {
  constexpr std::string_view kAssetFolder = "/status/";
  const std::string_view path = request.path;
  const Asset* asset = path.starts_with(kAssetFolder) ? find_asset(path.substr(kAssetFolder.size())) : nullptr;
  const auto* route = std::ranges::find(kRoutes, path, &Route::path);
  if (path == "/") {
    serve_index(connection, request);
  } else if (asset == nullptr && route == kRoutes.end()) {
    if (!path.starts_with("/api/")) return false;
    send_json(connection, error_response(404, "there is no such route"));
  } else if (!enabled_) {
    send_json(connection, error_response(404, kPageOff));
  } else if (!is_allowed_host(request.host, allowed_hosts_)) {
    send_json(connection, error_response(403, kForeignHost));
  } else if (asset != nullptr) {
    send_asset(connection, *asset);
  } else {
    std::erase_if(waiting_, [](const auto& call) { return call->client.empty(); });
    waiting_.push_back(std::make_unique<Call>(route->make, std::string(request.query)));
    waiting_.back()->client.push_back(connection);
    start_calls();
  }
  return true;
}

// A client that does not request HTML gets a list of routes under any host name, because probes may request "/".
void StatusPage::serve_index(HttpConnection& connection, const HttpRequest& request) {
  const bool allowed = enabled_ && is_allowed_host(request.host, allowed_hosts_);
  if (request.accepts_html && allowed) return send_asset(connection, *find_asset("index.html"));
  if (request.accepts_html && enabled_) return send_body(connection, 403, kTextType, fmt::format("{}\n", kForeignHost));
  std::string index = "/metrics\n/health\n/ready\n/caught-up\n/can-stop\n/new\n";
  for (const Route& route : kRoutes) {
    if (allowed && route.indexed) index.append(route.path).push_back('\n');
  }
  if (request.accepts_html) index += fmt::format("\n{}\n", kPageOff);
  send_body(connection, 200, kTextType, std::move(index));
}

// A call that waits for a measurement does not delay the calls behind it.
void StatusPage::start_calls() {
  for (auto each = waiting_.begin(); each != waiting_.end() && running_ < kMaxRunning;) {
    const bool needs_samples =
        (*each)->make == overview_query || (*each)->make == disks_query || (*each)->make == brokers_query;
    if (needs_samples && !here_.stopping && !refresh_samples()) {
      ++each;
      continue;
    }
    std::unique_ptr<Call> call = std::move(*each);
    each = waiting_.erase(each);
    if (!call->client.empty()) start(std::move(call));
  }
}

bool StatusPage::refresh_samples() {
  const uint64_t now_ns = here_.shard.loop().now_ns();
  if (!measuring_ && now_ns >= disks_due_ns_) measure_disks();
  if (!counting_ && now_ns >= totals_due_ns_) count_totals();
  return now_ns < disks_stale_ns_ && now_ns < totals_stale_ns_;
}

void StatusPage::start(std::unique_ptr<Call> call) {
  if (call->make != overview_query || here_.stopping) return run(std::move(call), nullptr);
  ++running_;
  find_problems(here_, [this, waiting = std::move(call)](SharedProblemReport problems) mutable {
    --running_;
    if (!waiting->client.empty()) run(std::move(waiting), std::move(problems));
    start_calls();
  });
}

void StatusPage::run(std::unique_ptr<Call> call, SharedProblemReport problems) {
  if (here_.stopping) return send_json(call->client.front(), error_response(503, "the broker is stopping"));
  Parameters parameters(call->parameters);
  std::unique_ptr<Query> query =
      call->make(parameters, {here_.catalog, process_, disks_, totals_, std::move(problems)});
  if (const auto error = parameters.error()) return send_json(call->client.front(), error_response(400, *error));
  ++running_;
  run_query(here_, std::move(query), [this, call = std::move(call)](JsonResponse response) {
    --running_;
    if (!call->client.empty()) send_json(call->client.front(), std::move(response));
    start_calls();
  });
}

void StatusPage::measure_disks() {
  measuring_ = true;
  disk_sampler_.measure([this](std::vector<DiskSample> disks) {
    measuring_ = false;
    disks_ = std::move(disks);
    disks_due_ns_ = here_.shard.loop().now_ns() + kDiskIntervalNs;
    disks_stale_ns_ = disks_due_ns_ + kSampleGraceNs;
    start_calls();
  });
}

void StatusPage::count_totals() {
  counting_ = true;
  auto totals = std::make_shared<Totals>();
  run_query(here_, totals_query(totals), [this, totals](const JsonResponse& response) {
    counting_ = false;
    const uint64_t items = here_.catalog->partition_count() + totals->groups;
    totals_due_ns_ = here_.shard.loop().now_ns() + std::max(kMinTotalsIntervalNs, items * kTotalsIntervalPerItemNs);
    totals_stale_ns_ = totals_due_ns_ + kSampleGraceNs;
    if (response.status == 200) totals_ = std::move(*totals);
    start_calls();
  });
}

}  // namespace pelton::broker::status
