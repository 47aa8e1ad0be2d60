// The route /api/connections. It merges the shards' connections into one page that is sorted by id.
#include <iterator>
#include <map>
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

Json text_or_null(std::string_view text) { return text.empty() ? Json() : Json(shortened(text)); }

class ConnectionsQuery final : public Query {
 public:
  explicit ConnectionsQuery(Parameters& parameters)
      : limit_(parameters.limit()), filter_(parameters), first_id_(parameters.numeric_cursor()), next_id_(first_id_) {}

  // `rows_` keeps one connection more than the page, which is the cursor of the next page.
  bool visit(BrokerShard& here, WorkStep& step) override {
    const ConnectionSet::ById& connections = here.services->connections.by_id();
    const uint64_t now_ns = here.shard.loop().now_ns();
    for (auto each = connections.lower_bound(next_id_); each != connections.end(); ++each) {
      next_id_ = each->info().id;
      if (rows_.size() > limit_ && next_id_ > rows_.rbegin()->first) break;
      if (step.must_yield(4)) return false;
      step.add_cost(text_cost(each->info().principal.size()));
      if (each->closed() || !matches(*each)) continue;
      Row row{each->info(), each->details(), here.shard.id()};
      row.age_ns = now_ns - std::min(now_ns, each->details().connected_ns());
      row.idle_ns = now_ns - std::min(now_ns, each->last_active_ns());
      rows_.emplace(next_id_, std::move(row));
      if (rows_.size() > limit_ + 1) rows_.erase(std::prev(rows_.end()));
    }
    next_id_ = first_id_;
    return true;
  }

  JsonResponse render() const override {
    Json::array_t items;
    for (const auto& [id, row] : rows_) {
      if (items.size() == limit_) return page_response(std::move(items), std::to_string(id));
      const ConnectionInfo& info = row.info;
      Json& item = items.emplace_back();
      item["id"] = std::to_string(id);  // JavaScript's numbers cannot hold it.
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
    }
    return page_response(std::move(items), std::nullopt);
  }

 private:
  struct Row {
    ConnectionInfo info;
    ClientDetails details;
    ShardId shard = 0;
    uint64_t age_ns = 0;
    uint64_t idle_ns = 0;
  };

  bool matches(const Connection& connection) const {
    const ConnectionInfo& info = connection.info();
    const ClientDetails& details = connection.details();
    return filter_.empty() || filter_.matches(details.client_id()) || filter_.matches(details.software_name()) ||
           filter_.matches(info.principal) || filter_.matches(info.listener) ||
           filter_.matches(info.client.to_string());
  }

  size_t limit_;
  Filter filter_;
  uint64_t first_id_;
  uint64_t next_id_;
  std::map<uint64_t, Row> rows_;
};

}  // namespace

std::unique_ptr<Query> connections_query(Parameters& parameters, const Context&) {
  return std::make_unique<ConnectionsQuery>(parameters);
}

}  // namespace pelton::broker::status
