#include "broker/core/shard/shard_calls.h"

#include "broker/core/shard/broker_shard.h"

namespace pelton::broker {

ShardCalls::Call::Call() : message(Message::bind<&Call::deliver>(this)) {}

ShardCalls::Call::~Call() = default;

void ShardCalls::Call::deliver(Shard& shard) {
  auto& here = shard.context<BrokerShard>();
  if (replied) return here.calls.finish(*this);
  here.calls.serve(*this, here);
}

struct ShardCalls::Visit final : Call {
  Visit(ShardId its_last, Step its_step, Visited its_done)
      : last(its_last), step(std::move(its_step)), done(std::move(its_done)) {}

  void serve(BrokerShard& there, ShardCalls& /*its_calls*/) override {
    here = &there;
    run_step();
  }
  void run_step() {
    Shard& shard = here->shard;
    if (!step(*here)) return shard.loop().budget().defer(next_step);
    if (shard.id() == last) return here->calls.reply(*this);
    shard.send(static_cast<ShardId>(shard.id() + 1), message);
  }
  void complete() override { done(); }

  ShardId last;
  Step step;
  Visited done;
  BrokerShard* here = nullptr;
  DeferredWork next_step = DeferredWork::bind<&Visit::run_step>(this);
};

void ShardCalls::visit(ShardId to, Step step, Visited done) {
  start(to, new Visit(to, std::move(step), std::move(done)));
}

void ShardCalls::visit_each(Step step, Visited done) {
  start(0, new Visit(static_cast<ShardId>(shard_.count() - 1), std::move(step), std::move(done)));
}

void ShardCalls::close() {
  closed_ = true;
  in_flight_.clear_and_dispose(std::default_delete<Call>());
}

void ShardCalls::start(ShardId to, Call* call) {
  std::unique_ptr<Call> owned(call);
  if (closed_) return;
  call->origin = shard_.id();
  in_flight_.push_back(*owned.release());
  shard_.send(to, call->message);
}

// The caller's shard frees a call as soon as it returns, so the reply must wait until the work has ended.
void ShardCalls::serve(Call& call, BrokerShard& here) {
  serving_ = &call;
  call.serve(here, *this);
  const bool replied = std::exchange(serving_, nullptr) == nullptr;
  if (replied) shard_.send(call.origin, call.message);
}

void ShardCalls::reply(Call& call) {
  CHECK(!call.replied, "a call has one reply");
  call.replied = true;
  if (serving_ != &call) return shard_.send(call.origin, call.message);
  serving_ = nullptr;
}

void ShardCalls::finish(Call& call) {
  call.complete();
  in_flight_.erase_and_dispose(in_flight_.iterator_to(call), std::default_delete<Call>());
}

}  // namespace pelton::broker
