// LogVerifier finds silent corruption in the logs of a broker (docs/design/verifier.md). It connects a VerifierShard
// on each shard with a VerifierPass for each log directory.
//
// The server creates it before the event loops start, and destroys it after they have stopped. Its methods belong to
// kCatalogShard.
#pragma once

#include <deque>
#include <memory>
#include <vector>

#include "broker/replica/verifier/verifier_pass.h"
#include "broker/replica/verifier/verifier_shard.h"
#include "broker/replica/verifier/verifier_status.h"

namespace pelton::broker {

class LogVerifier {
 public:
  explicit LogVerifier(const std::vector<std::unique_ptr<BrokerShard>>& shards);

  // Starts the passes. The partitions must have been loaded.
  void start();
  [[nodiscard]] VerifierStatus status() const;

 private:
  VerifierShard::Shared shared_;
  std::deque<VerifierShard> shards_;
  Sharded<VerifierShard> by_shard_;
  std::deque<VerifierPass> passes_;
};

}  // namespace pelton::broker
