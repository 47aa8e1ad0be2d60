// The route /api/config. It needs nothing from the shards, because the catalog snapshot holds the configuration.
#include <utility>

#include "broker/core/config/effective_settings.h"
#include "broker/monitoring/status/json.h"
#include "broker/monitoring/status/query.h"

namespace pelton::broker::status {
namespace {

class ConfigQuery final : public Query {
 public:
  ConfigQuery(Parameters& parameters, const Context& context)
      : config_(context.catalog->broker_config()),
        limit_(parameters.limit()),
        filter_(parameters),
        cursor_(parameters.numeric_cursor()),
        with_defaults_(parameters.flag("defaults", true)) {}

  bool visit(BrokerShard&, WorkStep&) override { return true; }

  JsonResponse render() const override {
    const std::vector<EffectiveSetting> settings = effective_settings(*config_);
    Json::array_t items;
    for (uint64_t index = cursor_; index < settings.size(); ++index) {
      const EffectiveSetting& setting = settings[index];
      if ((setting.is_default && !with_defaults_) || !filter_.matches(setting.key)) continue;
      if (items.size() == limit_) return page_response(std::move(items), std::to_string(index));
      Json& item = items.emplace_back();
      item["key"] = setting.key;
      item["value"] = setting.is_hidden ? Json() : or_null(setting.value);
      item["origin"] = setting.origin;
      item["default"] = setting.is_default;
      item["hidden"] = setting.is_hidden;
      item["ignored"] = setting.is_ignored;
    }
    return page_response(std::move(items), std::nullopt);
  }

 private:
  std::shared_ptr<const BrokerConfig> config_;
  size_t limit_;
  Filter filter_;
  uint64_t cursor_;
  bool with_defaults_;
};

}  // namespace

std::unique_ptr<Query> config_query(Parameters& parameters, const Context& context) {
  return std::make_unique<ConfigQuery>(parameters, context);
}

}  // namespace pelton::broker::status
