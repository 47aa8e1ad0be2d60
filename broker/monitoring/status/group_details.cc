// The routes /api/members and /api/offsets, which list the contents of one group.
#include <algorithm>
#include <utility>

#include "broker/api/services/services.h"
#include "broker/coordinator/classic/embedded_protocol.h"
#include "broker/coordinator/group/group_lookup.h"
#include "broker/monitoring/status/group_reading.h"
#include "broker/monitoring/status/json.h"

namespace pelton::broker::status {
namespace {

// Finds the group that the parameter `group` or `key` names, and lets the subclass read it on its coordinator's shard.
class OneGroupQuery : public Query {
 public:
  OneGroupQuery(Parameters& parameters, const Context& context)
      : catalog_(context.catalog), limit_(parameters.limit()), id_(read_id(parameters)) {
    if (id_.abbreviated()) round_ = Round::kSearch;
  }

  bool visit(BrokerShard& here, WorkStep& step) final {
    if (round_ == Round::kSearch) return search_group(here, step, walk_, id_);
    if (round_ == Round::kPartitions) return visit_partitions(here, step);
    const std::optional<coordinator::Place> place = group::coordinator_place(*catalog_, id_.name());
    if (id_.abbreviated() || !place || place->shard != here.shard.id()) return true;
    const int32_t leader = catalog_->find(place->topic_id)->partition(place->partition)->leader;
    if (here.config.cluster.has_other_brokers() && leader >= 0 && leader != here.config.node_id) elsewhere_ = leader;
    group::GroupCoordinator* coordinator = here.services->groups.find_loaded(id_.name()).coordinator;
    unavailable_ = coordinator == nullptr;
    const group::Group* found = unavailable_ ? nullptr : coordinator->find_group(id_.name());
    status_.reset();
    if (!found) return true;
    status_ = found->status();
    members_ = found->member_count();
    return visit_group(*coordinator, *found, step);
  }

  bool next_round() final {
    if (round_ == Round::kPartitions) return false;
    round_ = round_ == Round::kSearch ? Round::kGroup : Round::kPartitions;
    return true;
  }

 protected:
  virtual bool visit_group(const group::GroupCoordinator& coordinator, const group::Group& found, WorkStep& step) = 0;
  virtual bool visit_partitions(BrokerShard&, WorkStep&) { return true; }

  JsonResponse respond(Json::array_t items, const std::optional<std::string>& next) const {
    if (elsewhere_) return error_response(404, fmt::format("broker {} coordinates this group", *elsewhere_));
    if (unavailable_) return error_response(503, "the group's coordinator is loading or offline");
    if (!status_) return error_response(404, "the group does not exist");
    Json body;
    body["group"] = shortened(id_.name());
    body["type"] = to_string(status_->type);
    body["state"] = status_->state;
    body["members"] = members_;
    return page_response(std::move(items), next, std::move(body));
  }

  std::shared_ptr<const CatalogSnapshot> catalog_;
  size_t limit_;
  NameKey id_;

 private:
  enum class Round : uint8_t { kSearch, kGroup, kPartitions };

  static NameKey read_id(Parameters& parameters) {
    std::optional<NameKey> key = parameters.key("key");
    std::optional<std::string> name = parameters.text("group");
    if (key.has_value() == name.has_value()) parameters.reject("give either the parameter group or the parameter key");
    return key ? std::move(*key) : NameKey(std::move(name).value_or(""));
  }

  Round round_ = Round::kGroup;
  CoordinatorWalk walk_;
  bool unavailable_ = false;
  std::optional<int32_t> elsewhere_;
  std::optional<group::GroupStatus> status_;
  size_t members_ = 0;
};

class MembersQuery final : public OneGroupQuery {
 public:
  MembersQuery(Parameters& parameters, const Context& context)
      : OneGroupQuery(parameters, context), after_(parameters.key("cursor")) {
    searching_ = after_ && after_->abbreviated();
  }

  JsonResponse render() const override {
    Json::array_t items;
    for (const Row& row : rows_) {
      Json& item = items.emplace_back();
      item["id"] = row.id;
      item["instance_id"] = or_null(row.instance_id);
      item["client_id"] = row.client_id;
      item["client_host"] = row.client_host;
      item["assigned_partitions"] = or_null(row.assigned);
      Json& assignment = item["assignment"] = Json::array();
      for (const auto& [topic_id, partition] : row.assignment) {
        const TopicInfo* topic = catalog_->find(topic_id);
        if (topic == nullptr) continue;
        if (assignment.empty() || assignment.back()["topic"] != topic->name) {
          assignment.emplace_back()["topic"] = topic->name;
        }
        assignment.back()["partitions"].push_back(partition);
      }
    }
    return respond(std::move(items), has_more_ ? std::optional(NameKey::encode(after_->name())) : std::nullopt);
  }

 private:
  static constexpr size_t kMaxListedPartitions = 32;

  struct Row {
    Row(std::string_view member_id, const group::MemberView& member)
        : id(shortened(member_id)),
          instance_id(member.instance_id ? std::optional(shortened(*member.instance_id)) : std::nullopt),
          client_id(shortened(member.client_id)),
          client_host(shortened(member.client_host)) {}

    template <class Topics>
    void assign(const Topics& topics) {
      assigned = 0;
      for (const auto& topic : topics) {
        *assigned += topic.partitions.size();
        const size_t listed = std::min(topic.partitions.size(), kMaxListedPartitions - assignment.size());
        for (size_t i = 0; i < listed; ++i) assignment.emplace_back(topic.topic_id, topic.partitions[i]);
      }
    }

    std::string id;
    std::optional<std::string> instance_id;
    std::string client_id;
    std::string client_host;
    std::optional<size_t> assigned;  // It is empty if the assignment is opaque.
    std::vector<std::pair<Uuid, int32_t>> assignment;
  };

  bool visit_group(const group::GroupCoordinator&, const group::Group& found, WorkStep& step) override {
    const auto next_id = [&](std::optional<std::string_view> after) {
      const std::optional<std::string_view> id = found.next_member_id(after);
      if (id) step.add_cost(text_cost(id->size()));
      return id;
    };
    while (searching_ && !step.must_yield()) searching_ = !after_->search_step(next_id);
    if (searching_) return false;
    std::optional<std::string_view> after;
    if (after_) after = after_->name();
    for (auto id = found.next_member_id(after); id; id = found.next_member_id(id)) {
      has_more_ = rows_.size() == limit_;
      if (has_more_) break;
      if (step.must_yield(4)) return false;
      step.add_cost(text_cost(id->size()));
      add_row(*id, found.view_member(*id), step);
      after_.emplace(std::string(*id));
    }
    return true;
  }

  void add_row(std::string_view id, const group::MemberView& member, WorkStep& step) {
    Row& row = rows_.emplace_back(id, member);
    if (member.assignment) {
      step.add_cost(member.assignment->size() / 16);
      row.assign(*member.assignment);
    } else if (const auto& bytes = member.embedded_assignment; bytes && bytes->size() <= group::kMaxViewedBytes) {
      step.add_cost(bytes->size() / 16);
      if (const auto decoded = group::read_assignment(*bytes, *catalog_)) row.assign(decoded->partitions);
    }
  }

  std::optional<NameKey> after_;
  bool searching_ = false;
  bool has_more_ = false;
  std::vector<Row> rows_;
};

class OffsetsQuery final : public OneGroupQuery {
 public:
  OffsetsQuery(Parameters& parameters, const Context& context) : OneGroupQuery(parameters, context) {
    if (const auto cursor = parameters.partition_cursor()) position_ = {cursor->first, cursor->second};
  }

  JsonResponse render() const override {
    Json::array_t items;
    std::optional<std::string> next;
    for (const OffsetList::Entry& entry : offsets_.entries()) {
      if (items.size() == limit_) {
        next = fmt::format("{}:{}", entry.topic->name, entry.partition->index);
        break;
      }
      Json& item = items.emplace_back();
      item["topic"] = entry.topic->name;
      item["partition"] = entry.partition->index;
      item["committed_offset"] = or_null(entry.committed);
      item["commit_time_ms"] = or_null(entry.commit_time_ms);
      item["start_offset"] = entry.progress ? Json(entry.progress->start_offset) : Json();
      item["delivery_complete_count"] = entry.progress ? Json(entry.progress->delivery_complete_count) : Json();
      item["high_watermark"] = entry.readable ? Json(entry.readable->end) : Json();
      item["lag"] = or_null(entry.lag());
    }
    return respond(std::move(items), next);
  }

 private:
  bool visit_group(const group::GroupCoordinator& coordinator, const group::Group& found, WorkStep& step) override {
    return offsets_.copy(coordinator, found, *catalog_, 0, limit_ + 1, position_, step);
  }
  bool visit_partitions(BrokerShard& here, WorkStep& step) override { return offsets_.read_partitions(here, step); }

  OffsetPosition position_;
  OffsetList offsets_;
};

}  // namespace

std::unique_ptr<Query> members_query(Parameters& parameters, const Context& context) {
  return std::make_unique<MembersQuery>(parameters, context);
}

std::unique_ptr<Query> offsets_query(Parameters& parameters, const Context& context) {
  return std::make_unique<OffsetsQuery>(parameters, context);
}

}  // namespace pelton::broker::status
