// The routes that list nodes, topics and groups. They filter, sort and page, so a response stays small.
#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "tools/cli/console/routes.h"
#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/operations/group_reader.h"
#include "tools/cli/rules/cluster_problems.h"

namespace pelton::cli::console {
namespace {

// The index is a Health.
constexpr const char* kHealthNames[] = {"offline", "below min ISR", "under-replicated", "incomplete", "healthy"};

template <class Number>
std::string known(Number number) {
  return number < 0 ? "null" : fmt::to_string(number);
}

double rank_of(std::optional<int64_t> value) { return static_cast<double>(value.value_or(INT64_MIN)); }

// Collects the rows of a table, and encodes only those of the requested page.
class Listing {
 public:
  // `orders` are the values that the parameter `sort` can have besides "name".
  explicit Listing(Query& query, const std::vector<std::string_view>& orders = {})
      : filter_(query), first_(query.numeric_cursor()), limit_(query.limit()) {
    const std::string sort = query.text("sort").value_or("name");
    order_ = std::ranges::find(orders, sort) - orders.begin();
    if (order_ == orders.size() && sort != "name") query.reject("this listing cannot be sorted by " + sort);
  }

  // `ranks` has a number for each order. The highest comes first, and equal rows keep their order.
  void add(std::string_view name, std::initializer_list<double> ranks, std::function<JsonObject()> encode) {
    if (filter_.matches(name)) rows_.emplace(order_ < ranks.size() ? -ranks.begin()[order_] : 0, std::move(encode));
  }

  static std::vector<std::string_view> backlog_orders() { return {"lag", "lost", "age_ms", "expires_in_ms"}; }
  // The listing must have backlog_orders(). The earliest expiry comes first.
  void add_backlog(std::string_view name, const Backlog& backlog, std::function<JsonObject()> encode) {
    const double urgency = -static_cast<double>(backlog.expires_in_ms.value_or(kNeverExpires));
    add(name, {rank_of(backlog.lag), rank_of(backlog.lost), rank_of(backlog.age_ms), urgency}, std::move(encode));
  }

  std::string page(JsonObject body = {}) const {
    std::vector<std::string> items;
    auto row = std::next(rows_.begin(), static_cast<ptrdiff_t>(std::min(first_, rows_.size())));
    for (; row != rows_.end() && items.size() < limit_; ++row) items.push_back(row->second().text());
    return body.raw("items", json_array(items))
        .raw("next", row == rows_.end() ? "null" : known(first_ + limit_))
        .line();
  }

 private:
  broker::Filter filter_;
  size_t first_, limit_, order_;
  std::multimap<double, std::function<JsonObject()>> rows_;
};

Cached<ClusterSurvey>::Value checked_survey(Backend& backend, const Query& query) {
  if (Error error = query.check()) return error;
  return backend.cluster.get();
}

Cached<LoadReport>::Value checked_load(Backend& backend, const Query& query) {
  if (Error error = query.check()) return error;
  return backend.load.get();
}

// The field `scale` is the value of a full bar.
Body ranking_page(Backend& backend, Query& query, std::vector<PartitionState> LoadReport::* ranking,
                  uint64_t PartitionState::* value) {
  Listing listing(query);
  const auto cached = checked_load(backend, query);
  if (!cached) return cached.error();
  const std::vector<PartitionState>& partitions = (**cached).*ranking;
  for (const PartitionState& each : partitions) {
    listing.add(each.id.topic, {}, [&] { return partition_load_json(each).raw("scale", known(partitions[0].*value)); });
  }
  return listing.page();
}

JsonObject topic_json(const TopicSurvey& topic, const ClusterState& state) {
  return JsonObject()
      .bytes("name", topic.name)
      .raw("partitions", known(topic.partitions))
      .raw("replicas", topic.partitions > 0 ? known(state.partitions[topic.first].replicas.size()) : "null")
      .bytes("health", kHealthNames[std::to_underlying(topic.health)])
      .raw("bytes", known(topic.bytes))
      .raw("records", known(topic.records))
      .raw("rate", known(topic.rate));
}

JsonObject broker_json(int32_t id, const ClusterState& state) {
  const BrokerState& node = state.brokers.at(id);
  double bytes = node.log_dirs.empty() ? -1 : 0;
  for (const client::LogDirDescription& directory : node.log_dirs) {
    for (const client::StoredReplica& replica : directory.replicas) add_part(bytes, replica.bytes);
  }
  auto is_replica = [&](const PartitionState& partition) { return has_id(partition.replicas, id); };
  return JsonObject()
      .integer("id", id)
      .bytes("address", node.address)
      .bytes("rack", node.rack)
      .boolean("up", node.up())
      .integer("leaders", std::ranges::count(state.partitions, id, &PartitionState::leader))
      .integer("replicas", std::ranges::count_if(state.partitions, is_replica))
      .raw("bytes", known(bytes));
}

JsonObject controller_json(const client::QuorumVoter& voter, const client::QuorumDescription& quorum) {
  const int64_t end = voter.log_end_offset;
  return JsonObject()
      .integer("id", voter.id)
      .bytes("state", controller_state(quorum, voter))
      .bytes("address", address_text(voter.host, voter.port))
      .raw("lag", known(end < 0 ? -1 : std::max(quorum.high_watermark, end) - end));
}

JsonObject surveyed_partition_json(const PartitionState& partition, const ClusterSurvey& survey) {
  return partition_object(partition.id)
      .bytes("health", kHealthNames[std::to_underlying(survey.state.health(partition))])
      .raw("leader", known(partition.leader))
      .raw("replicas", ids_json(partition.replicas))
      .raw("isr", ids_json(partition.isr))
      .raw("start", known(number_of(survey.starts, partition.id)))
      .raw("end", known(number_of(survey.ends, partition.id)))
      .raw("bytes", known(number_of(survey.sizes, partition.id)));
}

JsonObject group_json(const GroupProgress& group, const Backlog& backlog) {
  return with_backlog(JsonObject()
                          .bytes("name", group.description.id)
                          .bytes("type", group.description.type)
                          .bytes("state", group.description.state)
                          .raw("members", group.error ? "null" : known(group.description.members.size()))
                          .bytes("problem", group.error.message())
                          .bytes("times_problem", group.times_error.message()),
                      backlog);
}

JsonObject member_json(const client::GroupMember& member) {
  std::vector<std::string> assignment;
  assignment.reserve(member.assignment.size());
  for (const TopicPartition& partition : member.assignment) assignment.push_back(partition_object(partition).text());
  return JsonObject()
      .bytes("id", member.id)
      .bytes("client_id", member.client_id)
      .bytes("host", member.host)
      .raw("assignment", json_array(assignment));
}

}  // namespace

Body session_route(Backend& backend, Query& query) {
  if (Error error = query.check()) return error;
  return JsonObject().boolean("writable", backend.writable).line();
}

Body overview_route(Backend& backend, Query& query) {
  const auto cached = checked_survey(backend, query);
  if (!cached) return cached.error();
  const ClusterSurvey& survey = **cached;
  double bytes = 0, rate = 0;
  for (const TopicSurvey& topic : survey.topics) {
    add_part(bytes, topic.bytes);
    add_part(rate, topic.rate);
  }
  int64_t counts[std::size(kHealthNames)] = {};
  for (const PartitionState& each : survey.state.partitions) ++counts[std::to_underlying(survey.state.health(each))];
  JsonObject health;
  for (size_t index = 0; index < std::size(counts); ++index) health.integer(kHealthNames[index], counts[index]);
  std::vector<std::string> problems = survey.problems;
  for (std::string& problem : problems) problem = json_bytes(problem);
  const client::QuorumDescription& quorum = survey.state.quorum;
  const auto is_up = [&](const client::QuorumVoter& voter) { return !controller_is_down(quorum, voter); };
  return JsonObject()
      .bytes("cluster_id", survey.state.id)
      .raw("brokers", known(survey.state.brokers.size()))
      .integer("brokers_up", std::ranges::count_if(survey.state.brokers, [](auto& each) { return each.second.up(); }))
      .raw("controllers", known(quorum.voters.size()))
      .integer("controllers_up", std::ranges::count_if(quorum.voters, is_up))
      .boolean("no_active_controller", static_cast<bool>(survey.state.controller_error))
      .boolean("severe_problem",
               std::ranges::any_of(survey.state.brokers, [](auto& each) { return each.second.has_severe_problem(); }))
      .raw("topics", known(survey.topics.size()))
      .raw("partitions", known(survey.state.partitions.size()))
      .raw("health", health.text())
      .raw("bytes", known(bytes))
      .raw("rate", known(rate))
      .raw("problems", json_array(problems))
      .line();
}

Body brokers_route(Backend& backend, Query& query) {
  Listing listing(query);
  const auto cached = checked_survey(backend, query);
  if (!cached) return cached.error();
  const ClusterState& state = (*cached)->state;
  for (const auto& each : state.brokers) {
    listing.add(each.second.address, {}, [&] { return broker_json(each.first, state); });
  }
  return listing.page();
}

Body controllers_route(Backend& backend, Query& query) {
  Listing listing(query);
  const auto cached = checked_survey(backend, query);
  if (!cached) return cached.error();
  const ClusterState& state = (*cached)->state;
  if (state.controller_error) return Error(state.controller_error.code(), "no active controller responds");
  for (const client::QuorumVoter& voter : state.quorum.voters) {
    listing.add(voter.host, {}, [&] { return controller_json(voter, state.quorum); });
  }
  return listing.page();
}

Body unhealthy_route(Backend& backend, Query& query) {
  Listing listing(query);
  const auto cached = checked_survey(backend, query);
  if (!cached) return cached.error();
  const ClusterSurvey& survey = **cached;
  for (const PartitionState* each : survey.state.unhealthy_partitions()) {
    listing.add(each->id.topic, {}, [each, &survey] { return surveyed_partition_json(*each, survey); });
  }
  return listing.page();
}

Body traffic_route(Backend& backend, Query& query) {
  Listing listing(query);
  const auto cached = checked_load(backend, query);
  if (!cached) return cached.error();
  const LoadReport& report = **cached;
  uint64_t scale = 0;
  for (const auto& each : report.cluster.brokers) {
    if (each.second.up()) scale = std::max(scale, report.brokers.at(each.first).write_rate());
    listing.add(each.second.address, {},
                [&] { return broker_load_json(report, each.first).raw("scale", known(scale)); });
  }
  return listing.page();
}

Body disks_route(Backend& backend, Query& query) {
  Listing listing(query);
  const auto cached = checked_load(backend, query);
  if (!cached) return cached.error();
  for (const auto& each : (*cached)->cluster.brokers) {
    for (const client::LogDirDescription& directory : each.second.log_dirs) {
      listing.add(directory.path, {}, [&] { return disk_use_json(directory).integer("broker", each.first); });
    }
  }
  return listing.page();
}

Body busiest_route(Backend& backend, Query& query) {
  return ranking_page(backend, query, &LoadReport::busiest, &PartitionState::write_rate);
}

Body largest_route(Backend& backend, Query& query) {
  return ranking_page(backend, query, &LoadReport::largest, &PartitionState::bytes);
}

Body topics_route(Backend& backend, Query& query) {
  Listing listing(query, {"bytes", "records", "rate", "health"});
  const bool internal = query.flag("internal", false);
  const auto cached = checked_survey(backend, query);
  if (!cached) return cached.error();
  for (const TopicSurvey& topic : (*cached)->topics) {
    if (topic.internal && !internal) continue;
    listing.add(topic.name, {topic.bytes, topic.records, topic.rate, -static_cast<double>(topic.health)},
                [&] { return topic_json(topic, (*cached)->state); });
  }
  return listing.page();
}

Body partitions_route(Backend& backend, Query& query) {
  Listing listing(query, {"bytes"});
  const std::string name = query.required_text("topic");
  const auto cached = checked_survey(backend, query);
  if (!cached) return cached.error();
  const ClusterSurvey& survey = **cached;
  const auto topic = std::ranges::find(survey.topics, name, &TopicSurvey::name);
  if (topic == survey.topics.end()) return no_such_topic(name);
  for (const PartitionState& each : std::span(survey.state.partitions).subspan(topic->first, topic->partitions)) {
    listing.add(name, {static_cast<double>(number_of(survey.sizes, each.id))},
                [&] { return surveyed_partition_json(each, survey); });
  }
  return listing.page(topic_json(*topic, survey.state));
}

Body config_route(Backend& backend, Query& query) {
  Listing listing(query);
  const std::string topic = query.required_text("topic");
  if (Error error = query.check()) return error;
  const auto entries = backend.admin.describe_configs({client::ConfigResourceType::kTopic, topic});
  if (!entries) return topic_error(entries.error(), topic);
  for (const bool own : {true, false}) {
    for (const client::ConfigEntry& entry : *entries) {
      if (own != (entry.source == client::ConfigSource::kTopic)) continue;
      const char* source = own ? "topic" : entry.source == client::ConfigSource::kDefault ? "default" : "broker";
      listing.add(entry.name, {}, [&entry, source] {
        return JsonObject().bytes("name", entry.name).bytes("value", entry.value).bytes("source", source);
      });
    }
  }
  return listing.page();
}

// With the parameter `topic`, the route lists the groups of that topic with their lag in it.
Body groups_route(Backend& backend, Query& query) {
  Listing listing(query, Listing::backlog_orders());
  const auto topic = query.text("topic");
  if (Error error = query.check()) return error;
  const auto groups = backend.groups.get();
  if (!groups) return groups.error();
  bool incomplete = false;
  for (const GroupProgress& group : **groups) {
    const bool listed =
        !topic || std::ranges::any_of(group.partitions, [&](const auto& each) { return each.first.topic == *topic; });
    const Backlog total = group.total(topic);
    if (listed) listing.add_backlog(group.description.id, total, [&group, total] { return group_json(group, total); });
    incomplete |= !listed && group.error.retriable();
  }
  return listing.page(JsonObject().boolean("incomplete", incomplete));
}

Body members_route(Backend& backend, Query& query) {
  Listing listing(query);
  const std::string id = query.required_text("group");
  if (Error error = query.check()) return error;
  const auto group = describe_existing_group(backend.admin, id);
  if (!group) return group.error();
  for (const auto& member : group->members) listing.add(member.client_id, {}, [&] { return member_json(member); });
  return listing.page();
}

Body offsets_route(Backend& backend, Query& query) {
  Listing listing(query, Listing::backlog_orders());
  const std::string id = query.required_text("group");
  const auto cached = checked_survey(backend, query);
  if (!cached) return cached.error();
  const GroupProgress group = survey_group(backend.admin, backend.lag_timer, **cached, id);
  if (group.error) return group.error;
  for (const auto& each : group.partitions) {
    listing.add_backlog(each.first.topic, each.second, [&] {
      JsonObject object = partition_object(each.first);
      object.integer_or_null("committed", each.second.committed).integer_or_null("end", each.second.end);
      return with_backlog(std::move(object), each.second);
    });
  }
  return listing.page(group_json(group, group.total()));
}

}  // namespace pelton::cli::console
