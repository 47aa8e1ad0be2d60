// A Machine runs one simulated broker without faults, for tests that direct each step themselves.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/broker_process.h"
#include "tests/sim/client/link.h"

namespace pelton::sim {

class Machine {
 public:
  Machine(const std::function<broker::BrokerConfig(World&)>& config, const SimIo::Shape& shape)
      : disk_(world_), network_(world_), broker_(world_, disk_, network_, config(world_), shape) {}

  // The machine lives until the program ends, because a simulated process that has ended must not be destroyed.
  static Machine& create(const std::function<broker::BrokerConfig(World&)>& config, const SimIo::Shape& shape = {}) {
    static auto& all = *new std::deque<Machine>;
    return all.emplace_back(config, shape);
  }

  // `done` is called only every `period` steps, because it may be slow.
  template <class Done>
  void until(Done done, int period = 256) {
    for (int steps = 0; steps % period != 0 || !done(); ++steps) {
      ASSERT_LT(steps, 50'000'000) << "nothing more happens";
      step();
    }
  }
  void step() {
    if (world_.fire_due()) broker_.wake_all();
    if (broker_.turn_one()) {
      ++turns_;
      return;
    }
    world_.advance_to(std::min(world_.next_event_ns(), broker_.next_wake_ns()));
  }
  void run_for(uint64_t duration_ns) {
    bool over = false;
    world_.after(duration_ns, [&] { over = true; });
    until([&] { return over; }, 1);
  }

  Link& connect() {
    auto lost = [] { ADD_FAILURE() << "a connection was lost"; };
    links_.push_back(std::make_unique<Link>(world_, network_, BrokerProcess::kPort, "c", lost,
                                            [](const std::string& bug) { ADD_FAILURE() << bug; }));
    links_.back()->set_plain_port(BrokerProcess::kPort);
    links_.back()->connect();
    return *links_.back();
  }

  void abort_links() {
    for (const auto& link : links_) link->abort();
  }

  // Asks and waits for the answer.
  template <class Request>
  void ask(Link& link, const Request& request, int16_t version) {
    bool answered = false;
    link.call(request, version, [&](proto::WireReader&) { answered = true; });
    until([&] { return answered; }, 1);
  }

  World& world() { return world_; }
  SimDisk& disk() { return disk_; }
  SimNetwork& network() { return network_; }
  BrokerProcess& broker() { return broker_; }
  [[nodiscard]] uint64_t turns() const { return turns_; }

 private:
  World world_{1};
  SimDisk disk_;
  SimNetwork network_;
  BrokerProcess broker_;
  std::vector<std::unique_ptr<Link>> links_;
  uint64_t turns_ = 0;
};

}  // namespace pelton::sim
