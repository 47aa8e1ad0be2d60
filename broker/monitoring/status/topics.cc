// The route /api/topics.
#include <utility>

#include "broker/monitoring/status/json.h"
#include "broker/monitoring/status/partition_state.h"
#include "broker/monitoring/status/query.h"

namespace pelton::broker::status {
namespace {

const char* cleanup_policy(const storage::LogConfig& config) {
  if (config.compact_policy) return config.delete_policy ? "compact,delete" : "compact";
  return config.delete_policy ? "delete" : "";
}

class TopicsQuery final : public Query {
 public:
  TopicsQuery(Parameters& parameters, const Context& context)
      : catalog_(context.catalog),
        limit_(parameters.limit()),
        filter_(parameters),
        with_internal_(parameters.flag("internal", true)) {
    const std::optional<NameKey> cursor = parameters.key("cursor");
    candidate_ = catalog_->topics().lower_bound(cursor ? cursor->name() : "");
  }

  bool visit(BrokerShard& here, WorkStep& step) override {
    if (!select(step)) return false;
    for (; row_ < rows_.size(); ++row_, partition_ = 0) {
      Row& row = rows_[row_];
      for (; partition_ < row.topic->partitions.size(); ++partition_) {
        if (step.must_yield()) return false;
        const PartitionInfo& info = row.topic->partitions[partition_];
        if (info.shard != here.shard.id()) continue;
        row.add(PartitionState::of(here, *row.topic, info));
        if (const auto tiering = tiering_of(here, row.topic->id, info.index)) {
          row.remote_bytes = row.remote_bytes.value_or(0) + tiering->remote_bytes;
        }
        if (!here.config.cluster.has_other_brokers()) continue;
        row.leaderless += info.leader < 0 ? 1 : 0;
        row.under_replicated += info.leader >= 0 && is_under_replicated(info) ? 1 : 0;
      }
      row.traffic += here.partitions->traffic(row.topic->id);
    }
    row_ = 0;
    return true;
  }

  JsonResponse render() const override {
    Json::array_t items;
    for (const Row& row : rows_) {
      const TopicInfo& topic = *row.topic;
      Json& item = items.emplace_back();
      item["name"] = topic.name;
      item["id"] = topic.id.to_string();
      item["internal"] = topic.internal;
      item["partitions"] = topic.partitions.size();
      item["offline_partitions"] = row.offline;
      item["unopened_partitions"] = row.unopened;
      item["leaderless_partitions"] = row.leaderless;
      item["under_replicated_partitions"] = row.under_replicated;
      item["size_bytes"] = row.bytes;
      item["remote_bytes"] = or_null(row.remote_bytes);
      item["cleanup_policy"] = cleanup_policy(topic.log_config);
      item["retention_ms"] = topic.log_config.retention_ms;
      item["retention_bytes"] = topic.log_config.retention_bytes;
      item["bytes_in"] = row.traffic.bytes_in;
      item["bytes_out"] = row.traffic.bytes_out;
      item["records_in"] = row.traffic.records_in;
      item["records_out"] = row.traffic.records_out;
    }
    return page_response(std::move(items), next_);
  }

 private:
  struct Row {
    void add(const PartitionState& state) {
      offline += state.kind == PartitionState::Kind::kOffline ? 1 : 0;
      unopened += state.kind == PartitionState::Kind::kUnopened ? 1 : 0;
      if (state.extent) bytes += state.extent->bytes;
    }

    const TopicInfo* topic = nullptr;
    uint64_t offline = 0;
    uint64_t unopened = 0;
    uint64_t leaderless = 0;
    uint64_t under_replicated = 0;
    uint64_t bytes = 0;
    std::optional<uint64_t> remote_bytes;
    TopicTraffic traffic;
  };

  // Returns true when the topics of the page have been chosen. The cursor is the first topic that did not fit.
  bool select(WorkStep& step) {
    for (; !next_ && candidate_ != catalog_->topics().end(); ++candidate_) {
      if (step.must_yield()) return false;
      const TopicInfo& topic = *candidate_->second;
      step.add_cost(text_cost(topic.name.size()));
      if ((topic.internal && !with_internal_) || !filter_.matches(topic.name)) continue;
      if (rows_.size() == limit_ || spanned_ >= kMaxPartitionsPerPage) {
        next_ = NameKey::encode(topic.name);
      } else {
        rows_.push_back({.topic = &topic});
        spanned_ += topic.partitions.size();
      }
    }
    return true;
  }

  std::shared_ptr<const CatalogSnapshot> catalog_;
  size_t limit_;
  Filter filter_;
  bool with_internal_;
  TopicsByName::Iterator candidate_;
  size_t spanned_ = 0;
  std::optional<std::string> next_;
  std::vector<Row> rows_;
  size_t row_ = 0;
  size_t partition_ = 0;
};

}  // namespace

std::unique_ptr<Query> topics_query(Parameters& parameters, const Context& context) {
  return std::make_unique<TopicsQuery>(parameters, context);
}

}  // namespace pelton::broker::status
