#include "broker/replica/verifier/log_verifier.h"

namespace pelton::broker {

LogVerifier::LogVerifier(const std::vector<std::unique_ptr<BrokerShard>>& shards) {
  for (const auto& here : shards) by_shard_.add(shards_.emplace_back(*here, shared_));
  BrokerShard& first = *shards[kCatalogShard];
  for (const storage::LogDir* directory : first.log_dirs.online()) passes_.emplace_back(first, *directory, by_shard_);
  shared_.remember_finding = [this](const storage::LogDir& directory, const VerifierPass::Place& place) {
    for (VerifierPass& pass : passes_) {
      if (&pass.directory() == &directory) pass.remember_finding(place);
    }
  };
}

void LogVerifier::start() {
  for (VerifierPass& pass : passes_) pass.start();
}

VerifierStatus LogVerifier::status() const {
  VerifierStatus all{.suspect_bytes = shared_.suspect_bytes.load(std::memory_order_relaxed)};
  for (const VerifierPass& pass : passes_) all.passes.push_back(pass.status());
  return all;
}

}  // namespace pelton::broker
