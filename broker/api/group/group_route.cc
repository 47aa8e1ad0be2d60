#include "broker/api/group/group_route.h"

#include <algorithm>

#include "broker/api/services/services.h"
#include "broker/coordinator/group/group_lookup.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/core/shard/broker_shard.h"

namespace pelton::broker::group {
namespace {

constexpr size_t kRequestBytesPerUnit = 64;
// A send takes about 10 us, so this cost limits an iteration to as many sends as fit into the budget's time.
constexpr size_t kSendCost = 128;

// It is the request's state on the way to the coordinator.
class RoutedRequest final : public coordinator::Continuation {
 public:
  RoutedRequest(Request& request, std::string_view group_id, Request::Continue next, size_t cost)
      : request_(request), group_id_(group_id), next_(next), handler_state_(request.state), cost_(cost) {}

  void restore_state() { request_.state = handler_state_; }

  static void arrive(BrokerShard& here, Request& request) {
    RoutedRequest& routed = *static_cast<RoutedRequest*>(request.state);
    routed.restore_state();
    WorkBudget& budget = here.shard.loop().budget();
    WorkStep step(budget);
    step.add_cost(routed.cost_);
    GroupCoordinator* owner = here.services->groups.find_loaded(routed.group_id_).coordinator;
    if (owner != nullptr && (owner->tasks().is_busy(routed.group_id_) || step.must_yield(0)))
      return owner->tasks().wait(budget, routed.group_id_, routed);
    routed.next_(here, request);
  }

  // If the coordinator was unloaded, the handler's own lookup returns the error.
  void done(proto::ErrorCode /*error*/) override {
    BrokerShard& here = request_.here();
    const MeteredScope metered(here.shard.io(), request_.time_meter);
    next_(here, request_);
  }

 private:
  Request& request_;
  std::string_view group_id_;
  Request::Continue next_;
  void* handler_state_;
  size_t cost_;
};

}  // namespace

bool go_to_coordinator(BrokerShard& here, Request& request, std::string_view group_id, Request::Continue next,
                       size_t cost) {
  cost = std::max(cost, request.body().size() / kRequestBytesPerUnit);
  auto& routed = request.make_state<RoutedRequest>(request, group_id, next, cost);
  request.state = &routed;
  if (coordinator::route(here, request, kOffsetsTopic, group_id, &RoutedRequest::arrive)) return true;
  routed.restore_state();
  return false;
}

bool must_defer_response(const Request& request) {
  // Shutdown has a time limit, and no client is left to protect from a long iteration.
  if (request.here().stopping) return false;
  WorkStep step(request.here().shard.loop().budget());
  step.add_cost(WorkBudget::kExpensive);
  return step.must_yield(0);
}

void charge_for_send(const Request& request) {
  WorkStep step(request.here().shard.loop().budget());
  step.add_cost(kSendCost);
  static_cast<void>(step.must_yield(0));  // Only a check charges the units.
}

}  // namespace pelton::broker::group
