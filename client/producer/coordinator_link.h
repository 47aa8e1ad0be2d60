// CoordinatorLink: sends one request at a time to a transaction or group coordinator, which it looks up first if
// necessary. It belongs to the loop thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "client/net/cluster.h"
#include "reactor/core/loop.h"

namespace pelton::client::detail::produce {

struct CoordinatorAddress {
  enum class Type : int8_t { kGroup = 0, kTransaction = 1 };

  Type type = Type::kGroup;
  std::string key;
  int32_t broker = kAnyBroker;  // The coordinator is not known while this is kAnyBroker.
};

class CoordinatorLink {
 public:
  // Sends a request with send(), or returns why it cannot.
  using Write = std::move_only_function<Error(Connection& connection)>;

  // `on_idle` runs after each attempt. An attempt that may be repeated ends without an error, after a backoff.
  CoordinatorLink(Loop& loop, const ClientConfig& config, Cluster& cluster, std::function<void(const Error&)> on_idle)
      : loop_(loop), config_(config), cluster_(cluster), on_idle_(std::move(on_idle)) {}

  [[nodiscard]] bool busy() const { return target_ != nullptr; }
  // Returns whether the last request has failed because the coordinator was not available.
  [[nodiscard]] bool unreachable() const { return unreachable_; }
  // `target` must outlive the attempt.
  void attempt(CoordinatorAddress& target, Write write);
  // Calls `read(reply)`, which returns the error in the reply.
  template <class Reply, class Request, class Read>
  Error send(Connection& connection, const Request& request, int16_t max_version, Read read) {
    Expected<int16_t> version = connection.version<Request>(max_version);
    if (!version) return version.error();
    connection.send(request, *version, [this, read = std::move(read)](Response& response) mutable {
      if (stopped_) return;
      Expected<Reply> reply = response.decode<Reply>();
      end(reply ? read(*reply) : reply.error());
    });
    return {};
  }
  // Ends the attempt without calling `on_idle`.
  void stop();

 private:
  void connect(Write write);
  Error look_up(Connection& connection);
  void end(const Error& error);
  void become_idle(const Error& error);
  void on_backoff_end() { become_idle({}); }

  Loop& loop_;
  const ClientConfig& config_;
  Cluster& cluster_;
  const std::function<void(const Error&)> on_idle_;
  CoordinatorAddress* target_ = nullptr;
  int32_t failures_ = 0;
  bool looking_up_ = false;
  bool unreachable_ = false;
  bool stopped_ = false;
  Timer backoff_ = Timer::bind<&CoordinatorLink::on_backoff_end>(this);
};

}  // namespace pelton::client::detail::produce
