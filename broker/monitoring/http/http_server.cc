#include "broker/monitoring/http/http_server.h"

namespace pelton::broker {

HttpServer::~HttpServer() { CHECK(connections_.empty(), "connections outlive their server"); }

Result<SocketAddress> HttpServer::listen(const SocketAddress& address) {
  constexpr int kBacklog = 64;
  auto socket = loop_.io().listen(address, kBacklog);
  if (!socket) return std::unexpected(socket.error());
  socket_ = *socket;
  auto bound = loop_.io().local_address(socket_);
  if (bound) loop_.io().accept(socket_, accept_);
  return bound;
}

void HttpServer::on_accept(int32_t result) {
  // The process has most likely run out of descriptors. The Io continues to accept by itself.
  if (result < 0) return;
  // A closed connection is removed in the next iteration, so a burst within one iteration needs its own limit.
  if (stopped_ || count_ >= 2 * kMaxConnections) return loop_.io().close(result);
  if (count_ >= kMaxConnections) make_room();
  auto* connection = new HttpConnection(*this, loop_, result);
  connections_.push_back(*connection);
  ++count_;
  connection->start();
}

void HttpServer::make_room() {
  HttpConnection* oldest = nullptr;
  for (HttpConnection& each : connections_) {
    if (each.closed()) continue;
    if (each.reading()) return each.close();
    if (oldest == nullptr) oldest = &each;
  }
  if (oldest != nullptr) oldest->close();
}

void HttpServer::remove(HttpConnection& connection) {
  --count_;
  delete &connection;
}

void HttpServer::stop() {
  if (std::exchange(stopped_, true)) return;
  if (accept_.done.pending()) loop_.io().stop_accept(accept_);
  if (socket_ >= 0) loop_.io().close(socket_);
  for (HttpConnection& connection : connections_) connection.close();
}

}  // namespace pelton::broker
