#include "broker/data/produce/after_produce.h"

#include "broker/data/produce/produce_order.h"

namespace pelton::broker {
namespace {

struct PlaceAfterProduce : ProduceOrder::Place {
  Request* request = nullptr;
  Request::Continue next = nullptr;
};

}  // namespace

void continue_after_produce(ProduceOrder& order, Request& request, Request::Continue next) {
  if (order.free(request.connection().id)) return next(request.here(), request);
  request.begin_wait({.cause = WaitCause::kEarlierRequest});
  auto& place = request.make_state<PlaceAfterProduce>();
  place.connection = request.connection().id;
  place.request = &request;
  place.next = next;
  place.start = [](ProduceOrder::Place& started) {
    const auto& self = static_cast<PlaceAfterProduce&>(started);
    self.next(self.request->here(), *self.request);
  };
  order.enter(place);
  order.ready(place);
}

}  // namespace pelton::broker
