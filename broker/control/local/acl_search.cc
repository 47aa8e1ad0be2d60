#include "broker/control/local/acl_search.h"

#include <algorithm>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/connection.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker {

AclError check_acl_access(const Request& request, Operation operation) {
  if (!authorize(request, operation, ResourceType::kCluster, kClusterResource)) {
    return {proto::ErrorCode::kClusterAuthorizationFailed, "not authorized to access the ACLs of the cluster"};
  }
  if (request.here().authorizer != nullptr) return {};
  return {proto::ErrorCode::kSecurityDisabled, "No Authorizer is configured: authorizer.class.name is not set"};
}

void AclSearch::start(Request& request, std::span<const AclFilter> filters, size_t row_bytes, Done done) {
  request.state = &request.make_state<AclSearch>(request, filters, row_bytes, std::move(done));
  resume(request.here(), request);
}

AclSearch::AclSearch(Request& request, std::span<const AclFilter> filters, size_t row_bytes, Done done)
    : acls_(request.here().catalog->acls()),
      filters_(filters),
      row_bytes_(row_bytes),
      done_(std::move(done)),
      response_(request) {}

std::span<const StoredAcl* const> AclSearch::matches(size_t filter) const {
  size_t first = filter == 0 ? 0 : ends_[filter - 1];
  return matches().subspan(first, ends_[filter] - first);
}

void AclSearch::resume(BrokerShard& here, Request& request) {
  AclSearch& self = of(request);
  bool complete = self.search(here.shard.loop().budget());
  if (!self.response_.has_room(self.response_bytes_)) {
    self.error_ = {proto::ErrorCode::kInvalidRequest, "too many ACLs match for one response; use narrower filters"};
  } else if (!complete && here.stopping) {
    self.error_ = {proto::ErrorCode::kNotController, "the broker is shutting down"};
  } else if (!complete) {
    if (Connection::of(request).closed()) return request.respond_nothing();
    return request.continue_later(&resume);
  } else if (self.response_.must_begin(self.response_bytes_)) {
    return self.response_.begin(request.continuation(self.done_));
  }
  std::exchange(self.done_, nullptr)(here, request);
}

// Does one step of the search, and returns whether the search is complete.
bool AclSearch::search(WorkBudget& budget) {
  constexpr size_t kScanSteps = 16;
  WorkStep step(budget);
  const size_t counted = found_.size();
  while (ends_.size() < filters_.size() && !step.must_yield(kScanSteps)) {
    const AclFilter& filter = filters_[ends_.size()];
    if (!scan_) scan_.emplace(*acls_, filter);
    if (size_t steps = kScanSteps; filter.has_valid_codes() && !scan_->run(steps, found_)) continue;
    scan_.reset();
    ends_.push_back(found_.size());
  }
  for (const StoredAcl* acl : matches().subspan(counted)) response_bytes_ += row_bytes_ + acl->texts.size();
  return ends_.size() == filters_.size();
}

}  // namespace pelton::broker
