// Finds out whether the active controller has an authorizer. Without one, it executes every forwarded request.
#pragma once

#include <string_view>
#include <utility>

#include "broker/core/acl/acl_binding.h"
#include "broker/network/peer/peer.h"
#include "proto/messages/describe_acls.h"
#include "proto/messages/error_code.h"

namespace pelton::broker {

inline constexpr std::string_view kNoControllerAuthorizer =
    "The active controller has no authorizer. This broker checks the requests that it forwards, but ACLs cannot be "
    "changed, and the controller's own listener is open to every client. Set authorizer.class.name and super.users on "
    "the controllers, and restart them.";

enum class ControllerAuthorizer : uint8_t { kUnknown, kPresent, kMissing };

// Calls done(ControllerAuthorizer). A denial of the request proves an authorizer as well as a result does.
template <class Done>
void probe_authorizer(Peer& controller, Done done) {
  controller.call<proto::DescribeAclsRequest, proto::DescribeAclsResponse>(
      [](proto::DescribeAclsRequest& request, proto::Arena& /*arena*/, int16_t /*version*/) {
        // No ACL has the empty name, so the response stays small.
        request.resource_type_filter = std::to_underlying(ResourceType::kCluster);
        request.operation = std::to_underlying(Operation::kAll);
        request.permission_type = std::to_underlying(Permission::kDeny);
      },
      [then = std::move(done)](const PeerResult<proto::DescribeAclsResponse>& result) {
        using enum proto::ErrorCode;
        const auto error =
            result.error ? kUnknownServerError : static_cast<proto::ErrorCode>(result.message.error_code);
        if (error == kSecurityDisabled) return then(ControllerAuthorizer::kMissing);
        const bool is_present = error == kNone || error == kClusterAuthorizationFailed;
        then(is_present ? ControllerAuthorizer::kPresent : ControllerAuthorizer::kUnknown);
      });
}

}  // namespace pelton::broker
