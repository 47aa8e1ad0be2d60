// DescribeUserScramCredentials reports the mechanisms and iterations of users, and never a salt or a key.

#include "proto/messages/describe_user_scram_credentials.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <ranges>
#include <utility>
#include <vector>

#include "broker/api/services/handlers.h"
#include "broker/core/common/limit_log.h"
#include "broker/core/metadata/scram_users.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/large_answers.h"
#include "broker/security/auth/authorize.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker::describe_user_scram_credentials_api {
namespace {

using proto::DescribeUserScramCredentialsRequest;
using proto::DescribeUserScramCredentialsResponse;
using proto::ErrorCode;
using proto::sasl::ScramHash;
using Result = DescribeUserScramCredentialsResponse::DescribeUserScramCredentialsResult;

// The names of a request are sorted in one event loop iteration.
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

struct UserListing {
  std::shared_ptr<const ScramUsers> users;
  std::vector<std::string_view> names;  // They are sorted.
  size_t next = 0;
  std::vector<Result> results;
};

// A user that is listed twice gets one result, which is an error.
void describe_users(BrokerShard& here, Request& request) {
  auto& [users, names, next, results] = *static_cast<UserListing*>(request.state);
  results.reserve(names.size());
  WorkStep step(here.shard.loop().budget());
  for (; next < names.size(); ++next) {
    if (step.must_yield()) return request.continue_later(&describe_users);
    if (!results.empty() && results.back().user == names[next]) {
      results.back() = {names[next], proto::wire(ErrorCode::kDuplicateResource), "the user is listed twice"};
    } else {
      results.push_back(describe_user(request.arena(), *users, names[next]));
    }
  }
  request.respond_large(DescribeUserScramCredentialsResponse{.error_message = std::nullopt, .results = results});
}

void respond_with_users(BrokerShard& here, Request& request, std::vector<std::string_view> names) {
  request.state = &request.make_state<UserListing>(here.catalog->scram_users(), std::move(names));
  describe_users(here, request);
}

void describe_all(BrokerShard& here, Request& request) {
  const ScramUsers& users = *here.catalog->scram_users();
  std::vector<std::string_view> names;
  std::ranges::set_union(std::views::keys(users.of(ScramHash::kSha256)), std::views::keys(users.of(ScramHash::kSha512)),
                         std::back_inserter(names));
  respond_with_users(here, request, std::move(names));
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
  respond_with_users(here, request, std::move(names));
}

}  // namespace pelton::broker::describe_user_scram_credentials_api
