// HttpServer accepts connections and passes their requests to a handler. The metrics listener and the console of
// pelton-cli both use it.
//
// Only the loop's thread uses it, and it must be idle when it is destroyed. At the connection limit it closes the
// oldest connection that has not sent its request, so idle clients cannot keep a probe out.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>

#include "broker/monitoring/http/http_connection.h"

namespace pelton::broker {

struct HttpLimits {
  size_t body_bytes = 0;  // With 0, the server rejects POST.
  uint64_t response_ns = 10'000'000'000;
};

class HttpServer {
 public:
  static constexpr size_t kMaxConnections = 32;
  // A handler that responds later links the connection into a list with HttpWaitTag, which it leaves if it ends.
  using Handler = std::function<void(HttpConnection&, const HttpParsed&)>;

  HttpServer(Loop& loop, HttpLimits limits, Handler handler)
      : loop_(loop), limits_(limits), handler_(std::move(handler)) {}
  ~HttpServer();

  // Returns the bound address.
  Result<SocketAddress> listen(const SocketAddress& address);
  // Closes the listening socket and all connections. The loop must then run until idle().
  void stop();
  bool idle() const { return connections_.empty() && !accept_.done.pending(); }

 private:
  friend class HttpConnection;
  const HttpLimits& limits() const { return limits_; }
  void serve(HttpConnection& connection, const HttpParsed& parsed) { handler_(connection, parsed); }
  void remove(HttpConnection& connection);
  void on_accept(int32_t result);
  void make_room();

  Loop& loop_;
  HttpLimits limits_;
  Handler handler_;
  SocketFd socket_ = -1;
  AcceptOp accept_{Completion::bind<&HttpServer::on_accept>(this)};
  bool stopped_ = false;
  IntrusiveList<HttpConnection, HttpTag> connections_;
  size_t count_ = 0;
};

}  // namespace pelton::broker
