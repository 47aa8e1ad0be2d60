// The routes /api/partitions and /api/under_replicated, which have the same items.
#include <algorithm>
#include <utility>

#include "broker/monitoring/status/json.h"
#include "broker/monitoring/status/partition_state.h"
#include "broker/monitoring/status/query.h"

namespace pelton::broker::status {
namespace {

// The subclass chooses the rows before they are read on the first shard.
class PartitionRowsQuery : public Query {
 public:
  explicit PartitionRowsQuery(const Context& context) : catalog_(context.catalog) {}

  // A whole page fits in one step.
  bool visit(BrokerShard& here, WorkStep&) override {
    for (Row& row : rows_) {
      if (row.info->shard != here.shard.id()) continue;
      row.state = PartitionState::of(here, *row.topic, *row.info);
      row.tiering = tiering_of(here, row.topic->id, row.info->index);
      Partition* partition = here.partitions->find(row.topic->id, row.info->index);
      if (partition != nullptr) row.led.add(*partition, here.shard.loop().now_ns());
    }
    return true;
  }

 protected:
  struct Row {
    const TopicInfo* topic = nullptr;
    const PartitionInfo* info = nullptr;
    PartitionState state;
    LeaderSummary led;
    std::optional<TieringStatus> tiering;
  };

  Json::array_t items() const {
    Json::array_t all;
    for (const Row& row : rows_) all.push_back(item_of(row));
    return all;
  }

  std::shared_ptr<const CatalogSnapshot> catalog_;
  std::vector<Row> rows_;

 private:
  static Json item_of(const Row& row) {
    const PartitionState& state = row.state;
    const auto known = [&](auto field) { return state.extent ? Json((*state.extent).*field) : Json(); };
    Json item;
    item["topic"] = row.topic->name;
    item["partition"] = row.info->index;
    item["shard"] = state.kind == PartitionState::Kind::kRemote ? Json() : Json(row.info->shard);
    item["state"] = state.name();
    item["directory"] = state.directory != nullptr ? Json(state.directory->path()) : Json();
    item["log_start_offset"] = known(&PartitionState::Extent::log_start);
    item["last_stable_offset"] = known(&PartitionState::Extent::last_stable);
    item["high_watermark"] = known(&PartitionState::Extent::high_watermark);
    item["log_end_offset"] = known(&PartitionState::Extent::log_end);
    item["size_bytes"] = known(&PartitionState::Extent::bytes);
    const std::optional<TieringStatus>& tiering = row.tiering;
    item["local_start_offset"] = tiering ? Json(tiering->local_start_offset) : Json();
    item["remote_bytes"] = tiering ? Json(tiering->remote_bytes) : Json();
    item["upload_lag_bytes"] = tiering && row.led.partitions > 0 ? Json(tiering->copy_lag_bytes) : Json();
    item["remote_error"] = tiering && !tiering->last_error.empty() ? Json(tiering->last_error) : Json();
    item["leader"] = row.info->leader >= 0 ? Json(row.info->leader) : Json();
    item["leader_epoch"] = row.info->leader_epoch;
    item["replicas"] = row.info->replicas;
    item["isr"] = row.info->isr;
    item["under_min_isr"] = is_under_min_isr(*row.topic, *row.info);
    Json& followers = item["followers"] = Json::array();
    for (const auto& [id, lag] : row.led.followers) {
      followers.push_back({{"id", id}, {"lag_records", or_null(lag.records)}, {"lag_ms", or_null(lag.ms)}});
    }
    return item;
  }
};

class PartitionsQuery final : public PartitionRowsQuery {
 public:
  PartitionsQuery(Parameters& parameters, const Context& context)
      : PartitionRowsQuery(context), topic_(catalog_->find(parameters.required_text("topic"))) {
    const size_t count = topic_ != nullptr ? topic_->partitions.size() : 0;
    const size_t first = std::min<uint64_t>(parameters.numeric_cursor(), count);
    const size_t end = std::min(first + parameters.limit(), count);
    for (size_t index = first; index < end; ++index) rows_.push_back({topic_, &topic_->partitions[index]});
    if (end < count) next_ = std::to_string(end);
  }

  JsonResponse render() const override {
    if (topic_ == nullptr) return error_response(404, "the topic does not exist");
    return page_response(items(), next_, {{"topic", topic_->name}, {"total", topic_->partitions.size()}});
  }

 private:
  const TopicInfo* topic_;
  std::optional<std::string> next_;
};

class UnderReplicatedQuery final : public PartitionRowsQuery {
 public:
  UnderReplicatedQuery(Parameters& parameters, const Context& context)
      : PartitionRowsQuery(context), limit_(parameters.limit()), topic_(catalog_->topics().begin()) {
    if (parameters.flag("leaderless_first", false)) pass_ = Pass::kLeaderless;
    if (auto cursor = parameters.partition_cursor()) {
      if (cursor->first.starts_with(kSecondPassMark)) {
        pass_ = Pass::kWithLeader;
        cursor->first.erase(0, kSecondPassMark.size());
      }
      topic_ = catalog_->topics().lower_bound(cursor->first);
      if (catalog_->find(cursor->first) != nullptr) index_ = static_cast<size_t>(cursor->second);
    }
  }

  bool visit(BrokerShard& here, WorkStep& step) override {
    return !here.config.cluster.has_other_brokers() || (select(step) && PartitionRowsQuery::visit(here, step));
  }

  JsonResponse render() const override { return page_response(items(), next_); }

 private:
  enum class Pass : uint8_t { kAll, kLeaderless, kWithLeader };
  // A cursor of the pass kWithLeader starts with this text, which no topic name contains.
  static constexpr std::string_view kSecondPassMark = "~";

  // Returns true when the partitions of the page have been chosen.
  bool select(WorkStep& step) {
    if (!run_pass(step)) return false;
    if (next_ || pass_ != Pass::kLeaderless) return true;
    pass_ = Pass::kWithLeader;
    topic_ = catalog_->topics().begin();
    return run_pass(step);
  }

  bool is_in_pass(const PartitionInfo& info) const {
    return info.leader < 0 ? pass_ != Pass::kWithLeader : pass_ != Pass::kLeaderless && is_under_replicated(info);
  }

  bool run_pass(WorkStep& step) {
    for (; !next_ && topic_ != catalog_->topics().end(); ++topic_, index_ = 0) {
      const TopicInfo& topic = *topic_->second;
      for (; !next_ && index_ < topic.partitions.size(); ++index_) {
        if (step.must_yield()) return false;
        const PartitionInfo& info = topic.partitions[index_];
        if (!is_in_pass(info)) continue;
        if (rows_.size() == limit_) {
          next_ = fmt::format("{}{}:{}", pass_ == Pass::kWithLeader ? kSecondPassMark : "", topic.name, info.index);
        } else {
          rows_.push_back({&topic, &info});
        }
      }
    }
    return true;
  }

  size_t limit_;
  Pass pass_ = Pass::kAll;
  TopicsByName::Iterator topic_;
  size_t index_ = 0;
  std::optional<std::string> next_;
};

}  // namespace

std::unique_ptr<Query> partitions_query(Parameters& parameters, const Context& context) {
  return std::make_unique<PartitionsQuery>(parameters, context);
}

std::unique_ptr<Query> under_replicated_query(Parameters& parameters, const Context& context) {
  return std::make_unique<UnderReplicatedQuery>(parameters, context);
}

}  // namespace pelton::broker::status
