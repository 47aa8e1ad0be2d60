// Caller: the thread and the cluster of a consumer or admin client, and the operations ("calls") that it runs there.
//
// A call consists of attempts. An attempt sends any number of requests, whose handlers may send more. When all have
// been handled, the call succeeds unless a handler has reported a failure. After a retriable failure it backs off and
// makes another attempt, until its deadline. No handler runs after the call has ended, so the handlers of a blocking
// call may refer to the waiting thread's variables.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "client/config/client_config.h"
#include "client/net/cluster.h"
#include "client/runtime/fork_guard.h"
#include "client/runtime/runtime.h"
#include "pelton/error.h"
#include "reactor/base/duration.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::client::detail {

class Call;
class Caller;

// Returns whether another attempt may cure the error.
bool is_transient(const Error& error);
Error client_closed();

struct CallOptions {
  int64_t timeout_ms = 0;
  bool retries = true;
  // Ordered calls run one after the other, so that a retried commit cannot overwrite a later one.
  bool ordered = false;
  // The error of such a call mentions it if a request may have taken effect anyway.
  bool changes_state = false;
};
using Attempt = std::function<void(Call& call)>;
using CallDone = std::move_only_function<void(const Error& error)>;

// A call belongs to the loop thread.
class Call : public std::enable_shared_from_this<Call> {
 public:
  Call(Caller& caller, CallOptions options, Attempt attempt, CallDone done);

  // Calls `write(version, send)`, which passes a Request to `send`. Later it calls `read(reply, version)`.
  // With kAnyBroker, a request that only the controller serves goes there if the brokers do not forward it.
  template <class Request, class Reply, class Write, class Read>
  void request(int32_t broker, int16_t max_version, Write write, Read read) {
    auto use = [this, max_version, write = std::move(write), read = std::move(read)](Connection& to) mutable {
      auto version = to.version<Request>(max_version);
      if (!version) return fail(version.error());
      write(*version, [&](const Request& message) {
        ++unconfirmed_;
        to.send(message, *version, expect([this, read = std::move(read)](Response& response) mutable {
                  auto reply = response.decode<Reply>();
                  if (!reply) return fail(reply.error());
                  --unconfirmed_;
                  read(*reply, response.version());
                }));
      });
    };
    route(broker, Request::kApiKey, std::move(use));
  }

  // Fails the attempt, or the whole call if the error is not transient.
  void fail(const Error& error);
  // Makes fail() also treat an error as transient if `test` returns true for it.
  void retry_if(std::function<bool(const Error&)> test) { retry_if_ = std::move(test); }
  // Ends the call.
  void finish(const Error& error);
  Caller& caller() { return caller_; }
  [[nodiscard]] int32_t attempts() const { return attempts_; }
  [[nodiscard]] int32_t remaining_ms() const;
  // Returns whether a request of any attempt has no response, or timed out in the broker, and so may have taken effect.
  [[nodiscard]] bool outcome_unknown() const { return unconfirmed_ > 0 || timed_out_in_broker_; }

 private:
  friend class Caller;
  void route(int32_t broker, proto::ApiKey api, std::move_only_function<void(Connection&)> use);
  void connect(int32_t broker, std::move_only_function<void(Connection&)> use);
  ResponseHandler expect(ResponseHandler handler);
  void attempt();
  void end_step();
  void set_deadline(uint64_t deadline_ns);
  void on_deadline();

  Caller& caller_;
  CallOptions options_;
  Attempt attempt_;
  CallDone done_;
  std::function<bool(const Error&)> retry_if_;
  std::list<std::shared_ptr<Call>>::iterator place_;
  Timer deadline_ = Timer::bind<&Call::on_deadline>(this);
  Timer next_attempt_ = Timer::bind<&Call::attempt>(this);
  uint64_t deadline_ns_ = 0;
  int32_t attempts_ = 0;
  int32_t steps_ = 0;        // It counts the handlers of this attempt that have not run yet.
  int32_t unconfirmed_ = 0;  // It counts the requests of all attempts that have no response.
  bool timed_out_in_broker_ = false;
  bool failed_ = false;
  bool finished_ = false;
  Error last_error_;
};

class Caller {
 public:
  // `config` and `listener` must outlive the caller. The owner starts the runtime.
  Caller(std::unique_ptr<Runtime> runtime, const ClientConfig& config, ClusterListener& listener);

  // Any thread may use these. run() waits for the call's end.
  Runtime& runtime() { return *runtime_; }
  Error run(CallOptions options, Attempt attempt);
  void post(CallOptions options, Attempt attempt, CallDone done);
  // Makes all present and future calls time out by then at the latest.
  void limit_deadlines(uint64_t deadline_ns);
  // If this is true, run() fails, and the caller must not otherwise be used or destroyed.
  [[nodiscard]] bool inherited() const { return fork_guard_.inherited(); }
  // Runs `last` on the loop thread, ends all calls with kClosed, closes the cluster and stops the thread.
  void close(Task last = {});

  // Only the loop thread may use these. Neither callback runs inside start().
  void start(CallOptions options, Attempt attempt, CallDone done);
  Cluster& cluster() { return cluster_; }

  // The most recently used group coordinator. A failed attempt clears it.
  struct Coordinator {
    std::string group;
    int32_t broker = -1;
  };
  Coordinator coordinator;
  // While this is true, a Metadata request precedes any other. A client that watches no topic needs that to outlive
  // its bootstrap broker.
  bool must_discover_brokers = false;

 private:
  friend class Call;
  using Calls = std::list<std::shared_ptr<Call>>;
  void remove(Call& call);

  std::unique_ptr<Runtime> runtime_;
  const ClientConfig& config_;
  Cluster cluster_;
  Calls calls_;
  Calls ordered_calls_;
  uint64_t latest_deadline_ns_ = UINT64_MAX;
  ForkGuard fork_guard_;
  std::mutex mutex_;
  bool closed_ = false;  // The mutex guards it.
};

}  // namespace pelton::client::detail
