#include "broker/replica/tiering/log_start_sync.h"

#include <cerrno>
#include <utility>

#include "broker/core/shard/broker_shard.h"

namespace pelton::broker {

void LogStartSync::wait(Done done) {
  waiting_.push_back(std::move(done));
  if (covered_.empty()) begin();
}

void LogStartSync::begin() {
  covered_ = std::exchange(waiting_, {});
  if (covered_.empty()) return;
  auto written = [this](Status outcome) {
    for (const Done& done : covered_) done(outcome);
    begin();
  };
  calls_.call<Status>(kCatalogShard, [this](BrokerShard&, CallReply<Status> reply) { write(reply); }, written);
}

void LogStartSync::write(CallReply<Status> reply) {
  reply_ = reply;
  waiter_.owner = this;
  waiter_.done = [](void* owner, Status outcome) {
    auto& self = *static_cast<LogStartSync*>(owner);
    // LogStarts skips an offline directory without an error.
    (*self.reply_)(self.directory_->offline() ? Status(sys_error(EIO)) : outcome);
  };
  log_starts_.wait(waiter_, {directory_});
}

}  // namespace pelton::broker
