#include "broker/network/net/shedding.h"

#include <algorithm>
#include <utility>

#include "broker/network/net/connection_set.h"

namespace pelton::broker {

Shedding::Visit::Visit(Shedding& shedding, ShardId its_shard)
    : all(shedding),
      shard(its_shard),
      go(Message::bind<&Visit::arrived>(this)),
      come(Message::bind<&Visit::back>(this)) {}

Shedding::Shedding(BrokerShard& here, const Sharded<ConnectionSet>& connections, void* owner, Done done)
    : here_(here), connections_(connections), owner_(owner), done_(done) {
  for (ShardId shard = 0; shard < here.shard.count(); ++shard)
    visits_.push_back(std::make_unique<Visit>(*this, shard));
}

void Shedding::start(size_t count, ShedFilter filter) {
  CHECK(!running(), "one round at a time");
  count_ = std::min(count, kMostAtOnce);
  filter_ = std::move(filter);
  send(false);
}

void Shedding::send(bool closes) {
  closing_ = closes;
  away_ = visits_.size();
  for (auto& visit : visits_) {
    visit->closes = closes;
    here_.shard.send(visit->shard, visit->go);
  }
}

void Shedding::Visit::arrived(Shard& there) {
  ConnectionSet& connections = all.connections_[shard];
  if (closes) {
    count = connections.shed(count, all.filter_);
  } else {
    ranks = connections.shed_ranks(all.count_, all.filter_);
  }
  there.send(all.here_.shard.id(), come);
}

void Shedding::Visit::back(Shard&) { all.one_is_back(); }

void Shedding::one_is_back() {
  if (--away_ > 0) return;
  if (!closing_) return pick();
  size_t closed = 0;
  for (const auto& visit : visits_) closed += visit->count;
  done_(owner_, closed);
}

void Shedding::pick() {
  std::vector<std::pair<ShedRank, Visit*>> candidates;
  for (auto& visit : visits_) {
    visit->count = 0;
    for (ShedRank rank : visit->ranks) candidates.emplace_back(rank, visit.get());
    visit->ranks = {};
  }
  std::ranges::sort(candidates, {}, [](const auto& each) { return each.first; });
  candidates.resize(std::min(candidates.size(), count_));
  for (auto& [rank, visit] : candidates) ++visit->count;
  send(true);
}

}  // namespace pelton::broker
