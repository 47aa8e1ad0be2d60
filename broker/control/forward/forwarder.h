// Forwarder: one shard's requests to the active controller on behalf of clients.
//
// It starts them in order, each when the previous one has ended or turns out to be slow. A request in progress has a
// connection to itself. While no active controller responds, it is repeated until its deadline.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/control/forward/envelope.h"
#include "broker/core/request/controller_client.h"
#include "broker/core/shard/cluster_service.h"
#include "broker/network/peer/peer.h"
#include "proto/messages/create_topics.h"
#include "proto/messages/error_code.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::broker {

// The result of a forwarded request. Its views are valid only during the callback.
struct ForwardOutcome {
  // Returns whether there is a valid response. Otherwise `error` and `why` are set.
  template <class Response>
  bool decode(Response& response, int16_t version, proto::Arena& arena) {
    if (error != proto::ErrorCode::kNone) return false;
    arena.reset(proto::Arena::limit_for(body.size()));
    proto::WireReader in(body, arena);
    response.decode(in, version);
    if (!in.ok()) *this = {proto::ErrorCode::kUnknownServerError, "the controller sent an invalid response"};
    return in.ok();
  }

  proto::ErrorCode error = proto::ErrorCode::kNone;
  std::string_view why;
  bool denied = false;  // The request was not sent, and `error` is its ForwardedCall::denial.
  Bytes body;           // This is the controller's response without its header.
};

struct ForwardedCall {
  std::optional<ForwardedClient> client;  // Only the broker's own CreateTopics requests have none.
  proto::ApiKey key{};
  int16_t version = 0;
  Bytes body;              // It must stay valid until `done` runs.
  int32_t timeout_ms = 0;  // If it is positive, it can shorten controller.socket.timeout.ms.
  std::move_only_function<void(ForwardOutcome)> done;
  std::function<bool()> client_has_gone;  // It may be null.
  // This broker's ACLs deny the request. It is then sent only to a controller that has an authorizer, whose ACLs may be
  // newer and which can deny single items. Otherwise it ends with this error.
  proto::ErrorCode denial = proto::ErrorCode::kNone;
};

class Forwarder final : public ClusterService {
 public:
  static constexpr size_t kMaxQueued = 1024;
  // Automatic creation can fill only a part of the queue.
  static constexpr size_t kMaxCreationCalls = 256;
  static constexpr size_t kMaxTopicsInCreation = 2048;
  static constexpr size_t kMaxConnections = 16;

  Forwarder(BrokerShard& here, PeerShard& peers) : here_(here), peers_(peers) {}

  // `done` runs once. If the request cannot be queued, it runs inside this call.
  void forward(ForwardedCall call);
  // Starts to create the topics that this shard is not creating yet. Failures are logged and passed to `on_failure`.
  // Without a client, the controller authorizes the broker's own principal.
  void create_topics(std::vector<proto::CreateTopicsRequest::CreatableTopic> topics,
                     std::optional<ForwardedClient> client, TopicCreation::OnFailure on_failure = nullptr);

  void stop() override;

 private:
  struct Job {
    Job(Forwarder& its_owner, ForwardedCall its_call) : owner(its_owner), call(std::move(its_call)) {}
    void expire();
    void check_client();
    void send();
    void send_envelope();

    Forwarder& owner;
    ForwardedCall call;
    std::unique_ptr<Peer> peer;  // It is null until the job starts.
    bool in_flight = false;
    int lost_responses = 0;
    Timer deadline = Timer::bind<&Job::expire>(this);
    Timer client_check = Timer::bind<&Job::check_client>(this);
    Timer backoff = Timer::bind<&Job::send>(this);
  };

  void start_next();
  void on_envelope(Job& job, const PeerResult<proto::EnvelopeResponse>& result);
  void retry(Job& job, bool response_lost);
  void finish(Job& job, ForwardOutcome outcome);
  void report_creation_failures(ForwardOutcome outcome, std::string_view first_topic,
                                const TopicCreation::OnFailure& on_failure);

  BrokerShard& here_;
  PeerShard& peers_;
  std::unique_ptr<Peer> spare_peer_;
  std::list<Job> jobs_;
  size_t started_ = 0;  // The jobs that have started are at the front.
  std::set<std::string, std::less<>> in_creation_;
  size_t creation_calls_ = 0;
  bool stopped_ = false;
  Timer head_start_ = Timer::bind<&Forwarder::start_next>(this);  // It is active while the newest started job is young.
};

}  // namespace pelton::broker
