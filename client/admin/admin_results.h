// Converts the results in the responses to admin requests into errors.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <string_view>

#include "client/call/queries.h"
#include "client/config/errors.h"
#include "pelton/error.h"

namespace pelton::client::detail {

// Each partition gets a copy of its topic's name, so this limit keeps a response from multiplying its size.
inline constexpr size_t kMaxTopicNameBytes = 249;

template <class Result>
Error result_error(const Result& result, std::string_view context) {
  auto code = static_cast<ErrorCode>(result.error_code);
  std::string_view message = result.error_message.value_or("");
  // With a denial on the cluster, Apache Kafka sends a dump of its internal request object.
  bool is_noise = message == to_string(code) || code == ErrorCode::kClusterAuthorizationFailed;
  return broker_error(result.error_code, context, is_noise ? "" : message);
}

// Returns the error in a response that must contain exactly one result.
template <class Results>
Error only_result_error(const Results& results, std::string_view api, std::string_view context) {
  return results.size() == 1 ? result_error(results[0], context) : incomplete_response(api);
}

// Keeps the error that fails an attempt of AdminCore::query_many(). An unknown topic must not hide any other error.
inline void keep_decisive(Error& kept, const Error& error) {
  if (error && (!kept || kept.code() == ErrorCode::kUnknownTopicOrPartition)) kept = error;
}

// Removes the partitions that have succeeded from `pending` and passes them to `take`. Any other fails the attempt.
template <class Topics, class Take>
void take_results(Call& call, const Topics& topics, std::set<TopicPartition>& pending, const char* action, Take take) {
  Error error;
  for (const auto& topic : topics) {
    TopicPartition partition{std::string(topic.name)};
    for (const auto& entry : topic.partitions) {
      partition.partition = entry.partition_index;
      if (!pending.contains(partition)) continue;
      if (entry.error_code == 0) {
        pending.erase(partition);
        take(partition, entry);
      } else if (!error || is_transient(error)) {
        if constexpr (requires { entry.error_message; }) {
          error = result_error(entry, action + partition_name(partition));
        } else {
          error = broker_error(entry.error_code, action + partition_name(partition));
        }
      }
    }
  }
  if (error) call.fail(error);
}

}  // namespace pelton::client::detail
