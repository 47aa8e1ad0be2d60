// RequestChange: a change of the catalog that one request asks for, and that answers it.
//
// Owner shard: kCatalogShard, to which the request has hopped; the writer owns it from ChangePlanner::run() on.
#pragma once

#include <cstdint>
#include <limits>

#include "broker/control/controller/writer.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"

namespace pelton::broker {

class RequestChange : public CatalogChange {
 public:
  static constexpr int64_t kNoDeadline = std::numeric_limits<int64_t>::max();

  RequestChange(BrokerShard& here, Request& request, int64_t deadline_ms = kNoDeadline)
      : here_(here), request_(request), deadline_ms_(deadline_ms) {}

  void done(proto::ErrorCode error) final {
    if (error != proto::ErrorCode::kNone) fail_all(error);
    respond();
  }
  const Request* origin() const final { return &request_; }

 protected:
  // What has not failed by itself has failed for this reason.
  virtual void fail_all(proto::ErrorCode error) = 0;
  // Answers the request by what plan() and fail_all() left.
  virtual void respond() = 0;

  bool late() const { return here_.shard.loop().wall_ms() > deadline_ms_; }

  BrokerShard& here_;
  Request& request_;

 private:
  int64_t deadline_ms_;
};

}  // namespace pelton::broker
