// The admin client's operations on feature levels.
#include <map>
#include <string>
#include <vector>

#include "client/admin/admin_core.h"
#include "client/admin/admin_results.h"
#include "client/call/queries.h"
#include "pelton/admin.h"
#include "proto/messages/api_versions.h"
#include "proto/messages/update_features.h"
#include "reactor/base/version.h"

namespace pelton::client {

Expected<std::map<std::string, FeatureLevels>> Admin::list_features() {
  using Request = proto::ApiVersionsRequest;
  using Features = std::map<std::string, FeatureLevels>;
  // Earlier versions omit the features whose lowest level is 0.
  constexpr int16_t kVersionWithAllFeatures = 4;
  return core_->query<Features>([](detail::Call& call, Features& result) {
    auto write = [](int16_t, auto send) {
      send(Request{.client_software_name = "pelton", .client_software_version = project_version()});
    };
    auto read = [&](const proto::ApiVersionsResponse& reply, int16_t) {
      if (reply.error_code != 0) return call.fail(detail::broker_error(reply.error_code, "listing features"));
      for (const auto& feature : reply.supported_features) {
        result[std::string(feature.name)] = {0, feature.min_version, feature.max_version};
      }
      for (const auto& feature : reply.finalized_features) {
        result[std::string(feature.name)].level = feature.max_version_level;
      }
    };
    call.request<Request, proto::ApiVersionsResponse>(detail::kAnyBroker, kVersionWithAllFeatures, write, read);
  });
}

Error Admin::update_features(const std::map<std::string, int16_t>& levels, FeatureUpdate kind, bool validate_only) {
  using Request = proto::UpdateFeaturesRequest;
  std::vector<Request::FeatureUpdateKey> updates;
  for (const auto& [name, level] : levels) {
    if (Error error = detail::check_name("feature name", name)) return error;
    updates.push_back({.feature = name, .max_version_level = level, .upgrade_type = static_cast<int8_t>(kind)});
  }
  if (updates.empty()) return {};
  return core_->caller().run(
      {.timeout_ms = core_->timeout_ms(), .changes_state = !validate_only}, [&](detail::Call& call) {
        auto write = [&](int16_t version, auto send) {
          // Version 0 would apply a change that is only to be validated.
          if (version < 1) {
            return call.fail(
                {ErrorCode::kUnsupportedVersion, "the broker does not support version 1 of UpdateFeatures"});
          }
          send(Request{.timeout_ms = call.remaining_ms(), .feature_updates = updates, .validate_only = validate_only});
        };
        auto read = [&](const proto::UpdateFeaturesResponse& reply, int16_t) {
          if (Error error = detail::result_error(reply, "changing features")) return call.fail(error);
          for (const auto& result : reply.results) {
            if (Error error = detail::result_error(result, "changing features")) return call.fail(error);
          }
        };
        call.request<Request, proto::UpdateFeaturesResponse>(detail::kAnyBroker, Request::kMaxVersion, write, read);
      });
}

}  // namespace pelton::client
