// Converts the results in the responses to admin requests into errors.
#pragma once

#include <cstddef>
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

}  // namespace pelton::client::detail
