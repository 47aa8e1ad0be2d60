#include "tools/cli/console/server.h"

#include <openssl/crypto.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <string_view>
#include <utility>

#include "tools/cli/base/format.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/operations/cluster_format.h"

namespace pelton::cli::console {

constexpr std::string_view kJsonType = "application/json";

struct Route {
  std::string_view path;
  Body (*run)(Backend&, Query&);
  bool writes = false;
  std::string_view content_type = kJsonType;
};

namespace {

using broker::HttpConnection;

constexpr size_t kMaxJobs = 16;
// Percent-encoding can triple the size of a record of 1 MiB.
constexpr broker::HttpLimits kHttpLimits{.body_bytes = 4 << 20, .response_ns = 60'000'000'000};

// A survey can be 15 s old and take as long to fail, so the page learns from this route that a broker has stopped.
Body probe_route(Backend& backend, Query& query) {
  if (Error error = query.check()) return error;
  const auto probe = probe_brokers(backend.pool.prober(), backend.cluster.peek().get());
  if (!probe) return probe.error();
  return JsonObject()
      .integer("probed", static_cast<int64_t>(probe->probed))
      .raw("silent", ids_json(probe->silent))
      .line();
}

constexpr Route kRoutes[] = {
    {"/api/session", session_route},
    {"/api/probe", probe_route},
    {"/api/overview", overview_route},
    {"/api/brokers", brokers_route},
    {"/api/controllers", controllers_route},
    {"/api/unhealthy", unhealthy_route},
    {"/api/traffic", traffic_route},
    {"/api/disks", disks_route},
    {"/api/busiest", busiest_route},
    {"/api/largest", largest_route},
    {"/api/topics", topics_route},
    {"/api/partitions", partitions_route},
    {"/api/config", config_route},
    {"/api/groups", groups_route},
    {"/api/members", members_route},
    {"/api/offsets", offsets_route},
    {"/api/records", records_route},
    {"/api/record", record_route},
    {"/api/value", value_route, false, "application/octet-stream"},
    {"/api/produce", produce_route, true},
    {"/api/create_topic", create_topic_route, true},
    {"/api/reset_offsets", reset_offsets_route, true},
};

void respond(HttpConnection& connection, int status, std::string_view type, std::string body) {
  connection.answer(status, type, std::make_shared<const std::string>(std::move(body)), broker::status::kPageHeaders);
}

void respond_error(HttpConnection& connection, int status, std::string_view message) {
  respond(connection, status, kJsonType, JsonObject().bytes("error", message).line());
}

// Any other name could be a web site's own, resolved to 127.0.0.1. A tunnel may change the port, so any port passes.
bool is_local_host(std::string_view host) {
  const size_t colon = host.find(':');
  if (colon != std::string_view::npos && !broker::parse_unsigned(host.substr(colon + 1))) return false;
  return host.substr(0, colon) == "127.0.0.1" || host.substr(0, colon) == "localhost";
}

// The files are the same for every user, so they need no token.
void serve_file(HttpConnection& connection, std::string_view path) {
  constexpr std::string_view kShared = "/status/";
  const bool shared = path.starts_with(kShared);
  const std::string_view name = path == "/" ? "index.html" : path.substr(shared ? kShared.size() : 1);
  for (const auto& asset : shared ? broker::status::assets() : assets()) {
    if (asset.name == name) return respond(connection, 200, asset.content_type, std::string(asset.content));
  }
  respond_error(connection, 404, "there is no such file");
}

}  // namespace

// A job deletes itself when its route has returned.
struct Server::Job {
  Job(Server& owner, const Route& chosen, std::string_view text) : server(owner), route(chosen), query(text) {}

  int32_t work(FileSystem&) {
    body = route.run(server.backend_, query);
    return 0;
  }

  void finish(int32_t) {
    const std::unique_ptr<Job> self(this);
    server.jobs_.erase(this);
    if (waiting.empty()) return;
    if (body) return respond(waiting.front(), 200, route.content_type, std::move(*body));
    respond_error(waiting.front(), body.error().retriable() ? 503 : 400, body.error().message());
  }

  Server& server;
  const Route& route;
  Query query;
  Body body = Error();
  IntrusiveList<HttpConnection, broker::HttpWaitTag> waiting;  // It is empty if the connection has ended.
  FileTask task = FileTask::bind<&Job::work, &Job::finish>(this);
};

Server::Server(Io& io, Backend& backend, const std::string& token)
    : backend_(backend),
      authorization_("Bearer " + token),
      loop_(io),
      http_(loop_, kHttpLimits, std::bind_front(&Server::serve, this)) {}

void Server::run_until_interrupted() {
  on_tick();
  while (tick_.active()) loop_.run_turn(true);
}

void Server::on_tick() {
  for (Job* job : jobs_) job->query.abandoned = job->waiting.empty() || interrupted();
  if (interrupted()) return;
  loop_.timers().start(tick_, loop_.now_ns() + std::chrono::nanoseconds(kWaitSlice).count());
}

void Server::stop() {
  http_.stop();
  while (!http_.idle() || !jobs_.empty()) loop_.run_turn(true);
}

void Server::serve(HttpConnection& connection, const broker::HttpParsed& parsed) {
  const broker::HttpRequest& request = parsed.request;
  if (parsed.status != 200) return respond_error(connection, parsed.status, "the request is invalid or too large");
  if (!is_local_host(request.host)) return respond_error(connection, 403, "the host must be 127.0.0.1 or localhost");
  if (request.origin && *request.origin != "http://" + std::string(request.host)) {
    return respond_error(connection, 403, "other web pages cannot use the console");
  }
  if (!request.path.starts_with("/api/")) return serve_file(connection, request.path);
  if (request.authorization.size() != authorization_.size() ||
      CRYPTO_memcmp(request.authorization.data(), authorization_.data(), authorization_.size()) != 0) {
    return respond_error(connection, 403, "the token is missing or wrong; open the URL that pelton-cli has printed");
  }
  start_route(connection, request);
}

void Server::start_route(HttpConnection& connection, const broker::HttpRequest& request) {
  const Route* route = std::ranges::find(kRoutes, request.path, &Route::path);
  if (route == std::end(kRoutes)) return respond_error(connection, 404, "there is no such route");
  if (route->writes && !backend_.writable) {
    return respond_error(connection, 403, "the console is read-only; start it with --allow-writes");
  }
  if (route->writes && !request.post) return respond_error(connection, 400, "this route needs POST");
  if (jobs_.size() == kMaxJobs) return respond_error(connection, 503, "too many requests are waiting for the cluster");
  auto* job = new Job(*this, *route, request.post ? request.body : request.query);
  job->waiting.push_back(connection);
  connection.close_on_hangup();
  jobs_.insert(job);
  loop_.io().run_task(job->task);
}

}  // namespace pelton::cli::console
