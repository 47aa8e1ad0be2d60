// DescribeUserScramCredentials: there are none, so nobody is found who is asked for.

#include "proto/messages/describe_user_scram_credentials.h"

#include <algorithm>
#include <vector>

#include "broker/auth/authorize.h"
#include "broker/common/limit_log.h"
#include "broker/handlers/handlers.h"
#include "broker/request/request.h"

namespace pelton::broker::describe_user_scram_credentials_api {
namespace {

using proto::DescribeUserScramCredentialsRequest;
using proto::DescribeUserScramCredentialsResponse;
using proto::ErrorCode;
using Result = DescribeUserScramCredentialsResponse::DescribeUserScramCredentialsResult;

// Far more than anybody asks for; all are answered in one turn.
constexpr size_t kMaxUsers = 10'000;

// Each user once; who is named twice is an error.
std::span<Result> results_of(proto::Arena& arena, std::vector<std::string_view>& names) {
  std::ranges::sort(names);
  auto results = arena.array<Result>(names.size());
  size_t count = 0;
  for (std::string_view name : names) {
    if (count > 0 && results[count - 1].user == name) {
      results[count - 1].error_code = proto::wire(ErrorCode::kDuplicateResource);
      results[count - 1].error_message = "the user is listed twice";
      continue;
    }
    results[count++] = {.user = name,
                        .error_code = proto::wire(ErrorCode::kResourceNotFound),
                        .error_message = "the user has no SCRAM credentials"};
  }
  return results.first(count);
}

}  // namespace

void handle(BrokerShard&, Request& request) {
  const auto* asked = request.decode<DescribeUserScramCredentialsRequest>();
  if (asked == nullptr) return;
  DescribeUserScramCredentialsResponse response;
  response.error_message = std::nullopt;
  if (!authorize(request, Operation::kDescribe, ResourceType::kCluster, kClusterResource)) {
    response.error_code = proto::wire(ErrorCode::kClusterAuthorizationFailed);
    response.error_message = "not authorized to describe users";
  } else if (asked->users && asked->users->size() > kMaxUsers) {
    log_limit(Limit::kNamesInRequest, "DescribeUserScramCredentials");
    response.error_code = proto::wire(ErrorCode::kInvalidRequest);
    response.error_message = "more than 10,000 users were requested";
  } else if (asked->users) {
    std::vector<std::string_view> names;
    for (const auto& user : *asked->users) names.push_back(user.name);
    response.results = results_of(request.arena(), names);
  }
  request.respond(response);
}

}  // namespace pelton::broker::describe_user_scram_credentials_api
