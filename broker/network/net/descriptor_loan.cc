#include "broker/network/net/descriptor_loan.h"

#include <algorithm>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "storage/segment/descriptor_cache.h"

namespace pelton::broker {
namespace {

constexpr size_t kLoanSteps = 8;

}  // namespace

DescriptorLoan::DescriptorLoan(Shard& here, size_t max_connections, std::function<void()> on_change)
    : here_(here),
      shares_(share_descriptors(here.count())),
      own_(max_connections - std::min(max_connections, shares_.lendable * here.count())),
      step_(std::max<size_t>(shares_.lendable / kLoanSteps, 1)),
      on_change_(std::move(on_change)) {
  for (size_t shard = 0; shard < here.count(); ++shard)
    lenders_.push_back(std::make_unique<Lender>(*this, static_cast<ShardId>(shard)));
}

size_t DescriptorLoan::needed_per_shard(size_t connections, size_t spare_steps) const {
  const size_t step_of_all = step_ * lenders_.size();
  const size_t wanted = connections + spare_steps * step_of_all;
  const size_t missing = wanted - std::min(wanted, own_);
  return std::min((missing + step_of_all - 1) / step_of_all * step_, shares_.lendable);
}

void DescriptorLoan::adjust(size_t connections) {
  if (pending_replies_ > 0) return;
  // The gap between the two bounds keeps a client that connects and disconnects from resizing the caches each time.
  const size_t target =
      std::clamp(target_per_shard_, needed_per_shard(connections, 1), needed_per_shard(connections, 2));
  if (target != target_per_shard_) ask_shards(target);
}

void DescriptorLoan::retry() {
  if (pending_replies_ == 0 && borrowed_ < target_per_shard_ * lenders_.size()) ask_shards(target_per_shard_);
}

void DescriptorLoan::ask_shards(size_t per_shard) {
  target_per_shard_ = per_shard;
  pending_replies_ = lenders_.size();
  borrowed_ = 0;
  for (const auto& lender : lenders_) {
    borrowed_ += std::min(lender->lent, per_shard);  // A cache may use returned descriptors before it replies.
    here_.send(lender->shard, lender->request);
  }
}

void DescriptorLoan::Lender::resize_cache(Shard& there) {
  storage::DescriptorCache& cache = *there.context<BrokerShard>().storage.descriptors;
  const size_t share = loan.shares_.segments;
  cache.set_limit(share - loan.target_per_shard_);
  lent = std::min(loan.target_per_shard_, share - std::min(share, cache.open_files()));
  there.send(loan.here_.id(), reply);
}

void DescriptorLoan::Lender::on_reply(Shard& /*here*/) {
  if (--loan.pending_replies_ > 0) return;
  loan.borrowed_ = 0;
  for (const auto& lender : loan.lenders_) loan.borrowed_ += lender->lent;
  loan.on_change_();
}

}  // namespace pelton::broker
