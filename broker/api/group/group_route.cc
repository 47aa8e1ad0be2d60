#include "broker/api/group/group_route.h"

#include <algorithm>

#include "broker/api/services/services.h"
#include "broker/coordinator/group/group_lookup.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/core/shard/broker_shard.h"

namespace pelton::broker::group {
namespace {

constexpr size_t kRequestBytesPerUnit = 64;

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

bool must_defer_response(const Request& request, int16_t error_code) {
  // The coordinator may be unloading because the event loop has ended.
  if (error_code == proto::wire(proto::ErrorCode::kNotCoordinator)) return false;
  WorkStep step(request.here().shard.loop().budget());
  step.add_cost(WorkBudget::kExpensive);
  return step.must_yield(0);
}

}  // namespace pelton::broker::group
