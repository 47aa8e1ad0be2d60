// The route /api/connections. It merges the shards' connections into one page that is sorted by id, or by a counter.
#include <cstdint>
#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "broker/api/services/services.h"
#include "broker/monitoring/status/json.h"
#include "broker/monitoring/status/query.h"
#include "broker/network/net/connection_set.h"

namespace pelton::broker::status {
namespace {

const char* send_path_of(const ConnectionInfo& info) {
  if (info.tls == nullptr) return "plaintext";
  return info.tls->path == TlsPath::kKernel ? "kernel_tls" : "user_space_tls";
}

struct TrafficField {
  uint64_t of(const ClientDetails& details, uint64_t now_ns) const {
    return is_rate ? details.rate(counter, now_ns) : details.traffic().*counter;
  }

  const char* name;
  uint64_t ClientTraffic::* counter;
  bool is_rate;
};

constexpr TrafficField kTrafficFields[] = {
    {"requests", &ClientTraffic::requests, false},           {"bytes_in", &ClientTraffic::bytes_in, false},
    {"bytes_out", &ClientTraffic::bytes_out, false},         {"requests_per_second", &ClientTraffic::requests, true},
    {"bytes_in_per_second", &ClientTraffic::bytes_in, true}, {"bytes_out_per_second", &ClientTraffic::bytes_out, true}};

// Returns null for the order of the ids.
const TrafficField* read_connection_order(Parameters& parameters) {
  const std::string sort = parameters.text("sort").value_or("id");
  for (const TrafficField& field : kTrafficFields) {
    if (sort == field.name) return &field;
  }
  if (sort != "id")
    parameters.reject("sort must be id, or requests, bytes_in or bytes_out with or without _per_second");
  return nullptr;
}

class ConnectionsQuery final : public Query {
 public:
  explicit ConnectionsQuery(Parameters& parameters)
      : limit_(parameters.limit()),
        filter_(parameters),
        counter_(read_connection_order(parameters)),
        first_(counter_ != nullptr ? parameters.rank_cursor() : Rank{.id = parameters.numeric_cursor()}),
        next_id_(first_id()) {}

  // `rows_` keeps one connection more than the page, which is the cursor of the next page.
  bool visit(BrokerShard& here, WorkStep& step) override {
    const ConnectionSet::ById& connections = here.services->connections.by_id();
    const uint64_t now_ns = here.shard.loop().now_ns();
    for (auto each = connections.lower_bound(next_id_); each != connections.end(); ++each) {
      next_id_ = each->info().id;
      const Rank rank{counter_ != nullptr ? counter_->of(each->details(), now_ns) : 0, next_id_};
      const bool is_beyond_page = rows_.size() > limit_ && rows_.rbegin()->first < rank;
      if (is_beyond_page && counter_ == nullptr) break;
      if (step.must_yield(4)) return false;
      if (is_beyond_page || rank < first_) continue;
      step.add_cost(text_cost(each->info().principal.size()));
      if (each->closed() || !matches(*each)) continue;
      Row row{each->info(), each->details(), here.shard.id(), now_ns};
      row.age_ns = now_ns - std::min(now_ns, each->details().connected_ns());
      row.idle_ns = now_ns - std::min(now_ns, each->last_active_ns());
      rows_.emplace(rank, std::move(row));
      if (rows_.size() > limit_ + 1) rows_.erase(std::prev(rows_.end()));
    }
    next_id_ = first_id();
    return true;
  }

  JsonResponse render() const override {
    Json::array_t items;
    for (const auto& [rank, row] : rows_) {
      if (items.size() == limit_) return page_response(std::move(items), cursor_of(rank));
      const ConnectionInfo& info = row.info;
      Json& item = items.emplace_back();
      item["id"] = std::to_string(rank.id);  // JavaScript's numbers cannot hold it.
      item["address"] = info.client.to_string();
      item["listener"] = info.listener;
      item["shard"] = row.shard;
      item["client_id"] = text_or_null(row.details.client_id());
      item["software_name"] = text_or_null(row.details.software_name());
      item["software_version"] = text_or_null(row.details.software_version());
      item["principal"] = info.sasl && info.sasl_mechanism.empty() ? Json() : Json(shortened(info.principal));
      item["sasl_mechanism"] = text_or_null(info.sasl_mechanism);
      item["send_path"] = send_path_of(info);
      item["tls_protocol"] = info.tls != nullptr ? Json(info.tls->protocol) : Json();
      item["tls_cipher"] = info.tls != nullptr ? Json(info.tls->cipher) : Json();
      item["age_ms"] = row.age_ns / 1'000'000;
      item["idle_ms"] = row.idle_ns / 1'000'000;
      for (const TrafficField& field : kTrafficFields) item[field.name] = field.of(row.details, row.now_ns);
    }
    return page_response(std::move(items), std::nullopt);
  }

 private:
  struct Row {
    ConnectionInfo info;
    ClientDetails details;
    ShardId shard = 0;
    uint64_t now_ns = 0;
    uint64_t age_ns = 0;
    uint64_t idle_ns = 0;
  };

  uint64_t first_id() const { return counter_ != nullptr ? 0 : first_.id; }

  std::string cursor_of(const Rank& rank) const {
    return counter_ != nullptr ? rank.cursor() : std::to_string(rank.id);
  }

  bool matches(const Connection& connection) const {
    const ConnectionInfo& info = connection.info();
    const ClientDetails& details = connection.details();
    return filter_.empty() || filter_.matches(details.client_id()) || filter_.matches(details.software_name()) ||
           filter_.matches(info.principal) || filter_.matches(info.listener) ||
           filter_.matches(info.client.to_string());
  }

  size_t limit_;
  Filter filter_;
  const TrafficField* counter_;
  Rank first_;
  uint64_t next_id_;
  std::map<Rank, Row> rows_;
};

}  // namespace

std::unique_ptr<Query> connections_query(Parameters& parameters, const Context&) {
  return std::make_unique<ConnectionsQuery>(parameters);
}

}  // namespace pelton::broker::status
