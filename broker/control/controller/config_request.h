// ConfigRequest: a request that changes the configuration of several resources: the common part of
// IncrementalAlterConfigs and AlterConfigs.
#pragma once

#include <vector>

#include "broker/control/controller/config_changes.h"
#include "broker/core/config/config_fault.h"
#include "broker/core/request/request.h"

namespace pelton::broker {

class Forwarder;
class ChangePlanner;

// State of the request; made on its home shard.
struct ConfigRequest {
  std::vector<ConfigChange> changes;
  std::vector<std::string_view> shown_names;  // of the changes' resources, as the client named them
  std::vector<ConfigFault> outcomes;  // one for each change, in order
  bool validate_only = false;
  void (*respond)(Request& request, const ConfigRequest& asked) = nullptr;
};

// Checks and authorizes the changes, and applies those of loggers. Returns whether any is left for the controller.
bool prepare_config_changes(BrokerShard& here, Request& request, ConfigRequest& asked);
// These complete a prepared request on kCatalogShard, and call its `respond`.
void commit_config_changes(BrokerShard& here, ChangePlanner& planner, Request& request);
void forward_config_changes(BrokerShard& here, Forwarder& forwarder, Request& request);

// The answer of either request.
template <class Response>
void respond_outcomes(Request& request, const ConfigRequest& asked) {
  std::vector<typename Response::AlterConfigsResourceResponse> answers;
  for (size_t i = 0; i < asked.changes.size(); ++i) {
    const ConfigFault& outcome = asked.outcomes[i];
    auto& answer = answers.emplace_back();
    answer.error_code = static_cast<int16_t>(outcome.error);
    answer.error_message = std::nullopt;
    if (outcome.error != proto::ErrorCode::kNone) answer.error_message = outcome.why;
    answer.resource_type = asked.changes[i].type;
    answer.resource_name = asked.shown_names[i];
  }
  Response response;
  response.responses = answers;
  request.respond(response);
}

}  // namespace pelton::broker
