// Moves file descriptors from the shards' segment file caches to connections when connections need them, and back when
// they no longer do. A smaller cache reopens files more often, which is better than a client that cannot connect.
//
// ConnectionLimits owns it, on the catalog shard. A descriptor counts as available only after its shard has confirmed
// that the cache does not use it.
//
// Descriptors move in steps of 1/8 of the part that can be lent.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <vector>

#include "broker/core/common/descriptors.h"
#include "reactor/core/shard.h"

namespace pelton::broker {

class DescriptorLoan {
 public:
  // `max_connections` includes everything that the caches can lend. `on_change` runs when the shards have replied.
  DescriptorLoan(Shard& here, size_t max_connections, std::function<void()> on_change);

  // Returns the number of connections that have a descriptor now.
  size_t available() const { return own_ + borrowed_; }
  bool is_changing() const { return pending_replies_ > 0; }
  // Borrows or returns descriptors so that somewhat more than `connections` are available.
  void adjust(size_t connections);
  // Repeats a request that a cache could not satisfy because responses were using its files.
  void retry();

 private:
  struct Lender {
    Lender(DescriptorLoan& owner, ShardId id) : loan(owner), shard(id) {}
    void resize_cache(Shard& there);
    void on_reply(Shard& here);

    DescriptorLoan& loan;
    ShardId shard;
    size_t lent = 0;  // The lending shard writes it before it replies.
    Message request = Message::bind<&Lender::resize_cache>(this);
    Message reply = Message::bind<&Lender::on_reply>(this);
  };

  size_t needed_per_shard(size_t connections, size_t spare_steps) const;
  void ask_shards(size_t per_shard);

  Shard& here_;
  const DescriptorShares shares_;
  const size_t own_;   // Connections have this many descriptors without a loan.
  const size_t step_;  // A loan from one shard changes by multiples of this number.
  std::function<void()> on_change_;
  std::vector<std::unique_ptr<Lender>> lenders_;
  size_t target_per_shard_ = 0;  // It does not change while replies are pending.
  size_t borrowed_ = 0;
  size_t pending_replies_ = 0;
};

}  // namespace pelton::broker
