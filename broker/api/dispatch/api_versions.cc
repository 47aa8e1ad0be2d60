// ApiVersions: what this broker can do. An unknown version is answered in version 0.

#include "proto/messages/api_versions.h"

#include <algorithm>
#include <vector>

#include "broker/api/dispatch/dispatch.h"
#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/control/controller/registration.h"
#include "broker/core/config/features.h"
#include "broker/core/metadata/member_features.h"
#include "broker/core/metadata/topology.h"
#include "broker/core/request/controller_client.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/connection.h"
#include "storage/format/checkpoint.h"

namespace pelton::broker::api_versions_api {
namespace {

using proto::ApiVersionsRequest;
using proto::ApiVersionsResponse;
using proto::ErrorCode;
using Range = ApiVersionsResponse::ApiVersion;

constexpr int16_t kSoftwareFrom = 3;     // software name and version, features
constexpr int16_t kLevelZeroFrom = 4;    // Older clients fail on a feature whose lowest level is 0.
constexpr int16_t kClusterIdFrom = 5;    // the cluster and node the client means to reach: both or none

Range range_of(const ApiHandler& handler, const BrokerConfig& config) {
  return {.api_key = static_cast<int16_t>(handler.key),
          .min_version = handler.advertised_min,
          .max_version = handler.highest_version(config)};
}

// A forwarded request keeps its version, so the controller must support that version too.
void limit_to_controller(const BrokerShard& here, Range& range) {
  auto [lowest, highest] = here.services->controller.versions(static_cast<proto::ApiKey>(range.api_key));
  range.min_version = std::max(range.min_version, lowest);
  range.max_version = std::min(range.max_version, highest);
}

void refuse_version(const BrokerConfig& config, Request& request) {
  Range own = range_of(*find_handler(config, static_cast<int16_t>(proto::ApiKey::kApiVersions)), config);
  ApiVersionsResponse response;
  response.error_code = static_cast<int16_t>(ErrorCode::kUnsupportedVersion);
  response.api_keys = {&own, 1};
  request.respond_as(response, 0);
}

bool letter_or_digit(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
}

// Letters, digits, '-' and '.', the last two not at an end.
bool valid_software(std::string_view text) {
  return !text.empty() && letter_or_digit(text.front()) && letter_or_digit(text.back()) &&
         std::ranges::all_of(text, [](char c) { return letter_or_digit(c) || c == '-' || c == '.'; });
}

ErrorCode check(const BrokerShard& here, const ConnectionInfo& connection, const ApiVersionsRequest& asked,
                int16_t version) {
  if (version >= kSoftwareFrom && (!valid_software(asked.client_software_name) ||
                                   !valid_software(asked.client_software_version))) {
    return ErrorCode::kInvalidRequest;
  }
  if (version >= kClusterIdFrom) {
    bool names_node = asked.node_id >= 0;
    if (asked.cluster_id.has_value() != names_node) return ErrorCode::kInvalidRequest;
    bool elsewhere = names_node && (*asked.cluster_id != here.log_dirs.cluster_id() ||
                                    asked.node_id != shown_id(connection, here.config, here.shard.id()).value);
    if (elsewhere) return ErrorCode::kRebootstrapRequired;
  }
  return ErrorCode::kNone;
}

// Only features that work here are told, whatever levels a directory of Apache Kafka has finalized:
// clients choose what they do by them.
struct Features {
  std::vector<ApiVersionsResponse::SupportedFeatureKey> supported;
  std::vector<ApiVersionsResponse::FinalizedFeatureKey> finalized;

  void put_into(ApiVersionsResponse& response, const CatalogSnapshot& catalog, int16_t version, bool cluster) {
    auto add = [&](std::string_view name, int16_t min_level, int16_t max_level) {
      if (min_level > 0 || version >= kLevelZeroFrom) supported.push_back({name, min_level, max_level});
      int16_t level = std::min(catalog.feature_level(name), max_level);
      if (level > 0) finalized.push_back({.name = name, .max_version_level = level, .min_version_level = level});
    };
    if (cluster) {
      for (const MemberFeature& feature : kMemberFeatures) add(feature.name, feature.min_level, feature.max_level);
    } else {
      add(kMetadataVersionFeature, kMinMetadataVersion, kMetadataVersion);
      for (const Feature& feature : kFeatures) add(feature.name, 0, feature.max_level);
    }
    response.supported_features = supported;
    response.finalized_features_epoch = catalog.end_offset() - 1;
    response.finalized_features = finalized;
  }
};

}  // namespace

void handle(BrokerShard& here, Request& request) {
  if (request.version() < ApiVersionsRequest::kMinVersion ||
      request.version() > ApiVersionsRequest::kMaxVersion) {
    return refuse_version(here.config, request);
  }
  const auto* asked = request.decode<ApiVersionsRequest>();
  if (asked == nullptr) return;
  ApiVersionsResponse response;
  ErrorCode error = check(here, request.connection(), *asked, request.version());
  response.error_code = static_cast<int16_t>(error);
  std::vector<Range> ranges;
  Features features;
  if (error == ErrorCode::kNone) {
    Connection::of(request).details().set(request.client_id(), asked->client_software_name,
                                          asked->client_software_version);
    if (here.config.cluster.has_other_brokers() && request.client_id().starts_with(kPeerClientPrefix)) {
      const std::string_view id = request.client_id().substr(kPeerClientPrefix.size());
      Connection::of(request).note_peer(storage::parse_number<int32_t>(id).value_or(-1));
      response.numbered_markers = true;
    }
    for (const proto::ApiInfo& api : proto::all_apis()) {
      const ApiHandler* handler =
          find_handler(here.config, static_cast<int16_t>(api.key), request.connection().controller);
      if (handler == nullptr) continue;
      Range range = range_of(*handler, here.config);
      if (handler->uses_controller) limit_to_controller(here, range);
      if (range.min_version <= range.max_version) ranges.push_back(range);
    }
    response.api_keys = ranges;
    features.put_into(response, *here.catalog, request.version(), !here.config.cluster.owns_metadata_log());
  }
  request.respond(response);
}

}  // namespace pelton::broker::api_versions_api
