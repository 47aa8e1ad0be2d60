// Blocking calls on the client library's Connection, for everything that does not need KafkaClient's raw socket.
// One thread at a time may use a link. Any failure ends the program.
#pragma once

#include <memory>
#include <type_traits>

#include "bench/load/client/endpoint.h"
#include "bench/load/client/sockets.h"
#include "client/net/connection.h"
#include "client/runtime/runtime.h"

namespace pelton::bench {

class BrokerLink : private client::detail::ConnectionListener {
 public:
  // Returns when the connection is ready.
  explicit BrokerLink(const Endpoint& endpoint);
  ~BrokerLink() override;

  // Sends the request, waits for its response and returns inspect(response). The response is valid only inside
  // `inspect`.
  template <class Response, class Request, class Inspect>
  auto call(const Request& request, const Inspect& inspect) {
    using Outcome = std::invoke_result_t<Inspect, const Response&>;
    if constexpr (std::is_void_v<Outcome>) {
      exchange<Response>(request, inspect);
    } else {
      Outcome outcome{};
      exchange<Response>(request, [&](const Response& response) { outcome = inspect(response); });
      return outcome;
    }
  }

 private:
  template <class Response, class Request, class Inspect>
  void exchange(const Request& request, const Inspect& inspect) {
    const auto version = connection_.version<Request>();
    require(!version.error(), version.error().message());
    connection_.send(request, *version, [&inspect](client::detail::Response& response) {
      const auto message = response.decode<Response>();
      require(!message.error(), message.error().message());
      inspect(*message);
    });
    run_until_ready();
  }
  void run_until_ready();
  void on_can_send(client::detail::Connection& /*connection*/) override {}
  void on_disconnected(client::detail::Connection& connection, const client::Error& error) override;

  client::detail::ClientConfig config_;
  std::unique_ptr<client::detail::Runtime> runtime_;
  client::detail::Connection connection_;
};

}  // namespace pelton::bench
