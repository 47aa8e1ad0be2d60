#include "tests/sim/tiered/tiered_workload.h"

#include <algorithm>
#include <utility>

namespace pelton::sim {

TieredWorkload::TieredWorkload(Context& context, std::vector<BrokerProcess*> brokers, std::unique_ptr<TopicAdmin> admin)
    : context_(context),
      admin_(std::move(admin)),
      checks_(*context.bucket, std::move(brokers), std::bind_front(&TieredWorkload::first_kept, this)) {
  using enum TieredTrimmer::Retention;
  trimmers_.emplace_back(context, "unlimited", *admin_, kUnlimited).start();
  trimmers_.emplace_back(context, "by-time", *admin_, kByTime).start();
  trimmers_.emplace_back(context, "by-size", *admin_, kBySize).start();
  context.bucket->begin_faults();
  check();
}

void TieredWorkload::check() {
  context_.world.after(context_.world.between(50 * kMilli, 400 * kMilli), [this] { check(); });
  if (const std::string found = checks_.violation(); !found.empty()) context_.model.breach(found);
}

int64_t TieredWorkload::first_kept(const std::string& topic) const {
  if (std::ranges::count(context_.model.topics(), topic, &TopicSpec::name) > 0) return 0;
  int64_t offset = INT64_MAX;
  for (const TieredTrimmer& trimmer : trimmers_) offset = std::min(offset, trimmer.first_kept(topic));
  return offset;
}

bool TieredWorkload::settled() const { return std::ranges::all_of(trimmers_, &TieredTrimmer::settled); }

void TieredWorkload::verify(const std::function<void(uint64_t)>& run_for) {
  const auto await_none = [&](const auto& obstacle) {
    constexpr int kSeconds = 75;
    for (int waited = 0; waited < kSeconds; ++waited) {
      if (obstacle().empty()) return;
      run_for(kSecond);
    }
    context_.model.breach("no progress: " + obstacle());
  };
  await_none([this] { return checks_.unfinished_work(); });
  for (TieredTrimmer& trimmer : trimmers_) {
    trimmer.stop();
    trimmer.check_again();
    trimmer.start();
  }
  await_none([this] { return std::string(settled() ? "" : "a trimmed topic cannot be read"); });
}

}  // namespace pelton::sim
