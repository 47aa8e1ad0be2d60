// The route /api/brokers. It is empty on a single node.
#include <utility>

#include "broker/monitoring/status/json.h"
#include "broker/monitoring/status/query.h"

namespace pelton::broker::status {
namespace {

class BrokersQuery final : public Query {
 public:
  BrokersQuery(Parameters& parameters, const Context& context)
      : context_(context), limit_(parameters.limit()), cursor_(parameters.numeric_cursor()) {}

  bool visit(BrokerShard&, WorkStep&) override { return true; }

  JsonResponse render() const override {
    Json::array_t items;
    if (!context_.catalog->broker_config()->cluster.has_other_brokers()) return page_response({}, std::nullopt);
    for (const auto& [id, broker] : *context_.catalog->brokers()) {
      if (std::cmp_less(id, cursor_)) continue;
      if (items.size() == limit_) return page_response(std::move(items), std::to_string(id));
      items.push_back(item_of(broker));
    }
    return page_response(std::move(items), std::nullopt);
  }

 private:
  template <class Map>
  static typename Map::mapped_type entry_of(const Map& map, int32_t id) {
    const auto found = map.find(id);
    return found == map.end() ? typename Map::mapped_type{} : found->second;
  }

  Json item_of(const BrokerInfo& broker) const {
    Json item;
    item["id"] = broker.id;
    item["self"] = broker.id == context_.process.node_id;
    item["state"] = state_name(broker);
    item["rack"] = broker.rack ? Json(shortened(*broker.rack)) : Json();
    Json& listeners = item["listeners"] = Json::array();
    for (const BrokerListener& each : broker.listeners) {
      listeners.push_back({{"name", shortened(each.name)}, {"host", shortened(each.host)}, {"port", each.port}});
    }
    const std::optional<Totals>& totals = context_.totals;
    const auto counted = [&](auto field) {
      return totals ? Json(entry_of(totals->cluster.brokers, broker.id).*field) : Json();
    };
    item["leaders"] = counted(&ClusterCensus::Broker::leaders);
    item["replicas"] = counted(&ClusterCensus::Broker::replicas);
    item["out_of_sync_replicas"] = counted(&ClusterCensus::Broker::out_of_sync);
    const ReplicaLag lag = totals ? entry_of(totals->led.followers, broker.id) : ReplicaLag{};
    item["lag_records"] = or_null(lag.records);
    item["lag_ms"] = or_null(lag.ms);
    return item;
  }

  Context context_;
  size_t limit_;
  uint64_t cursor_;
};

}  // namespace

std::unique_ptr<Query> brokers_query(Parameters& parameters, const Context& context) {
  return std::make_unique<BrokersQuery>(parameters, context);
}

}  // namespace pelton::broker::status
