#include "broker/monitoring/status/query_run.h"

#include <utility>

#include "broker/monitoring/status/json.h"
#include "reactor/workers/helper_threads.h"

namespace pelton::broker::status {
namespace {

constexpr uint64_t kRenderCostNs = 1'000'000;

class QueryRun {
 public:
  QueryRun(BrokerShard& home, std::unique_ptr<Query> query, CallReply<JsonResponse> reply)
      : home_(home), query_(std::move(query)), reply_(reply) {}

  void start_round() {
    home_.calls.visit_each([this](BrokerShard& there) { return run_step(there); }, [this] { end_round(); });
  }

 private:
  bool run_step(BrokerShard& there) {
    stopped_ = stopped_ || there.stopping;
    WorkStep step(there.shard.loop().budget());
    return stopped_ || query_->visit(there, step);
  }

  void end_round() {
    if (stopped_) return reply_(error_response(503, "the broker is stopping"));
    if (query_->next_round()) return start_round();
    const HelperTurn turn{.client = HelperTurn::kBrokerShort, .cost_ns = kRenderCostNs};
    if (!home_.helpers->submit(home_.shard, job_, turn)) reply_(error_response(503, "the worker threads are busy"));
  }

  // The query's copies are freed on the worker too.
  void render(HelperContext&) { response_ = std::exchange(query_, nullptr)->render(); }
  void finish(Shard&) { reply_(std::move(response_)); }

  BrokerShard& home_;
  std::unique_ptr<Query> query_;
  CallReply<JsonResponse> reply_;
  bool stopped_ = false;
  JsonResponse response_;
  HelperJob job_ = HelperJob::bind<&QueryRun::render, &QueryRun::finish>(this);
};

}  // namespace

void run_query(BrokerShard& home, std::unique_ptr<Query> query, std::move_only_function<void(JsonResponse)> done) {
  // The call owns the run until it has replied.
  auto start = [query = std::move(query), run = std::unique_ptr<QueryRun>()](BrokerShard& here, auto reply) mutable {
    run = std::make_unique<QueryRun>(here, std::move(query), reply);
    run->start_round();
  };
  home.calls.call<JsonResponse>(home.shard.id(), std::move(start), std::move(done));
}

}  // namespace pelton::broker::status
