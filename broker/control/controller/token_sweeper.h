// TokenSweeper removes the expired delegation tokens of a single node. Logins do not depend on it.
//
// It runs on kCatalogShard, and must outlive the writer's queued changes.
#pragma once

#include <string>

#include "broker/control/controller/writer.h"

namespace pelton::broker {

class TokenSweeper {
 public:
  TokenSweeper(BrokerShard& here, CatalogWriter& writer) : here_(here), writer_(writer) { schedule(); }
  TokenSweeper(const TokenSweeper&) = delete;
  TokenSweeper& operator=(const TokenSweeper&) = delete;
  ~TokenSweeper() { here_.shard.loop().timers().cancel(timer_); }

 private:
  class Step;

  void schedule();
  void submit(std::string first_id);
  void on_timer() { submit(""); }

  BrokerShard& here_;
  CatalogWriter& writer_;
  Timer timer_ = Timer::bind<&TokenSweeper::on_timer>(this);
};

}  // namespace pelton::broker
