// The admin client's operations on SCRAM credentials.
#include <algorithm>
#include <string>
#include <tuple>

#include "client/admin/admin_core.h"
#include "client/admin/admin_results.h"
#include "client/call/queries.h"
#include "pelton/admin.h"
#include "proto/messages/alter_user_scram_credentials.h"
#include "proto/messages/describe_user_scram_credentials.h"
#include "proto/sasl/scram_crypto.h"

namespace pelton::client {
namespace {

using AlterCredentials = proto::AlterUserScramCredentialsRequest;

Expected<proto::sasl::ScramHash> check_credential(const std::string& user, ScramMechanism mechanism) {
  if (Error error = detail::check_name("user name", user)) return error;
  if (auto hash = proto::sasl::scram_hash_numbered(static_cast<int8_t>(mechanism))) return *hash;
  return Error(ErrorCode::kInvalidArgument, "the SCRAM mechanism is unknown");
}

Error alter_credential(detail::AdminCore& core, const AlterCredentials& request, const std::string& context) {
  using Reply = proto::AlterUserScramCredentialsResponse;
  return core.change([&](detail::Call& call) {
    auto write = [&](int16_t, auto send) { send(request); };
    auto read = [&](const Reply& reply, int16_t) {
      Error error = detail::only_result_error(reply.results, "AlterUserScramCredentials", context);
      // An earlier attempt, whose response was lost, may have deleted the credential.
      if (error.code() == ErrorCode::kResourceNotFound && call.outcome_unknown()) return;
      if (error) call.fail(error);
    };
    call.request<AlterCredentials, Reply>(detail::kAnyBroker, AlterCredentials::kMaxVersion, write, read);
  });
}

}  // namespace

Expected<std::vector<ScramCredentialInfo>> Admin::list_scram_credentials(const std::string& user) {
  using Request = proto::DescribeUserScramCredentialsRequest;
  using Reply = proto::DescribeUserScramCredentialsResponse;
  using Credentials = std::vector<ScramCredentialInfo>;
  if (Error error = user.empty() ? Error() : detail::check_name("user name", user)) return error;
  return core_->query<Credentials>([&](detail::Call& call, Credentials& result) {
    auto write = [&](int16_t, auto send) {
      Request::UserName name{user};
      // An empty list selects all users. So does null, but Apache Kafka 4.4 sends no response when it denies that.
      send(Request{.users = std::span(&name, user.empty() ? 0 : 1)});
    };
    auto read = [&](const Reply& reply, int16_t) {
      if (Error error = detail::result_error(reply, "listing users")) return call.fail(error);
      for (const auto& entry : reply.results) {
        Error error = detail::result_error(entry, "listing users");
        if (error && error.code() != ErrorCode::kResourceNotFound) return call.fail(error);
        // Each credential gets a copy of the name, so this limit keeps a response from multiplying its size.
        constexpr size_t kMaxMechanisms = 8;
        if (entry.credential_infos.size() > kMaxMechanisms) {
          return call.fail({ErrorCode::kMalformedResponse, "the broker reports too many credentials for one user"});
        }
        for (const auto& info : entry.credential_infos) {
          result.push_back({std::string(entry.user), static_cast<ScramMechanism>(info.mechanism), info.iterations});
        }
      }
      std::ranges::sort(result, {}, [](const auto& info) { return std::tie(info.user, info.mechanism); });
    };
    call.request<Request, Reply>(detail::kAnyBroker, Request::kMaxVersion, write, read);
  });
}

Error Admin::set_scram_credential(const ScramCredentialInfo& credential, std::string_view password) {
  namespace sasl = proto::sasl;
  constexpr size_t kSaltEntropyBytes = 17;
  auto hash = check_credential(credential.user, credential.mechanism);
  if (!hash) return hash.error();
  if (password.empty()) return {ErrorCode::kInvalidArgument, "a password must not be empty"};
  if (credential.iterations < sasl::kMinScramIterations || credential.iterations > sasl::kMaxScramIterations) {
    return {ErrorCode::kInvalidArgument, "a SCRAM credential must have from 4096 to 16384 iterations"};
  }
  std::string salt = sasl::java_style_salt(sasl::random_bytes(kSaltEntropyBytes));
  std::string salted = sasl::salt_password(*hash, password, salt, credential.iterations);
  AlterCredentials::ScramCredentialUpsertion entry{credential.user, static_cast<int8_t>(credential.mechanism),
                                                   credential.iterations, as_bytes(salt), as_bytes(salted)};
  return alter_credential(*core_, {.upsertions = {&entry, 1}}, "setting the password of user " + credential.user);
}

Error Admin::delete_scram_credential(const std::string& user, ScramMechanism mechanism) {
  if (auto hash = check_credential(user, mechanism); !hash) return hash.error();
  AlterCredentials::ScramCredentialDeletion entry{user, static_cast<int8_t>(mechanism)};
  return alter_credential(*core_, {.deletions = {&entry, 1}}, "deleting a credential of user " + user);
}

}  // namespace pelton::client
