// The routes /api/slow_requests, /api/loop_stalls and /api/delays, which lists both. Each merges the shards' histories,
// with the newest or the longest entry first.
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>

#include "broker/core/shard/delay_history.h"
#include "broker/monitoring/status/json.h"
#include "broker/monitoring/status/query.h"

namespace pelton::broker::status {
namespace {

Json id_or_null(int32_t id) { return id >= 0 ? Json(id) : Json(); }

Json micros_or_null(std::optional<uint64_t> ns) { return ns ? Json(*ns / 1000) : Json(); }

void add_delay_fields(const SlowRequest& request, Json& item) {
  item["api"] = request.api;
  item["api_version"] = request.api_version;
  item["client_id"] = text_or_null(request.client_id.view());
  item["principal"] = text_or_null(request.principal.view());
  item["client_address"] = SocketAddress{std::string(request.host.view()), request.port}.to_string();
  item["topic"] = text_or_null(request.topic.view());
  item["partition"] = id_or_null(request.partition);
  item["waited_for"] = request.waited_for;
  item["follower"] = id_or_null(request.follower);
  item["other_shard"] = id_or_null(request.other_shard);
  item["waited_us"] = request.waited_ns / 1000;
  item["counted_us"] = request.counted_ns / 1000;
  item["intended_us"] = request.intended_ns / 1000;
  item["unread_us"] = request.unread_ns / 1000;
  item["frozen_us"] = request.frozen_ns / 1000;
  item["throttle_ms"] = request.throttle_ms;
  for (size_t i = 0; i < kStages; ++i) item[std::string(kStageFields[i])] = request.stage_ns[i] / 1000;
}

void add_delay_fields(const StalledIteration& iteration, Json& item) {
  item["duration_us"] = iteration.stall.duration_ns / 1000;
  item["cause"] = iteration.cause;
  item["work"] = iteration.stall.work;
  item["api"] = text_or_null(iteration.api);
  item["client_id"] = text_or_null(iteration.client_id.view());
  item["cpu_us"] = iteration.stall.cpu_ns / 1000;
  item["asleep_us"] = micros_or_null(iteration.stall.asleep_ns);
  item["no_core_us"] = micros_or_null(iteration.stall.no_core_ns);
}

class DelaysQuery final : public Query {
 public:
  struct Kinds {
    bool requests = false;
    bool stalls = false;
  };

  DelaysQuery(Parameters& parameters, Kinds kinds)
      : kinds_(kinds), limit_(parameters.limit()), first_(parameters.rank_cursor()) {
    const std::string sort = parameters.text("sort").value_or("time");
    by_duration_ = sort == "duration";
    if (!by_duration_ && sort != "time") parameters.reject("sort must be time or duration");
  }

  // A history is short enough for one step.
  bool visit(BrokerShard& here, WorkStep& step) override {
    if (kinds_.requests) add_rows(here.delays->requests, here.shard.id(), step);
    if (kinds_.stalls) add_rows(here.delays->stalls, here.shard.id(), step);
    return true;
  }

  [[nodiscard]] JsonResponse render() const override {
    Json::array_t items;
    const Json body = {{"omitted", omitted_}};
    for (const auto& [rank, row] : rows_) {
      if (items.size() == limit_) return page_response(std::move(items), rank.cursor(), body);
      Json& item = items.emplace_back();
      item["id"] = std::to_string(rank.id);
      item["event"] = std::holds_alternative<SlowRequest>(row.event) ? "slow_request" : "loop_stall";
      item["time_ms"] = row.time_ms;
      item["shard"] = rank.id % kMaxShards;
      std::visit([&](const auto& event) { add_delay_fields(event, item); }, row.event);
    }
    return page_response(std::move(items), std::nullopt, body);
  }

 private:
  struct Row {
    int64_t time_ms = 0;
    std::variant<StalledIteration, SlowRequest> event;
  };
  static constexpr uint64_t kMaxShards = 1024;  // This is the limit of pelton.shards.

  // `rows_` keeps one entry more than the page, which is the cursor of the next page.
  template <class Event>
  void add_rows(const RecentEvents<Event>& history, ShardId shard, WorkStep& step) {
    step.add_cost(history.entries().size());
    omitted_ += history.omitted();
    for (const auto& entry : history.entries()) {
      const uint64_t id =
          (((entry.monotonic_us * 2) + (std::is_same_v<Event, SlowRequest> ? 1 : 0)) * kMaxShards) + shard;
      const Rank rank{by_duration_ ? delay_ns(entry.event) : id, id};
      if (rank < first_) continue;
      rows_.emplace(rank, Row{entry.time_ms, entry.event});
      if (rows_.size() > limit_ + 1) rows_.erase(std::prev(rows_.end()));
    }
  }

  Kinds kinds_;
  size_t limit_;
  Rank first_;
  bool by_duration_ = false;
  uint64_t omitted_ = 0;
  std::map<Rank, Row> rows_;
};

}  // namespace

std::unique_ptr<Query> slow_requests_query(Parameters& parameters, const Context& /*context*/) {
  return std::make_unique<DelaysQuery>(parameters, DelaysQuery::Kinds{.requests = true});
}

std::unique_ptr<Query> loop_stalls_query(Parameters& parameters, const Context& /*context*/) {
  return std::make_unique<DelaysQuery>(parameters, DelaysQuery::Kinds{.stalls = true});
}

std::unique_ptr<Query> delays_query(Parameters& parameters, const Context& /*context*/) {
  return std::make_unique<DelaysQuery>(parameters, DelaysQuery::Kinds{.requests = true, .stalls = true});
}

}  // namespace pelton::broker::status
