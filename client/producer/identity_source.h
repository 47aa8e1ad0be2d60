// IdentitySource: obtains the producer id with InitProducerId, and raises its epoch. It belongs to the loop thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "client/net/cluster.h"
#include "client/producer/batch.h"
#include "reactor/core/loop.h"

namespace pelton::client::detail::produce {

class IdentitySource {
 public:
  // `on_result` runs when an id has arrived, or with an error that retrying does not cure.
  IdentitySource(Loop& loop, const ClientConfig& config, Cluster& cluster, std::function<void(const Error&)> on_result)
      : loop_(loop), config_(config), cluster_(cluster), on_result_(std::move(on_result)) {}

  // Returns an identity with which a partition that has used `previous` can start at sequence 0. If a new id is needed
  // for that, it requests one and returns nothing.
  std::optional<ProducerIdentity> after(ProducerIdentity previous);
  // Requests an id unless there is one or a request is in progress.
  void prefetch();
  // Discards the id, which another cluster may give to another producer.
  void forget() { current_ = {}; }
  // Returns why the last request failed.
  [[nodiscard]] const Error& last_error() const { return last_error_; }
  void stop();

 private:
  void request();
  void on_response(Response& response);
  void on_failure(const Error& error);

  Loop& loop_;
  const ClientConfig& config_;
  Cluster& cluster_;
  const std::function<void(const Error&)> on_result_;
  ProducerIdentity current_;
  bool requesting_ = false;
  bool stopped_ = false;
  int32_t failures_ = 0;
  Error last_error_;
  Timer retry_timer_ = Timer::bind<&IdentitySource::request>(this);
};

}  // namespace pelton::client::detail::produce
