#include "broker/monitoring/status/query_run.h"

#include <utility>

#include "broker/monitoring/status/json.h"
#include "reactor/workers/helper_threads.h"

namespace pelton::broker::status {
namespace {

constexpr uint64_t kRenderCostNs = 1'000'000;

// It destroys itself after it has called `done`.
class QueryRun {
 public:
  QueryRun(BrokerShard& home, std::unique_ptr<Query> query, std::move_only_function<void(JsonResponse)> done)
      : home_(home), query_(std::move(query)), done_(std::move(done)) {}

  void start_round() { home_.shard.send(0, travel_); }

 private:
  void on_arrived(Shard& shard) {
    here_ = &shard.context<BrokerShard>();
    run_slice(0);
  }

  void run_slice(int32_t) {
    Shard& shard = here_->shard;
    stopped_ = here_->stopping;
    Slice slice;
    if (!stopped_ && !query_->visit(*here_, slice)) return shard.loop().post(next_slice_);
    if (stopped_ || shard.id() + 1 == shard.count()) return shard.send(home_.shard.id(), return_);
    shard.send(static_cast<ShardId>(shard.id() + 1), travel_);
  }

  void on_returned(Shard& shard) {
    if (stopped_) {
      response_ = error_response(503, "the broker is stopping");
      return finish(shard);
    }
    if (query_->next_round()) return start_round();
    const HelperTurn turn{.client = HelperTurn::kBrokerShort, .cost_ns = kRenderCostNs};
    if (home_.helpers->submit(shard, job_, turn)) return;
    response_ = error_response(503, "the worker threads are busy");
    finish(shard);
  }

  // The query's copies are freed on the worker too.
  void render(HelperContext&) { response_ = std::exchange(query_, nullptr)->render(); }

  void finish(Shard&) {
    const std::unique_ptr<QueryRun> self(this);
    done_(std::move(response_));
  }

  BrokerShard& home_;
  BrokerShard* here_ = nullptr;
  std::unique_ptr<Query> query_;
  std::move_only_function<void(JsonResponse)> done_;
  bool stopped_ = false;
  JsonResponse response_;
  Message travel_ = Message::bind<&QueryRun::on_arrived>(this);
  Message return_ = Message::bind<&QueryRun::on_returned>(this);
  Completion next_slice_ = Completion::bind<&QueryRun::run_slice>(this);
  HelperJob job_ = HelperJob::bind<&QueryRun::render, &QueryRun::finish>(this);
};

}  // namespace

void run_query(BrokerShard& home, std::unique_ptr<Query> query, std::move_only_function<void(JsonResponse)> done) {
  (new QueryRun(home, std::move(query), std::move(done)))->start_round();
}

}  // namespace pelton::broker::status
