#include "broker/monitoring/status/http_listener.h"

#include <functional>
#include <utility>

#include <fmt/format.h>

namespace pelton::broker {
namespace {

constexpr std::string_view kPlain = "text/plain; charset=utf-8";
constexpr std::string_view kExposition = "text/plain; version=0.0.4; charset=utf-8";
// A scrape of more series than this would cost the scraper more than it tells.
constexpr size_t kMaxPartitions = 10'000;
constexpr size_t kMaxOffsets = 20'000;
constexpr uint64_t kLookEveryNs = 1'000'000;
constexpr uint64_t kHealthNs = 1'000'000'000;

std::vector<Shard*> shards_of(const std::vector<BrokerShard*>& all) {
  std::vector<Shard*> shards;
  for (BrokerShard* each : all) shards.push_back(&each->shard);
  return shards;
}

}  // namespace

HttpListener::HttpListener(BrokerShard& here, std::vector<BrokerShard*> shards, ProcessFacts facts)
    : here_(here),
      server_(here.shard.loop(), {}, std::bind_front(&HttpListener::serve, this)),
      status_page_(here, facts),
      scrape_(here, std::move(facts), this,
              [](void* self, Scrape::Page page) { static_cast<HttpListener*>(self)->on_page(std::move(page)); }),
      liveness_(shards_of(shards)),
      look_(Timer::bind<&HttpListener::on_look>(this)),
      restart_probes_(here, std::bind_front(&HttpListener::on_caught_up_checked, this), on_can_stop_checked) {}

Result<SocketAddress> HttpListener::listen(const SocketAddress& address) {
  auto bound = server_.listen(address);
  if (bound) status_page_.configure(*bound);
  return bound;
}

void HttpListener::serve(HttpConnection& connection, const HttpParsed& parsed) {
  if (parsed.status == 405) return answer_text(connection, 405, "method not allowed; use GET or HEAD\n");
  if (parsed.status != 200) return answer_text(connection, parsed.status, "invalid HTTP request\n");
  std::string_view path = parsed.request.path;
  if (here_.stopping && path == "/metrics") return answer_text(connection, 503, "stopping\n");
  if (path == "/metrics") {
    want_page_.push_back(connection);
    if (!scrape_.running()) scrape_.start({.partitions = kMaxPartitions, .offsets = kMaxOffsets});
    return;
  }
  if ((path == "/ready" || path == "/caught-up") && reject_if_unready(connection)) return;
  if (path == "/health" || path == "/ready") return check_health(connection);
  if (path == "/caught-up") return restart_probes_.check_caught_up(connection);
  if (path == "/can-stop") return restart_probes_.check_can_stop(connection);
  if (path == "/new") return check_new(connection);
  if (status_page_.serve(connection, parsed.request)) return;
  answer_text(connection, 404, "not found; try /metrics, /health or /ready\n");
}

void HttpListener::on_page(Scrape::Page page) {
  while (!want_page_.empty()) {
    HttpConnection& connection = want_page_.front();
    want_page_.pop_front();
    connection.answer(200, kExposition, page);
  }
}

bool HttpListener::reject_if_unready(HttpConnection& connection) {
  const auto member = MembershipSample::of(here_);
  if (!here_.stopping && (!member || member->running())) return false;
  answer_text(connection, 503, here_.stopping ? "stopping\n" : fmt::format("{}\n", member->state));
  return true;
}

// A controller with an empty volume asks this before it takes the cluster for a new one.
void HttpListener::check_new(HttpConnection& connection) {
  const auto member = MembershipSample::of(here_);
  if (member && !member->status.had_metadata && member->status.high_watermark == 0) {
    return answer_text(connection, 200, "ok\n");
  }
  answer_text(connection, 503, "this broker may hold a copy of the metadata\n");
}

void HttpListener::on_caught_up_checked(HttpConnection& connection, const std::string& obstacle) {
  if (reject_if_unready(connection)) return;
  obstacle.empty() ? check_health(connection) : answer_text(connection, 503, obstacle);
}

void HttpListener::on_can_stop_checked(HttpConnection& connection, const std::string& obstacle) {
  obstacle.empty() ? answer_text(connection, 200, "ok\n") : answer_text(connection, 503, obstacle);
}

void HttpListener::check_health(HttpConnection& connection) {
  want_health_.push_back(connection);
  if (look_.active()) return;  // a look is under way: its result does for this one too
  liveness_.begin_round();
  look_until_ns_ = here_.shard.loop().now_ns() + kHealthNs;
  on_look();
}

void HttpListener::on_look() {
  Loop& loop = here_.shard.loop();
  std::optional<ShardId> silent = liveness_.silent();
  if (silent && loop.now_ns() < look_until_ns_ && !want_health_.empty())
    return loop.timers().start(look_, loop.now_ns() + kLookEveryNs);
  while (!want_health_.empty()) {
    HttpConnection& connection = want_health_.front();
    want_health_.pop_front();
    if (silent) {
      answer_text(connection, 503, fmt::format("event loop of shard {} is stalled\n", *silent));
    } else {
      answer_text(connection, 200, "ok\n");
    }
  }
}

void HttpListener::answer_text(HttpConnection& connection, int status, std::string text) {
  connection.answer(status, kPlain, std::make_shared<const std::string>(std::move(text)));
}

void HttpListener::stop() {
  here_.shard.loop().timers().cancel(look_);
  server_.stop();
}

bool HttpListener::idle() const { return server_.idle() && !scraping(); }

}  // namespace pelton::broker
