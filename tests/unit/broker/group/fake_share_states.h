// A share coordinator that keeps its calls until the test completes them.
#pragma once

#include <utility>
#include <vector>

#include "broker/core/shard/share_state_channel.h"

namespace pelton::broker::group {

class FakeShareStates final : public share::ShareStateChannel {
 public:
  void call(share::StateCall call, Callback done) override { pending.emplace_back(std::move(call), std::move(done)); }

  // Completes the pending calls with the error that error_of(const StateCall&) returns, and returns those calls.
  template <class ErrorOf>
  std::vector<share::StateCall> complete(ErrorOf error_of) {
    std::vector<share::StateCall> calls;
    for (auto& [call, done] : std::exchange(pending, {})) {
      done({.error = error_of(call)});
      calls.push_back(std::move(call));
    }
    return calls;
  }
  std::vector<share::StateCall> complete(proto::ErrorCode error = proto::ErrorCode::kNone) {
    return complete([error](const share::StateCall&) { return error; });
  }

  std::vector<std::pair<share::StateCall, Callback>> pending;
};

}  // namespace pelton::broker::group
