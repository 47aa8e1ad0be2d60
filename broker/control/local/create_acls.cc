// CreateAcls: adds the valid ACLs of the request in one atomic change. Creating an ACL that exists is not an error.

#include "proto/messages/create_acls.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <utility>

#include "broker/control/controller/request_change.h"
#include "broker/control/local/acl_search.h"
#include "broker/control/local/local_handlers.h"
#include "broker/core/acl/host_key.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/request/request.h"
#include "broker/security/auth/audit.h"
#include "proto/messages/metadata_records.h"
#include "reactor/base/log.h"
#include "reactor/core/io.h"

namespace pelton::broker::create_acls_api {
namespace {

using proto::CreateAclsRequest;
using proto::CreateAclsResponse;
using proto::ErrorCode;
using CreationResult = CreateAclsResponse::AclCreationResult;

constexpr size_t kMaxCreations = 10'000;  // It is Apache Kafka's limit for one request.
// With these limits, one DescribeAcls response can list every ACL.
constexpr size_t kMaxAcls = 200'000;
constexpr size_t kMaxTextBytes = size_t{32} << 20;
constexpr int16_t kFirstMetadataVersionWithCidr = 32;  // 4.4-IV1

AclBinding binding_of(const CreateAclsRequest::AclCreation& creation) {
  return {.type = ResourceType{creation.resource_type},
          .name = creation.resource_name,
          .pattern = PatternType{creation.resource_pattern_type},
          .principal = creation.principal,
          .host = creation.host,
          .operation = Operation{creation.operation},
          .permission = Permission{creation.permission_type}};
}

proto::AccessControlEntryRecord record_of(const AclBinding& acl, const Uuid& id) {
  return {.id = id,
          .resource_type = std::to_underlying(acl.type),
          .resource_name = acl.name,
          .pattern_type = std::to_underlying(acl.pattern),
          .principal = acl.principal,
          .host = acl.host,
          .operation = std::to_underlying(acl.operation),
          .permission_type = std::to_underlying(acl.permission)};
}

CreationResult failure(AclError error) {
  return {.error_code = static_cast<int16_t>(error.code), .error_message = error.message};
}

void respond_with(Request& request, std::span<CreationResult> results) {
  CreateAclsResponse response;
  response.results = results;
  request.respond_large(response);
}

class CreateAcls final : public RequestChange {
 public:
  CreateAcls(BrokerShard& here, Request& request, const CreateAclsRequest& decoded)
      : RequestChange(here, request),
        creations_(decoded.creations),
        results_(request.arena().array<CreationResult>(creations_.size())) {}

  bool makes_nothing() const override { return true; }

  bool plan(const CatalogReplay& state, MetadataRecords& records, WorkStep& step) override {
    if (!unrecorded_) {
      if (!check_creations(state, step)) return false;
      check_limits(state.acls());
      unrecorded_ = created_.begin();
    }
    for (auto& acl = *unrecorded_; acl != created_.end(); ++acl) {
      if (step.must_yield(kAclCost)) return false;
      records.add(record_of(*acl, random_uuid(here_.shard.io())));
    }
    return true;
  }

  void committed() override {
    auto matches_nobody = [](const AclBinding& acl) {
      return acl.host != "*" && !HostKey::of_acl(acl.host).is_valid();
    };
    if (auto useless = std::ranges::find_if(created_, matches_nobody); useless != created_.end()) {
      log_warn("The new ACL for the host {} applies to no client; use an IP address, a CIDR range or *", useless->host);
    }
  }

  bool audit_next() override {
    if (created_.empty()) return false;
    audit_acl_change(request_, "created", created_.extract(created_.begin()).value());
    return true;
  }

 private:
  static constexpr size_t kAclCost = 2;

  bool check_creations(const CatalogReplay& state, WorkStep& step) {
    auto version = state.features().find(kMetadataVersionFeature);
    const bool cidr = version != state.features().end() && version->second >= kFirstMetadataVersionWithCidr;
    for (; checked_ < creations_.size(); ++checked_) {
      if (step.must_yield(kAclCost)) return false;
      const AclBinding acl = binding_of(creations_[checked_]);
      CreationResult& result = results_[checked_];
      if (const std::string_view problem = check_new_acl(acl); !problem.empty()) {
        result = failure({ErrorCode::kInvalidRequest, problem});
      } else if (!cidr && acl.host.contains('/')) {
        result = failure({ErrorCode::kUnsupportedVersion, "a CIDR host needs metadata.version 4.4-IV1 or later"});
      } else if (created_.size() <= kMaxCreations && !state.acls().contains(acl) && created_.insert(acl).second) {
        text_bytes_ += acl.text_bytes();
      }
    }
    return true;
  }

  void check_limits(const AclStore& acls) {
    if (created_.empty()) return;
    if (created_.size() > kMaxCreations) return refuse("one request cannot create more than 10000 ACLs");
    if (acls.size() + created_.size() > kMaxAcls || acls.text_bytes() + text_bytes_ > kMaxTextBytes) {
      refuse("the broker stores at most 200000 ACLs with 32 MiB of text; delete some or use prefixed patterns");
    }
  }

  void refuse(std::string_view why) {
    created_.clear();
    fail_valid({ErrorCode::kPolicyViolation, why});
  }
  void fail_valid(AclError error) {
    for (CreationResult& result : results_) {
      if (result.error_code == 0) result = failure(error);
    }
  }
  void fail_all(ErrorCode error) override { fail_valid({error, proto::name(error)}); }
  void respond() override { respond_with(request_, results_); }

  std::span<const CreateAclsRequest::AclCreation> creations_;
  std::span<CreationResult> results_;
  size_t checked_ = 0;
  std::set<AclBinding> created_;
  size_t text_bytes_ = 0;
  std::optional<std::set<AclBinding>::iterator> unrecorded_;  // It is empty until all creations have been checked.
};

}  // namespace

void handle(BrokerShard&, ChangePlanner& planner, Request& request) {
  auto* decoded = request.decode<CreateAclsRequest>();
  if (decoded == nullptr) return;
  if (std::ranges::any_of(decoded->creations, has_unknown_code<AclBinding>, binding_of)) {
    return request.close_connection("an ACL has the code UNKNOWN");
  }
  if (AclError error = check_acl_access(request, Operation::kAlter)) {
    auto results = request.arena().array<CreationResult>(decoded->creations.size());
    std::ranges::fill(results, failure(error));
    return respond_with(request, results);
  }
  planner.start<CreateAcls>(request, false, std::cref(*decoded));
}

}  // namespace pelton::broker::create_acls_api
