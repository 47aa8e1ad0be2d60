// Server checks the console's HTTP requests, serves the page's files, and runs each route on a worker thread, because
// the client library's calls block. One thread uses it, and calls stop() after a successful listen().
#pragma once

#include <cstdint>
#include <set>
#include <span>
#include <string>

#include "broker/monitoring/http/http_server.h"
#include "broker/monitoring/status/assets.h"
#include "tools/cli/console/routes.h"

namespace pelton::cli::console {

// Returns the files in tools/cli/console/page. The build generates the definition.
std::span<const broker::status::Asset> assets();

class Server {
 public:
  Server(Io& io, Backend& backend, const std::string& token);

  Result<SocketAddress> listen(uint16_t port) { return http_.listen({"127.0.0.1", port}); }
  void run_until_interrupted();
  // Closes the connections and waits for the running routes.
  void stop();

 private:
  struct Job;
  void serve(broker::HttpConnection& connection, const broker::HttpParsed& parsed);
  void start_route(broker::HttpConnection& connection, const broker::HttpRequest& request);
  void on_tick();

  Backend& backend_;
  std::string authorization_;
  Loop loop_;
  Timer tick_ = Timer::bind<&Server::on_tick>(this);
  broker::HttpServer http_;
  std::set<Job*> jobs_;
};

}  // namespace pelton::cli::console
