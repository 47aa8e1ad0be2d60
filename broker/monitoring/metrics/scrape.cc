#include "broker/monitoring/metrics/scrape.h"

#include <utility>

namespace pelton::broker {
namespace {

// Of the text of a page with some thousand partitions.
constexpr uint64_t kCostNs = 5'000'000;

}  // namespace

Scrape::Scrape(BrokerShard& home, ProcessFacts facts, void* owner, Done done)
    : home_(home),
      facts_(std::move(facts)),
      owner_(owner),
      done_(done),
      disk_sampler_(home),
      job_(HelperJob::bind<&Scrape::render, &Scrape::rendered>(this)) {}

Scrape::~Scrape() { CHECK(!running_, "a scrape ends before its owner"); }

void Scrape::start(const SampleLimits& limits) {
  CHECK(!running_, "one scrape at a time");
  running_ = true;
  away_ = home_.shard.count() + size_t{1};
  before_groups_ = home_.shard.count();
  disk_sampler_.measure([this](std::vector<DiskSample> disks) {
    disks_ = std::move(disks);
    one_is_back();
  });
  for (ShardId id = 0; id < home_.shard.count(); ++id) {
    auto step = [&sampler = samplers_.emplace_back(limits, home_.catalog), begun = false](BrokerShard& there) mutable {
      if (!std::exchange(begun, true)) sampler.begin(there);
      return sampler.take_some(there);
    };
    home_.calls.visit(id, step, [this] {
      if (--before_groups_ == 0) sample_groups();
    });
  }
}

// Commits are sampled after the log starts of all shards. Otherwise a group that commits and then deletes what it has
// read could appear to have lost offsets.
void Scrape::sample_groups() {
  for (ShardId id = 0; id < home_.shard.count(); ++id) {
    auto step = [&sampler = samplers_[id]](BrokerShard& there) { return sampler.take_groups(there); };
    home_.calls.visit(id, step, [this] { one_is_back(); });
  }
}

void Scrape::one_is_back() {
  if (--away_ > 0) return;
  HelperTurn turn{.client = HelperTurn::kBrokerShort, .cost_ns = kCostNs};
  if (home_.helpers != nullptr && home_.helpers->submit(home_.shard, job_, turn)) return;
  // No helper has time for it: the page is written here.
  write_text();
  rendered(home_.shard);
}

void Scrape::render(HelperContext&) { write_text(); }

void Scrape::write_text() {
  std::vector<const ShardSample*> samples;
  for (const ShardSampler& sampler : samplers_) samples.push_back(&sampler.sample());
  text_ = metrics_page(samples, facts_, histories_, disks_);
  samplers_.clear();  // Freeing tens of thousands of names would stall the shard too.
}

void Scrape::rendered(Shard&) {
  running_ = false;
  done_(owner_, std::make_shared<const std::string>(std::exchange(text_, {})));
}

}  // namespace pelton::broker
