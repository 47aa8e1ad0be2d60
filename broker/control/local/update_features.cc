// UpdateFeatures: levels of finalized features, all of them or none.

#include "proto/messages/update_features.h"

#include <functional>
#include <string>

#include "broker/control/controller/feature_change.h"
#include "broker/control/controller/request_change.h"
#include "broker/control/local/local_handlers.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"
#include "reactor/base/log.h"

namespace pelton::broker::update_features_api {
namespace {

using proto::ErrorCode;
using proto::UpdateFeaturesRequest;
using proto::UpdateFeaturesResponse;
using Result = UpdateFeaturesResponse::UpdatableFeatureResult;

constexpr int16_t kUpgradeTypeFrom = 1;
constexpr int16_t kResultsUpTo = 1;

void answer(Request& request, const UpdateFeaturesRequest& asked, ErrorCode error, std::string_view why) {
  UpdateFeaturesResponse response;
  response.error_code = static_cast<int16_t>(error);
  response.error_message = std::nullopt;
  if (error != ErrorCode::kNone) response.error_message = why;
  if (error == ErrorCode::kNone && request.version() <= kResultsUpTo) {
    auto results = request.arena().array<Result>(asked.feature_updates.size());
    for (size_t i = 0; i < results.size(); ++i) {
      results[i] = {.feature = asked.feature_updates[i].feature, .error_message = proto::name(error)};
    }
    response.results = results;
  }
  request.respond(response);
}

class UpdateFeatures final : public RequestChange {
 public:
  UpdateFeatures(BrokerShard& here, Request& request, const UpdateFeaturesRequest& asked, int64_t deadline_ms)
      : RequestChange(here, request, deadline_ms), asked_(asked) {}

  bool plan(const CatalogReplay& state, MetadataRecords& records, WorkStep& /*step*/) override {
    if (late()) {
      fail_all(ErrorCode::kRequestTimedOut);
      return true;
    }
    for (const auto& update : asked_.feature_updates) {
      UpgradeType type = request_.version() >= kUpgradeTypeFrom ? static_cast<UpgradeType>(update.upgrade_type)
                         : update.allow_downgrade               ? UpgradeType::kSafeDowngrade
                                                                : UpgradeType::kUpgrade;
      why_ = plan_feature_change(state, update.feature, update.max_version_level, type, records);
      if (why_.empty()) continue;
      error_ = ErrorCode::kInvalidUpdateVersion;
      records.clear();
      break;
    }
    return true;
  }
  void committed() override {
    if (error_ != ErrorCode::kNone) return;
    for (const auto& update : asked_.feature_updates)
      log_info("The feature {} is now at level {}", update.feature, update.max_version_level);
  }

 private:
  void fail_all(ErrorCode error) override {
    if (error_ != ErrorCode::kNone) return;
    error_ = error;
    why_ = proto::name(error);
  }
  void respond() override { answer(request_, asked_, error_, why_); }

  const UpdateFeaturesRequest& asked_;
  ErrorCode error_ = ErrorCode::kNone;
  std::string why_;
};

}  // namespace

void handle(BrokerShard& here, ChangePlanner& planner, Request& request) {
  const auto* asked = request.decode<UpdateFeaturesRequest>();
  if (asked == nullptr) return;
  if (!authorize(request, Operation::kAlter, ResourceType::kCluster, kClusterResource)) {
    return answer(request, *asked, ErrorCode::kClusterAuthorizationFailed, "not authorized to change features");
  }
  const int64_t deadline_ms = here.shard.loop().wall_ms() + asked->timeout_ms;
  planner.start<UpdateFeatures>(request, asked->validate_only, std::cref(*asked), deadline_ms);
}

}  // namespace pelton::broker::update_features_api
