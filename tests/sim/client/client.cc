#include "tests/sim/client/client.h"

#include <utility>

#include "tests/sim/tiered/sim_bucket.h"

namespace pelton::sim {

bool Context::store_explains(proto::ErrorCode error) const {
  return bucket != nullptr && (error == proto::ErrorCode::kReplicaNotAvailable ||
                               (error == proto::ErrorCode::kKafkaStorageError && bucket->recently_failed()));
}

Client::Client(Context& context, std::string name)
    : context_(context),
      world_(context.world),
      model_(context.model),
      link_(context.world, context.network, context.port, name, [this] { on_lost(); },
            [this](const std::string& what) { bug(what); }),
      name_(std::move(name)) {}

void Client::start() {
  stopped_ = false;
  connect_later();
}

void Client::stop() {
  stopped_ = true;
  ++epoch_;
  link_.abort();
  lost();
}

void Client::restart() {
  link_.abort();
  on_lost();
}

void Client::go_to(Route route) {
  if (context_.routes == nullptr) return;
  route_ = std::move(route);
  go_to_port(context_.routes->port(route_));
}

void Client::go_to_port(uint16_t port) {
  if (context_.routes == nullptr || port == link_.port()) return;
  link_.set_plain_port(port);
  link_.connect();
}

void Client::leave_former_leader() {
  if (link_.open() && context_.routes->port(route_) != link_.port()) restart();
}

void Client::on_lost() {
  ++epoch_;
  lost();
  connect_later();
}

// Longer than any turn or stall takes: what was sent on the old connection has ended one way or the other.
void Client::connect_later() {
  if (connecting_ || stopped_) return;
  connecting_ = true;
  world_.after(world_.between(200 * kMilli, 800 * kMilli), [this] {
    connecting_ = false;
    if (stopped_) return;
    if (context_.routes != nullptr) link_.set_plain_port(context_.routes->port(route_));
    link_.connect();
    work();
  });
}

void Client::later(uint64_t delay_ns, std::function<void()> act) {
  world_.after(delay_ns, [this, epoch = epoch_, act = std::move(act)] {
    if (epoch == epoch_) act();
  });
}

}  // namespace pelton::sim
