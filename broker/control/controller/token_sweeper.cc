#include "broker/control/controller/token_sweeper.h"

#include <memory>
#include <optional>
#include <utility>

#include "broker/core/metadata/token_store.h"
#include "proto/messages/metadata_records.h"
#include "reactor/base/duration.h"

namespace pelton::broker {

// Removes one batch of expired tokens, and then submits the step for the remaining tokens.
class TokenSweeper::Step final : public CatalogChange {
 public:
  Step(TokenSweeper& sweeper, std::string first_id) : sweeper_(sweeper), first_id_(std::move(first_id)) {}

  [[nodiscard]] bool makes_nothing() const override { return true; }

  bool plan(const CatalogReplay& state, MetadataRecords& records, WorkStep& step) override {
    const int64_t now_ms = sweeper_.here_.shard.loop().wall_ms();
    const TokenStore::Tokens& tokens = state.tokens().by_id();
    auto at = tokens.lower_bound(first_id_);
    for (; at != tokens.end() && records.count() < kMaxRemovals; ++at) {
      if (step.must_yield()) {
        first_id_ = at->first;
        return false;
      }
      if (at->second->has_expired(now_ms)) records.add(proto::RemoveDelegationTokenRecord{.token_id = at->first});
    }
    if (at != tokens.end()) next_id_ = at->first;
    return true;
  }

  void done(proto::ErrorCode error) override {
    if (error != proto::ErrorCode::kNone || !next_id_) return sweeper_.schedule();
    sweeper_.submit(std::move(*next_id_));
  }

 private:
  static constexpr size_t kMaxRemovals = 256;

  TokenSweeper& sweeper_;
  std::string first_id_;
  std::optional<std::string> next_id_;
};

void TokenSweeper::schedule() {
  if (!here_.stopping) here_.start_timer(timer_, ns_of_ms(here_.config.token_check_interval_ms));
}

void TokenSweeper::submit(std::string first_id) {
  if (writer_.submit(std::make_unique<Step>(*this, std::move(first_id))) != nullptr) schedule();
}

}  // namespace pelton::broker
