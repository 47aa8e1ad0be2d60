// ShardCalls runs work on another shard and returns the results. Each BrokerShard has one.
//
// 1. The caller's shard owns a call, which costs one allocation. It destroys the captures of `work` and `done` after
//    `done` has run. The target may use the captures of `work` until it has replied and `work` has returned.
// 2. Neither function runs inside the call, even if the target is the caller's shard.
// 3. Calls keep their order with all other messages between the same two shards. A reply from inside `work` is sent
//    when `work` returns.
// 4. Calls still run while the broker is stopping, and `work` decides whether to refuse. A call without a reply stays
//    until its shard is destroyed. Callers limit the number of their calls in flight.
// 5. ~ServerShard closes its ShardCalls first. A later reply on that shard does nothing and does not touch the call,
//    because the caller's shard may be gone. Bytes that a log still uses must therefore move to the target.
// 6. A caller that can end while the event loops run wraps `done` in Lifetime::guard, and captures values in `work`.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "broker/core/shard/lifetime.h"
#include "reactor/base/intrusive_list.h"
#include "reactor/core/shard.h"

namespace pelton::broker {

struct BrokerShard;

template <class... Results>
class CallReply;

class ShardCalls {
 public:
  // A step returns true when it has finished with the shard.
  using Step = std::move_only_function<bool(BrokerShard& there)>;
  using Visited = std::move_only_function<void()>;

  explicit ShardCalls(Shard& shard) : shard_(shard) {}
  ShardCalls(const ShardCalls&) = delete;
  ShardCalls& operator=(const ShardCalls&) = delete;
  ~ShardCalls() { close(); }

  // Runs work(there) on the shard `to`, and then done() on this shard.
  template <class Work, class Done>
  void post(ShardId to, Work work, Done done) {
    start(to, new Posted<Work, Done>(std::move(work), std::move(done)));
  }
  template <class Work>
  void post(ShardId to, Work work) {
    post(to, std::move(work), [] {});
  }

  // Runs work(there, reply) on the shard `to`. After reply(results...), which may come later, done(results...) runs on
  // this shard. `reply` is a CallReply<Results...>.
  template <class... Results, class Work, class Done>
  void call(ShardId to, Work work, Done done) {
    start(to, new Called<Work, Done, Results...>(std::move(work), std::move(done)));
  }

  // Calls all shards at once, each with a copy of `work`. `done` receives a std::vector<T> in the order of the shards.
  template <class T, class Work, class Done>
  void call_all(const Work& work, Done done) {
    struct Gathered {
      std::vector<T> results;
      size_t missing;
      Done done;
    };
    auto all = std::make_shared<Gathered>(std::vector<T>(shard_.count()), shard_.count(), std::move(done));
    for (ShardId to = 0; to < shard_.count(); ++to) {
      call<T>(to, work, [all, to](T result) {
        all->results[to] = std::move(result);
        if (--all->missing == 0) all->done(std::move(all->results));
      });
    }
  }

  // Repeats `step` on the shard `to` until it has finished. The step should use a WorkStep, and its repetitions are
  // deferred work.
  void visit(ShardId to, Step step, Visited done);
  // Does the same on one shard after another, from shard 0. The call goes directly from each shard to the next.
  void visit_each(Step step, Visited done);

  // Drops the calls in flight and all later ones. The event loops of all shards must have stopped.
  void close();
  [[nodiscard]] bool closed() const { return closed_; }

 private:
  template <class... Results>
  friend class CallReply;

  struct Call : ListHook<ShardCalls> {
    Call();
    virtual ~Call();
    virtual void serve(BrokerShard& there, ShardCalls& its_calls) = 0;
    virtual void complete() = 0;
    void deliver(Shard& shard);

    ShardId origin = 0;
    bool replied = false;
    Message message;
  };
  struct Visit;

  template <class Work, class Done>
  struct Posted final : Call {
    Posted(Work&& its_work, Done&& its_done) : work(std::move(its_work)), done(std::move(its_done)) {}
    void serve(BrokerShard& there, ShardCalls& its_calls) override {
      work(there);
      its_calls.reply(*this);
    }
    void complete() override { done(); }

    Work work;
    Done done;
  };

  template <class... Results>
  struct CallWith : Call {
    std::optional<std::tuple<Results...>> results;
  };

  template <class Work, class Done, class... Results>
  struct Called final : CallWith<Results...> {
    Called(Work&& its_work, Done&& its_done) : work(std::move(its_work)), done(std::move(its_done)) {}
    void serve(BrokerShard& there, ShardCalls& its_calls) override {
      work(there, CallReply<Results...>(its_calls, *this));
    }
    void complete() override { std::apply(done, std::move(*this->results)); }

    Work work;
    Done done;
  };

  // Takes ownership of the call.
  void start(ShardId to, Call* call);
  void serve(Call& call, BrokerShard& here);
  void reply(Call& call);
  void finish(Call& call);

  Shard& shard_;
  IntrusiveList<Call, ShardCalls> in_flight_;
  Call* serving_ = nullptr;  // The work of this call is running, and has not replied yet.
  bool closed_ = false;
};

// CallReply ends a call. It can be copied, but is invoked at most once, on the target shard.
template <class... Results>
class CallReply {
 public:
  CallReply(ShardCalls& calls, ShardCalls::CallWith<Results...>& call) : calls_(&calls), call_(&call) {}

  void operator()(Results... results) const {
    if (calls_->closed_) return;
    call_->results.emplace(std::move(results)...);
    calls_->reply(*call_);
  }

 private:
  ShardCalls* calls_;
  ShardCalls::CallWith<Results...>* call_;
};

}  // namespace pelton::broker
