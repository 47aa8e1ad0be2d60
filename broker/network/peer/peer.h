// Peer: a connection from this broker to another broker or to a controller, with a queue of calls.
//
// It belongs to one shard. It connects on demand, and by default sends one request at a time, because Apache Kafka
// serves the requests of a connection one by one. It never repeats a request: when the connection or an attempt fails,
// every queued call fails. A caller may call again at once, since the next attempt waits for a backoff.
//
// A firewall or a failed host can drop an unused connection without notice. A call after a pause therefore follows an
// ApiVersions request, and moves to a new connection if that probe gets no prompt response.
//
// A Peer may be destroyed at any time except inside a `build` function. Its remaining callbacks are then dropped.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "client/net/connection.h"
#include "proto/wire/arena.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::broker {

class PeerShard;
struct BrokerShard;
class PeerLink;

using PeerAddress = client::detail::Endpoint;
using PeerError = client::Error;

// The outcome of a call. It exists only during the callback, and so does everything that `message` points to.
template <class Message>
struct PeerResult {
  PeerError error;    // It is set if no valid response arrived. Error codes inside a response are left to the caller.
  bool sent = false;  // If it is false, the request certainly did not reach the other node.
  Message message;
  client::detail::Response* response = nullptr;  // Its retain() keeps the records valid. It is null unless `sent`.
};

// One queued call, without its message types.
class PeerCall {
 public:
  virtual ~PeerCall() = default;
  virtual PeerError send(client::detail::Connection& connection, proto::Arena& arena,
                         client::detail::ResponseHandler handler) = 0;
  virtual void complete(client::detail::Response& response) = 0;
  virtual void fail(const PeerError& error) = 0;
};

class Peer {
 public:
  // This target follows the active controller (PeerShard::set_controller).
  static constexpr int32_t kActiveController = -1;
  static constexpr size_t kMaxQueuedCalls = 1024;

  // `target` is kActiveController, or a broker whose inter-broker listener is taken from the catalog.
  // `timeout_ms` limits the connection setup and each request, including the time that the other node holds it.
  Peer(PeerShard& peers, int32_t target, int32_t timeout_ms);
  // Connects to the controller listener at a fixed address.
  Peer(PeerShard& peers, PeerAddress controller, int32_t timeout_ms);
  Peer(const Peer&) = delete;
  Peer& operator=(const Peer&) = delete;
  ~Peer();

  // Queues a call. When the connection is ready for it, build(Request&, proto::Arena&, int16_t version) fills in the
  // request, so it sees the newest state. The version is the highest up to `max_version` that both nodes support.
  // done(PeerResult<Response>&) then runs once; `build` has not run if the request was not sent. Neither function runs
  // inside this call. The result is false, and nothing runs, if kMaxQueuedCalls are queued.
  template <class Request, class Response, class Build, class Done>
  bool call(Build build, Done done, int16_t max_version = Request::kMaxVersion) {
    probe_if_unused();
    return enqueue<Request, Response>(std::move(build), std::move(done), max_version);
  }

  // Returns the number of calls that are queued or in flight.
  [[nodiscard]] size_t pending() const;
  // Lets several requests be in flight. Calls still end in their order.
  void set_max_in_flight(int32_t requests);
  // See client::detail::Connection::reauthentication_ns().
  [[nodiscard]] uint64_t reauthentication_ns() const;
  // Returns what the other node supports. It is valid inside a `build` function.
  [[nodiscard]] const client::detail::BrokerVersions& versions() const;

 private:
  template <class Request, class Response, class Build, class Done>
  class Call final : public PeerCall {
   public:
    Call(Build build, Done done, int16_t max_version)
        : build_(std::move(build)), done_(std::move(done)), max_version_(max_version) {}

    PeerError send(client::detail::Connection& connection, proto::Arena& arena,
                   client::detail::ResponseHandler handler) override {
      auto version = connection.version<Request>(max_version_);
      if (!version) return version.error();
      Request request;
      build_(request, arena, *version);
      connection.send(request, *version, std::move(handler));
      return {};
    }
    void complete(client::detail::Response& response) override {
      auto message = response.decode<Response>();
      PeerResult<Response> result{message.error(), true, message ? *message : Response{}, &response};
      done_(result);
    }
    void fail(const PeerError& error) override {
      PeerResult<Response> result{error};
      done_(result);
    }

   private:
    Build build_;
    Done done_;
    int16_t max_version_;
  };

  template <class Request, class Response, class Build, class Done>
  bool enqueue(Build build, Done done, int16_t max_version) {
    auto finish = [this, done = std::move(done)](PeerResult<Response>& result) mutable {
      on_call_ended();
      done(result);
    };
    return enqueue(std::make_unique<Call<Request, Response, Build, decltype(finish)>>(std::move(build),
                                                                                      std::move(finish), max_version));
  }
  bool enqueue(std::unique_ptr<PeerCall> call);
  void probe_if_unused();
  void on_call_ended();
  void on_probe_timeout();

  Loop& loop_;
  PeerLink& link_;
  const int32_t timeout_ms_;
  uint64_t last_used_ns_ = 0;
  Timer probe_timeout_ = Timer::bind<&Peer::on_probe_timeout>(this);
};

}  // namespace pelton::broker
