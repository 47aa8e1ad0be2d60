#include "broker/control/controller/planner.h"

#include <memory>
#include <utility>

#include "reactor/core/work_budget.h"

namespace pelton::broker {
namespace {

// Plans a change in steps and discards its records. The request owns it.
class ChangeValidation {
 public:
  ChangeValidation(const CatalogWriter& writer, std::unique_ptr<CatalogChange> change)
      : writer_(writer), change_(std::move(change)) {}

  void run(BrokerShard& here, Request& request) {
    WorkStep step(here.shard.loop().budget());
    if (!change_->plan(writer_.state(), records_, step)) {
      return request.continue_later(
          request.continuation([this](BrokerShard& there, Request& its) { run(there, its); }));
    }
    // The response may end the request, and this object, on another shard.
    std::exchange(change_, nullptr)->done(proto::ErrorCode::kNone);
  }

 private:
  const CatalogWriter& writer_;
  std::unique_ptr<CatalogChange> change_;
  MetadataRecords records_;
};

}  // namespace

void ChangePlanner::run(Request& request, std::unique_ptr<CatalogChange> change, bool validate_only) {
  if (!validate_only) return submit(std::move(change));
  request.make_state<ChangeValidation>(writer_, std::move(change)).run(here_, request);
}

void ChangePlanner::submit(std::unique_ptr<CatalogChange> change) {
  if (auto refused = writer_.submit(std::move(change))) refused->done(proto::ErrorCode::kNotController);
}

}  // namespace pelton::broker
