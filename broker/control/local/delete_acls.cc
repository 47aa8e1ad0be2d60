// DeleteAcls: removes the ACLs that any of the filters selects, all of them or none.
//
// The filters are applied to the snapshot of the request's arrival. An ACL that is created after that stays, and an
// ACL that another request has removed in the meantime is omitted from the response.

#include "proto/messages/delete_acls.h"

#include <algorithm>
#include <unordered_set>
#include <utility>
#include <vector>

#include "broker/control/controller/request_change.h"
#include "broker/control/local/acl_search.h"
#include "broker/control/local/local_handlers.h"
#include "broker/core/request/request.h"
#include "broker/security/auth/audit.h"
#include "proto/messages/metadata_records.h"

namespace pelton::broker::delete_acls_api {
namespace {

using proto::DeleteAclsResponse;
using proto::ErrorCode;
using FilterResult = DeleteAclsResponse::DeleteAclsFilterResult;
using Row = DeleteAclsResponse::DeleteAclsMatchingAcl;

constexpr size_t kMaxRemovals = 10'000;  // It is Apache Kafka's limit for one request.

FilterResult failure(AclError error) {
  return {.error_code = static_cast<int16_t>(error.code), .error_message = error.message};
}

void respond_with_error(Request& request, size_t filters, AclError error) {
  DeleteAclsResponse response;
  response.filter_results = request.arena().array<FilterResult>(filters);
  std::ranges::fill(response.filter_results, failure(error));
  request.respond(response);
}

Row row_of(const AclBinding& acl) {
  return {.error_message = std::nullopt,
          .resource_type = std::to_underlying(acl.type),
          .resource_name = acl.name,
          .pattern_type = std::to_underlying(acl.pattern),
          .principal = acl.principal,
          .host = acl.host,
          .operation = std::to_underlying(acl.operation),
          .permission_type = std::to_underlying(acl.permission)};
}

class DeleteAcls final : public RequestChange {
 public:
  DeleteAcls(BrokerShard& here, Request& request) : RequestChange(here, request), search_(AclSearch::of(request)) {}

  bool makes_nothing() const override { return true; }

  bool plan(const CatalogReplay& state, MetadataRecords& records, WorkStep& step) override {
    for (; next_ < search_.matches().size(); ++next_) {
      if (step.must_yield()) return false;
      const StoredAcl* acl = search_.matches()[next_];
      if (removed_.contains(acl) || !state.acls().contains(acl->id)) continue;
      if (removed_.size() == kMaxRemovals) {
        error_ = {ErrorCode::kInvalidRequest, "one request cannot delete more than 10000 ACLs; use narrower filters"};
        removed_.clear();
        records.clear();
        return true;
      }
      removed_.insert(acl);
      records.add(proto::RemoveAccessControlEntryRecord{.id = acl->id});
    }
    return true;
  }

  void committed() override { unaudited_.assign(removed_.begin(), removed_.end()); }

  bool audit_next() override {
    if (unaudited_.empty()) return false;
    audit_acl_change(request_, "deleted", unaudited_.back()->binding);
    unaudited_.pop_back();
    return true;
  }

 private:
  void fail_all(ErrorCode error) override {
    if (!error_) error_ = {error, proto::name(error)};
  }

  void respond() override {
    size_t filters = search_.filters().size();
    if (error_) return respond_with_error(request_, filters, error_);
    auto& rows = request_.make_state<std::vector<Row>>();
    rows.reserve(search_.matches().size());  // The results point into it.
    DeleteAclsResponse response;
    response.filter_results = request_.arena().array<FilterResult>(filters);
    for (size_t i = 0; i < filters; ++i) {
      if (!search_.filters()[i].has_valid_codes()) {
        response.filter_results[i] = failure({ErrorCode::kInvalidRequest, "the filter has an unknown code"});
        continue;
      }
      size_t first = rows.size();
      for (const StoredAcl* acl : search_.matches(i)) {
        if (removed_.contains(acl)) rows.push_back(row_of(acl->binding));
      }
      response.filter_results[i] = {.error_message = std::nullopt, .matching_acls = std::span(rows).subspan(first)};
    }
    request_.respond_large(response);
  }

  const AclSearch& search_;
  size_t next_ = 0;
  std::unordered_set<const StoredAcl*> removed_;
  std::vector<const StoredAcl*> unaudited_;
  AclError error_;
};

void remove_matches(ChangePlanner& planner, Request& request) {
  const AclSearch& search = AclSearch::of(request);
  if (search.error()) return respond_with_error(request, search.filters().size(), search.error());
  planner.start<DeleteAcls>(request, false);
}

}  // namespace

void handle(BrokerShard&, ChangePlanner& planner, Request& request) {
  const auto* decoded = request.decode<proto::DeleteAclsRequest>();
  if (decoded == nullptr) return;
  auto filters = request.arena().array<AclFilter>(decoded->filters.size());
  std::ranges::transform(decoded->filters, filters.begin(), [](const auto& fields) { return read_acl_filter(fields); });
  if (std::ranges::any_of(filters, has_unknown_code<AclFilter>)) {
    return request.close_connection("an ACL filter has the code UNKNOWN");
  }
  if (AclError error = check_acl_access(request, Operation::kAlter)) {
    return respond_with_error(request, filters.size(), error);
  }
  AclSearch::start(request, filters, sizeof(Row),
                   [&planner](BrokerShard&, Request& searched) { remove_matches(planner, searched); });
}

}  // namespace pelton::broker::delete_acls_api
