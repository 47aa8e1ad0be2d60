#include "broker/server/main/share_state_router.h"

#include <memory>
#include <utility>

#include "broker/api/services/services.h"
#include "broker/coordinator/share_state/share_state_shard.h"
#include "broker/coordinator/share_state/state_key.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/request/controller_client.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/network/peer/leader_location.h"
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
  void on_backoff() { router->route(*this); }

  ShareStateRouter* router = nullptr;
  share::StateCall body;
  Callback done;
  bool from_peer = false;
  uint64_t deadline_ns = 0;
  uint64_t backoff_ns = kShareStateFirstBackoffNs;
  Timer backoff = Timer::bind<&Call::on_backoff>(this);
};

ShareStateRouter::ShareStateRouter(BrokerShard& here, PeerShard& peers) : here_(here), peers_(peers) {}

ShareStateRouter::~ShareStateRouter() { calls_.clear_and_dispose(std::default_delete<Call>()); }

void ShareStateRouter::call(share::StateCall call, Callback done) { start(std::move(call), std::move(done), false); }

void ShareStateRouter::serve(share::StateCall call, Callback done) { start(std::move(call), std::move(done), true); }

void ShareStateRouter::start(share::StateCall call, Callback done, bool from_peer) {
  if (here_.calls.closed()) return;  // The coordinators may be gone.
  calls_.push_back(*new Call());
  Call& started = calls_.back();
  started.router = this;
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
    return finish_later(call, {proto::ErrorCode::kNotCoordinator});
  }
  const PartitionInfo& partition = *here_.catalog->find(place->topic_id)->partition(place->partition);
  if (call.from_peer || locate_leader(here_, partition) != LeaderLocation::kOtherBroker) return submit(call, *place);
  // An invalid call must not spoil a request that other calls share.
  share::StateResult checked = share_state::check_call(call.body);
  if (checked.error != proto::ErrorCode::kNone) return finish_later(call, std::move(checked));
  auto on_response = [this, &call](share::StateResult result) { finish_attempt(call, std::move(result)); };
  auto& sender = senders_.try_emplace(partition.leader, here_, peers_, partition.leader).first->second;
  if (!sender.send(call.body, on_response)) finish_later(call, {proto::ErrorCode::kCoordinatorNotAvailable});
}

void ShareStateRouter::submit(Call& call, const coordinator::Place& place) {
  if (place.shard == here_.shard.id()) {
    auto done = [this, &call](share::StateResult result) { finish_later(call, std::move(result)); };
    return here_.services->share_states.submit(place, call.body, done);
  }
  here_.calls.call<share::StateResult>(
      place.shard,
      [place, &call](BrokerShard& there, auto reply) { there.services->share_states.submit(place, call.body, reply); },
      [this, &call](share::StateResult result) { finish_attempt(call, std::move(result)); });
}

void ShareStateRouter::finish_later(Call& call, share::StateResult result) {
  here_.calls.post(here_.shard.id(), [this, &call, result = std::move(result)](BrokerShard&) mutable {
    finish_attempt(call, std::move(result));
  });
}

void ShareStateRouter::finish_attempt(Call& call, share::StateResult result) {
  if (should_retry(call, result.error)) {
    here_.start_timer(call.backoff, call.backoff_ns);
    call.backoff_ns = next_backoff(call.backoff_ns, kShareStateFirstBackoffNs, kShareStateMaxBackoffNs);
    return;
  }
  const std::unique_ptr<Call> finished(&call);
  call.done(std::move(result));
}

bool ShareStateRouter::should_retry(const Call& call, proto::ErrorCode error) const {
  using enum proto::ErrorCode;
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
