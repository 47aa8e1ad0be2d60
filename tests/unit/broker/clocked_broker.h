// ClockedBroker is a ServedBroker whose clock a test can stop or move ahead.
#pragma once

#include <cstdint>
#include <memory>

#include "tests/unit/broker/served_broker.h"

namespace pelton::broker::test {

class ClockedBroker : public ServedBroker {
 public:
  using ServedBroker::ServedBroker;

  void skip(uint64_t duration_ns) { clock_->skipped_ns += duration_ns; }
  // While the clock stands, only units of work end the budget of an iteration.
  void set_clock_stopped(bool stopped) { clock_->stopped = stopped; }

 private:
  struct Clock {
    uint64_t read_ns = 0;
    uint64_t skipped_ns = 0;
    bool stopped = false;
  };
  struct ClockedIo final : pelton::test::TestIo {
    uint64_t now_ns() override {
      if (!clock->stopped) clock->read_ns = TestIo::now_ns();
      return clock->read_ns + clock->skipped_ns;
    }
    std::shared_ptr<Clock> clock;  // The base class stops the broker after this class has been destroyed.
  };

  std::unique_ptr<pelton::test::TestIo> make_io() override {
    auto io = std::make_unique<ClockedIo>();
    io->clock = clock_;
    return io;
  }

  std::shared_ptr<Clock> clock_ = std::make_shared<Clock>();
};

}  // namespace pelton::broker::test
