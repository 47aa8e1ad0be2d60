// AlterUserScramCredentials creates, replaces and deletes SCRAM credentials. The client has already run PBKDF2.

#include "proto/messages/alter_user_scram_credentials.h"

#include <fmt/format.h>

#include <functional>
#include <map>
#include <string_view>

#include "broker/control/controller/request_change.h"
#include "broker/control/controller/scram_records.h"
#include "broker/control/local/local_handlers.h"
#include "broker/core/common/limit_log.h"
#include "broker/core/config/initial_scram_users.h"
#include "broker/core/metadata/scram_users.h"
#include "broker/security/auth/audit.h"
#include "broker/security/auth/authorize.h"
#include "proto/messages/metadata_records.h"

namespace pelton::broker::alter_user_scram_credentials_api {
namespace {

namespace scram = proto::sasl;
using proto::ErrorCode;
using AlterRequest = proto::AlterUserScramCredentialsRequest;
using UserResult = proto::AlterUserScramCredentialsResponse::AlterUserScramCredentialsResult;

// Each new credential costs three short hashes, and other changes of the metadata wait while a request is planned.
constexpr size_t kMaxChanges = 1'000;

// Responds with the same error for every entry of the request.
void refuse(Request& request, const AlterRequest& decoded, ErrorCode error, std::string_view message) {
  auto results = request.arena().array<UserResult>(decoded.deletions.size() + decoded.upsertions.size());
  size_t count = 0;
  for (const auto& deletion : decoded.deletions) results[count++] = {deletion.name, proto::wire(error), message};
  for (const auto& upsertion : decoded.upsertions) results[count++] = {upsertion.name, proto::wire(error), message};
  request.respond(proto::AlterUserScramCredentialsResponse{.results = results});
}

// The change of one user. A request may change only one credential of each user.
struct UserChange {
  int8_t mechanism = 0;
  const AlterRequest::ScramCredentialUpsertion* upsertion = nullptr;  // It is null for a deletion.
  ErrorCode error = ErrorCode::kNone;
  std::optional<std::string_view> message;

  void fail(ErrorCode code, std::string_view why) {
    error = code;
    message = why;
  }

  void check(std::string_view user, const CatalogReplay& state) {
    constexpr ErrorCode kUnacceptable = ErrorCode::kUnacceptableCredential;
    auto hash = scram::scram_hash_numbered(mechanism);
    if (!supports_scram(state)) return fail(ErrorCode::kUnsupportedVersion, "SCRAM needs metadata.version 3.5-IV2");
    if (user.empty()) return fail(kUnacceptable, "the user name is empty");
    if (!hash) return fail(ErrorCode::kUnsupportedSaslMechanism, "the SCRAM mechanism is unknown");
    bool exists = state.scram_users().find(*hash, user) != nullptr;
    if (upsertion == nullptr) {
      if (!exists) fail(ErrorCode::kResourceNotFound, "the credential to delete does not exist");
    } else if (upsertion->iterations < scram::kMinScramIterations) {
      fail(kUnacceptable, "too few iterations: the minimum is 4096");
    } else if (upsertion->iterations > scram::kMaxScramIterations) {
      fail(kUnacceptable, "too many iterations: the maximum is 16384");
    } else if (!exists && user.size() > kMaxScramFieldBytes) {
      fail(kUnacceptable, "the user name is longer than 255 bytes");
    } else if (!has_valid_size(upsertion->salt) || !has_valid_size(upsertion->salted_password)) {
      fail(kUnacceptable, "the salt and the salted password must have 1 to 255 bytes");
    }
  }

  static bool has_valid_size(Bytes field) { return !field.empty() && field.size() <= kMaxScramFieldBytes; }
};

class CredentialChange final : public RequestChange {
 public:
  CredentialChange(BrokerShard& here, Request& request, const AlterRequest& decoded)
      : RequestChange(here, request), decoded_(decoded) {}

  [[nodiscard]] bool makes_nothing() const override { return true; }

  bool plan(const CatalogReplay& state, MetadataRecords& records, WorkStep& step) override {
    if (!unplanned_) {
      for (const auto& deletion : decoded_.deletions) add(deletion.name, {deletion.mechanism}, state);
      for (const auto& upsertion : decoded_.upsertions) add(upsertion.name, {upsertion.mechanism, &upsertion}, state);
      unplanned_ = unaudited_ = users_.begin();
    }
    for (auto& entry = *unplanned_; entry != users_.end(); ++entry) {
      if (step.must_yield(WorkBudget::kExpensive)) return false;
      if (entry->second.error == ErrorCode::kNone) plan_one(state, entry->first, entry->second, records);
    }
    return true;
  }

  bool audit_next() override {
    if (unaudited_ == users_.end()) return false;
    const auto& [user, change] = *unaudited_++;
    if (change.error != ErrorCode::kNone) return true;
    audit_change(request_, fmt::format("{} the {} credential of user {}", change.upsertion ? "set" : "deleted",
                                       scram::mechanism_name(*scram::scram_hash_numbered(change.mechanism)), user));
    return true;
  }

 private:
  using Users = std::map<std::string_view, UserChange>;

  void plan_one(const CatalogReplay& state, std::string_view user, UserChange& change, MetadataRecords& records) {
    if (change.upsertion == nullptr) {
      return records.add(proto::RemoveUserScramCredentialRecord{.name = user, .mechanism = change.mechanism});
    }
    const scram::ScramHash hash = *scram::scram_hash_numbered(change.mechanism);
    const ScramUsers::ByUser& stored = state.scram_users().of(hash);
    if (!stored.contains(user) && stored.size() + ++created_[hash] > ScramUsers::kMaxUsers) {
      return change.fail(ErrorCode::kPolicyViolation, "the mechanism already has 20,000 users");
    }
    const auto& fields = *change.upsertion;
    add_scram_record(
        hash, user,
        scram::make_credential(hash, as_text(fields.salted_password), as_text(fields.salt), fields.iterations),
        records);
  }

  void add(std::string_view user, const UserChange& change, const CatalogReplay& state) {
    auto [entry, is_new] = users_.try_emplace(user, change);
    if (is_new) return entry->second.check(user, state);
    if (entry->second.error == ErrorCode::kNone)
      entry->second.fail(ErrorCode::kDuplicateResource, "a request may change only one credential of a user");
  }

  void fail_all(ErrorCode error) override {
    // The writer may refuse the change before it is planned.
    for (const auto& deletion : decoded_.deletions) users_.try_emplace(deletion.name);
    for (const auto& upsertion : decoded_.upsertions) users_.try_emplace(upsertion.name);
    for (auto& [user, change] : users_) {
      if (change.error == ErrorCode::kNone) change.fail(error, "the change could not be committed");
    }
  }

  void respond() override {
    auto results = request_.arena().array<UserResult>(users_.size());
    size_t count = 0;
    for (const auto& [user, change] : users_) results[count++] = {user, proto::wire(change.error), change.message};
    request_.respond(proto::AlterUserScramCredentialsResponse{.results = results});
  }

  const AlterRequest& decoded_;
  Users users_;
  std::optional<Users::iterator> unplanned_;  // It is empty until the plan begins.
  Users::iterator unaudited_;
  std::map<scram::ScramHash, size_t> created_;
};

}  // namespace

void handle(BrokerShard&, ChangePlanner& planner, Request& request) {
  auto* decoded = request.decode<AlterRequest>();
  if (decoded == nullptr) return;
  if (!authorize(request, Operation::kAlter, ResourceType::kCluster, kClusterResource))
    return refuse(request, *decoded, ErrorCode::kClusterAuthorizationFailed, "not authorized to alter users");
  if (decoded->deletions.size() + decoded->upsertions.size() > kMaxChanges) {
    log_limit(Limit::kNamesInRequest, "AlterUserScramCredentials");
    return refuse(request, *decoded, ErrorCode::kPolicyViolation, "more than 1,000 changes were requested");
  }
  planner.start<CredentialChange>(request, false, std::cref(*decoded));
}

}  // namespace pelton::broker::alter_user_scram_credentials_api
