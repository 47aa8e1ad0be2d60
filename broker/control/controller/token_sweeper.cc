#include "broker/control/controller/token_sweeper.h"

#include <memory>
#include <optional>
#include <utility>

#include "broker/core/metadata/token_store.h"
#include "proto/messages/metadata_records.h"
#include "reactor/base/duration.h"

namespace pelton::broker {

// Checks a bounded range of tokens, and then submits the step for the next range.
class TokenSweeper::Step final : public CatalogChange {
 public:
  Step(TokenSweeper& sweeper, std::string first_id) : sweeper_(sweeper), first_id_(std::move(first_id)) {}

  [[nodiscard]] bool makes_nothing() const override { return true; }

  void plan(const CatalogReplay& state, MetadataRecords& records) override {
    const int64_t now_ms = sweeper_.here_.shard.loop().wall_ms();
    const TokenStore::Tokens& tokens = state.tokens().by_id();
    auto at = tokens.lower_bound(first_id_);
    for (size_t count = 0; at != tokens.end() && count < CatalogWriter::kMaxRecordsPerStep; ++at, ++count) {
      if (at->second->has_expired(now_ms)) records.add(proto::RemoveDelegationTokenRecord{.token_id = at->first});
    }
    if (at != tokens.end()) next_id_ = at->first;
  }

  void done(proto::ErrorCode error) override {
    if (error != proto::ErrorCode::kNone || !next_id_) return sweeper_.schedule();
    sweeper_.submit(std::move(*next_id_));
  }

 private:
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
