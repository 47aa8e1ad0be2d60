#include "broker/server/main/share_state_router.h"

#include <memory>
#include <utility>

#include "broker/api/services/services.h"
#include "broker/coordinator/share_state/share_state_shard.h"
#include "broker/coordinator/share_state/state_key.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/request/controller_client.h"
#include "broker/core/shard/broker_shard.h"
#include "reactor/base/backoff.h"
#include "reactor/base/duration.h"

namespace pelton::broker {
namespace {

// This outlasts the election of a new coordinator, and ends before the 30 s after which clients give up a request.
constexpr uint64_t kShareStateRetryForNs = ns_of_ms(15'000);
constexpr uint64_t kShareStateFirstBackoffNs = ns_of_ms(5);
constexpr uint64_t kShareStateMaxBackoffNs = ns_of_ms(250);

}  // namespace

struct ShareStateRouter::Call : ListHook<ShareStateRouter> {
  void on_arrival(Shard& shard) {
    static_cast<ShareStateRouter&>(shard.context<BrokerShard>().services->share_state_channel).submit(*this);
  }
  void on_return(Shard& /*shard*/) { router->finish_attempt(*this); }
  void on_backoff() { router->route(*this); }

  ShareStateRouter* router = nullptr;
  ShardId origin = 0;
  share::StateCall body;
  Callback done;
  bool from_peer = false;
  coordinator::Place place;
  share::StateResult result;
  uint64_t deadline_ns = 0;
  uint64_t backoff_ns = kShareStateFirstBackoffNs;
  Message outbound = Message::bind<&Call::on_arrival>(this);
  Message inbound = Message::bind<&Call::on_return>(this);
  Timer backoff = Timer::bind<&Call::on_backoff>(this);
};

ShareStateRouter::ShareStateRouter(BrokerShard& here, PeerShard& peers) : here_(here), peers_(peers) {}

ShareStateRouter::~ShareStateRouter() { calls_.clear_and_dispose(std::default_delete<Call>()); }

void ShareStateRouter::call(share::StateCall call, Callback done) { start(std::move(call), std::move(done), false); }

void ShareStateRouter::serve(share::StateCall call, Callback done) { start(std::move(call), std::move(done), true); }

void ShareStateRouter::start(share::StateCall call, Callback done, bool from_peer) {
  if (closed_) return;
  calls_.push_back(*new Call());
  Call& started = calls_.back();
  started.router = this;
  started.origin = here_.shard.id();
  started.body = std::move(call);
  started.done = std::move(done);
  started.from_peer = from_peer;
  started.deadline_ns = here_.shard.loop().now_ns() + kShareStateRetryForNs;
  route(started);
}

void ShareStateRouter::route(Call& call) {
  const std::optional<coordinator::Place> place = share_state::place_of(*here_.catalog, call.body.key);
  if (!place) {
    if (!call.from_peer) create_topic();
    return fail(call, proto::ErrorCode::kNotCoordinator);
  }
  call.place = *place;
  const int32_t leader = here_.catalog->find(place->topic_id)->partition(place->partition)->leader;
  if (!here_.config.cluster.has_other_brokers() || call.from_peer || leader < 0 || leader == here_.config.node_id) {
    return place->shard == call.origin ? submit(call) : here_.shard.send(place->shard, call.outbound);
  }
  // An invalid call must not spoil a request that other calls share.
  call.result = share_state::check_call(call.body);
  if (call.result.error != proto::ErrorCode::kNone) return here_.shard.send(call.origin, call.inbound);
  auto on_response = [this, &call](share::StateResult result) {
    call.result = std::move(result);
    finish_attempt(call);
  };
  share_state::StateSender& sender = senders_.try_emplace(leader, here_, peers_, leader).first->second;
  if (!sender.send(call.body, on_response)) fail(call, proto::ErrorCode::kCoordinatorNotAvailable);
}

void ShareStateRouter::submit(Call& call) {
  here_.services->share_states.submit(call.place, call.body, [this, &call](share::StateResult result) {
    if (closed_) return;
    call.result = std::move(result);
    here_.shard.send(call.origin, call.inbound);
  });
}

void ShareStateRouter::fail(Call& call, proto::ErrorCode error) {
  call.result = {error};
  here_.shard.send(call.origin, call.inbound);
}

void ShareStateRouter::finish_attempt(Call& call) {
  if (should_retry(call)) {
    here_.start_timer(call.backoff, call.backoff_ns);
    call.backoff_ns = next_backoff(call.backoff_ns, kShareStateFirstBackoffNs, kShareStateMaxBackoffNs);
    return;
  }
  const std::unique_ptr<Call> finished(&call);
  call.done(std::move(call.result));
}

bool ShareStateRouter::should_retry(const Call& call) const {
  using enum proto::ErrorCode;
  const proto::ErrorCode error = call.result.error;
  if (call.from_peer || here_.stopping || here_.shard.loop().now_ns() >= call.deadline_ns) return false;
  if (error == kUnknownTopicOrPartition) {
    // The coordinator's catalog may not have the partition yet.
    const TopicInfo* topic = here_.catalog->find(call.body.key.topic_id);
    return topic != nullptr && topic->partition(call.body.key.partition) != nullptr;
  }
  return error == kNotCoordinator || error == kCoordinatorLoadInProgress || error == kCoordinatorNotAvailable;
}

void ShareStateRouter::create_topic() {
  const uint64_t now_ns = here_.shard.loop().now_ns();
  if (now_ns < next_creation_ns_) return;
  next_creation_ns_ = now_ns + kShareStateMaxBackoffNs;
  here_.services->controller.create_own_topic({.name = std::string(kShareStateTopic)});
}

}  // namespace pelton::broker
