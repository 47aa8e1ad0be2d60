// AdminCore: the settings and the thread of an admin client.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "client/call/caller.h"
#include "client/config/client_config.h"

namespace pelton::client::detail {

// The admin client watches no topic and sends no Fetch, so it ignores the cluster's events.
class AdminCore final : public ClusterListener {
 public:
  AdminCore(ClientConfig config, int64_t timeout_ms, std::unique_ptr<Runtime> runtime)
      : config_(std::move(config)), timeout_ms_(timeout_ms), caller_(std::move(runtime), config_, *this) {
    caller_.must_discover_brokers = true;
    caller_.runtime().start("pelton-admin");
  }
  ~AdminCore() override { caller_.close(); }

  // Runs attempts that change the cluster's state.
  Error change(Attempt attempt) { return change_or_validate(false, std::move(attempt)); }
  Error change_or_validate(bool validate_only, Attempt attempt) {
    return caller_.run({.timeout_ms = timeout_ms_, .changes_state = !validate_only}, std::move(attempt));
  }
  // Runs attempts that fill in a result.
  template <class T, class Fill>
  Expected<T> query(Fill fill) {
    T result{};
    if (Error error = caller_.run({timeout_ms_}, [&](Call& call) { fill(call, result = T{}); })) return error;
    return result;
  }
  // Runs attempts that fill in the results of many topics. A topic that stays unknown does not fail the others.
  template <class T, class Fill>
  Expected<T> query_many(Fill fill) {
    T result{};
    const Error error = caller_.run({timeout_ms_}, [&](Call& call) { fill(call, result = T{}); });
    if (error && error.code() != ErrorCode::kUnknownTopicOrPartition) return error;
    return result;
  }
  Caller& caller() { return caller_; }
  [[nodiscard]] bool inherited() const { return caller_.inherited(); }
  [[nodiscard]] int64_t timeout_ms() const { return timeout_ms_; }

  void on_topic(const TopicMetadata&) override {}
  void on_can_send(int32_t) override {}
  void on_fatal_error(const Error&) override {}

 private:
  const ClientConfig config_;
  const int64_t timeout_ms_;
  Caller caller_;
};

}  // namespace pelton::client::detail
