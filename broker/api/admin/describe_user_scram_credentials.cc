// DescribeUserScramCredentials reports the mechanisms and iterations of users, and never a salt or a key.

#include "proto/messages/describe_user_scram_credentials.h"

#include <algorithm>
#include <iterator>
#include <ranges>
#include <vector>

#include "broker/api/services/handlers.h"
#include "broker/core/common/limit_log.h"
#include "broker/core/metadata/scram_users.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/large_answers.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::describe_user_scram_credentials_api {
namespace {

using proto::DescribeUserScramCredentialsRequest;
using proto::DescribeUserScramCredentialsResponse;
using proto::ErrorCode;
using proto::sasl::ScramHash;
using Result = DescribeUserScramCredentialsResponse::DescribeUserScramCredentialsResult;

// The users that a request names are described in one event loop iteration.
constexpr size_t kMaxUsers = 10'000;

Result describe_user(proto::Arena& arena, const ScramUsers& users, std::string_view name) {
  auto infos = arena.array<DescribeUserScramCredentialsResponse::CredentialInfo>(2);
  size_t count = 0;
  for (ScramHash hash : {ScramHash::kSha256, ScramHash::kSha512}) {
    if (const auto* found = users.find(hash, name)) infos[count++] = {static_cast<int8_t>(hash), found->iterations};
  }
  if (count > 0) return {.user = name, .credential_infos = infos.first(count)};
  return {.user = name,
          .error_code = proto::wire(ErrorCode::kResourceNotFound),
          .error_message = "the user has no SCRAM credentials"};
}

// `names` is sorted. A user that is listed twice gets one result, which is an error.
void respond_with_users(Request& request, const ScramUsers& users, const std::vector<std::string_view>& names) {
  auto results = request.arena().array<Result>(names.size());
  size_t count = 0;
  for (std::string_view name : names) {
    if (count > 0 && results[count - 1].user == name) {
      results[count - 1] = {name, proto::wire(ErrorCode::kDuplicateResource), "the user is listed twice"};
    } else {
      results[count++] = describe_user(request.arena(), users, name);
    }
  }
  request.respond(DescribeUserScramCredentialsResponse{.error_message = std::nullopt, .results = results.first(count)});
}

void describe_all(BrokerShard& here, Request& request) {
  const ScramUsers& users = *here.catalog->scram_users();
  std::vector<std::string_view> names;
  std::ranges::set_union(std::views::keys(users.of(ScramHash::kSha256)), std::views::keys(users.of(ScramHash::kSha512)),
                         std::back_inserter(names));
  respond_with_users(request, users, names);
}

// As in Kafka, the error is repeated in a result without a name for each of the `users` that the request lists.
void refuse(Request& request, ErrorCode error, std::string_view message, size_t users) {
  auto results = request.arena().array<Result>(users);
  std::ranges::fill(results, Result{.error_code = proto::wire(error), .error_message = message});
  request.respond(DescribeUserScramCredentialsResponse{
      .error_code = proto::wire(error), .error_message = message, .results = results});
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  const auto* decoded = request.decode<DescribeUserScramCredentialsRequest>();
  if (decoded == nullptr) return;
  size_t count = decoded->users ? decoded->users->size() : 0;
  if (!authorize(request, Operation::kDescribe, ResourceType::kCluster, kClusterResource))
    return refuse(request, ErrorCode::kClusterAuthorizationFailed, "not authorized to describe users",
                  std::min(count, kMaxUsers));
  if (count == 0) return request.make_state<LargeAnswer>(request).begin(&describe_all);
  if (count > kMaxUsers) {
    log_limit(Limit::kNamesInRequest, "DescribeUserScramCredentials");
    return refuse(request, ErrorCode::kInvalidRequest, "more than 10,000 users were requested", 0);
  }
  std::vector<std::string_view> names;
  for (const auto& user : *decoded->users) names.push_back(user.name);
  std::ranges::sort(names);
  respond_with_users(request, *here.catalog->scram_users(), names);
}

}  // namespace pelton::broker::describe_user_scram_credentials_api
