// HttpListener: the metrics listener (pelton.metrics.listener): pages for a scraper and for probes.
//
//   /metrics  the metrics of all shards, in the text format of Prometheus
//   /health   200 while every shard turns; 503 with the shard that does not within a second
//   /ready    as /health, and 503 while the broker stops: so long there are no metrics either;
//             in a cluster, also 503 while the broker is fenced or in its controlled shutdown
//   /caught-up and /can-stop are the probes for rolling restarts; see restart_probes.h
//   /         the status page and its routes; see status_page.h
//
// Owner shard: the catalog's. Lifetime: from start-up until the loops have ended. Its clients cost the
// shard little: one scrape under way whose page all who ask meanwhile get.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/monitoring/http/http_server.h"
#include "broker/monitoring/metrics/liveness.h"
#include "broker/monitoring/metrics/scrape.h"
#include "broker/monitoring/status/restart_probes.h"
#include "broker/monitoring/status/status_page.h"
#include "reactor/core/io.h"

namespace pelton::broker {

class HttpListener {
 public:
  // `shards`: all of them, by id.
  HttpListener(BrokerShard& here, std::vector<BrokerShard*> shards, ProcessFacts facts);

  // Binds; before the loops run.
  Result<SocketAddress> listen(const SocketAddress& address);
  // On the owner shard: no more clients; those that are there are closed. This listener is the last thing that the
  // broker closes, so that probes see it stop.
  void stop();
  // Returns whether a scrape, a probe or a query of the status page is reading the state of the shards.
  bool scraping() const { return scrape_.running() || status_page_.busy() || restart_probes_.busy(); }
  bool serves_status_page() const { return status_page_.enabled(); }
  // After stop(): nothing is pending any more.
  bool idle() const;

 private:
  void serve(HttpConnection& connection, const HttpParsed& parsed);
  void on_page(Scrape::Page page);
  void on_look();
  void check_new(HttpConnection& connection);
  void check_health(HttpConnection& connection);
  // Responds and returns true if the broker does not serve clients.
  bool reject_if_unready(HttpConnection& connection);
  void on_caught_up_checked(HttpConnection& connection, const std::string& obstacle);
  static void on_can_stop_checked(HttpConnection& connection, const std::string& obstacle);
  static void answer_text(HttpConnection& connection, int status, std::string text);

  BrokerShard& here_;
  HttpServer server_;
  status::StatusPage status_page_;
  Scrape scrape_;
  IntrusiveList<HttpConnection, HttpWaitTag> want_page_;
  Liveness liveness_;
  Timer look_;
  uint64_t look_until_ns_ = 0;
  IntrusiveList<HttpConnection, HttpWaitTag> want_health_;
  status::RestartProbes restart_probes_;
};

}  // namespace pelton::broker
