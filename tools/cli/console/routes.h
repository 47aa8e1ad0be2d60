// The console's routes. Each runs on a worker thread, may block, and returns the body of its response.
#pragma once

#include <fmt/format.h>

#include <atomic>
#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "broker/monitoring/http/query_string.h"
#include "tools/cli/console/cached.h"
#include "tools/cli/console/client_pool.h"
#include "tools/cli/console/survey.h"
#include "tools/cli/operations/load_report.h"
#include "tools/cli/operations/load_sampler.h"

namespace pelton::cli::console {

// All members are thread-safe.
struct Backend {
  Backend(client::Admin connected, const Clients& clients, bool allow_writes)
      : writable(allow_writes),
        admin(std::move(connected)),
        pool(clients),
        lag_timer(clients, std::chrono::seconds(1)) {}

  const bool writable;
  client::Admin admin;
  ClientPool pool;
  LagTimer lag_timer;
  Cached<ClusterSurvey> cluster{[this](const ClusterSurvey* previous) { return survey_cluster(admin, previous); }};
  Cached<GroupSurveys> groups{[this](const GroupSurveys*) -> Expected<GroupSurveys> {
    const auto survey = cluster.get();
    if (!survey) return survey.error();
    return survey_groups(admin, lag_timer, **survey);
  }};
  Cached<LoadReport> load{[this](const LoadReport*) { return read_load(admin, kDefaultSample); }};
};

class Query : public broker::QueryString {
 public:
  using QueryString::QueryString;

  // An empty field of a form counts as absent.
  std::optional<int64_t> number(std::string_view name, int64_t max = INT64_MAX) {
    const std::string value = text(name).value_or("");
    const int64_t parsed = parse_integer(value).value_or(-1);
    if (parsed >= 0 && parsed <= max) return parsed;
    if (!value.empty()) reject(fmt::format("{} must be a number from 0 to {}", name, max));
    return std::nullopt;
  }
  // A route calls this after it has read its parameters, and before it has any effect.
  Error check() const { return error() ? Error(ErrorCode::kInvalidArgument, *error()) : Error(); }

  // The server sets this when nobody waits for the response any more.
  std::atomic<bool> abandoned = false;
};

using Body = Expected<std::string>;

inline Error topic_error(const Error& error, const std::string& topic) {
  const bool missing = error.code() == ErrorCode::kUnknownTopicOrPartition || error.code() == ErrorCode::kInvalidTopic;
  return missing ? no_such_topic(topic) : error;
}

// listings.cc
Body session_route(Backend& backend, Query& query);
Body overview_route(Backend& backend, Query& query);
Body brokers_route(Backend& backend, Query& query);
Body controllers_route(Backend& backend, Query& query);
Body unhealthy_route(Backend& backend, Query& query);
Body traffic_route(Backend& backend, Query& query);
Body disks_route(Backend& backend, Query& query);
Body busiest_route(Backend& backend, Query& query);
Body largest_route(Backend& backend, Query& query);
Body topics_route(Backend& backend, Query& query);
Body partitions_route(Backend& backend, Query& query);
Body config_route(Backend& backend, Query& query);
Body groups_route(Backend& backend, Query& query);
Body members_route(Backend& backend, Query& query);
Body offsets_route(Backend& backend, Query& query);
// records.cc
Body records_route(Backend& backend, Query& query);
Body record_route(Backend& backend, Query& query);
Body value_route(Backend& backend, Query& query);
// changes.cc
Body produce_route(Backend& backend, Query& query);
Body create_topic_route(Backend& backend, Query& query);
Body reset_offsets_route(Backend& backend, Query& query);

}  // namespace pelton::cli::console
