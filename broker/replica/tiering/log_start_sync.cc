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
  if (!covered_.empty()) shard_.send(kCatalogShard, write_);
}

void LogStartSync::write(Shard& writer) {
  writer_ = &writer;
  waiter_.owner = this;
  waiter_.done = [](void* owner, Status outcome) {
    auto& self = *static_cast<LogStartSync*>(owner);
    // LogStarts skips an offline directory without an error.
    self.outcome_ = self.directory_->offline() ? Status(sys_error(EIO)) : outcome;
    self.writer_->send(self.shard_.id(), self.written_);
  };
  log_starts_.wait(waiter_, {directory_});
}

void LogStartSync::on_written(Shard&) {
  for (const Done& done : covered_) done(outcome_);
  begin();
}

}  // namespace pelton::broker
