#include "storage/file/tail_blocks.h"

#include <bit>
#include <memory>

namespace pelton::storage {

TailBlocks::~TailBlocks() { with_room_.clear_and_dispose(std::default_delete<Slab>()); }

TailBlocks::Block TailBlocks::take() {
  const std::scoped_lock lock(mutex_);
  if (with_room_.empty()) with_room_.push_front(*std::make_unique_for_overwrite<Slab>().release());
  Slab& slab = with_room_.front();
  const int index = std::countr_zero(slab.free);
  slab.free &= slab.free - 1;
  if (slab.free == 0) with_room_.pop_front();
  return {&slab.blocks[index], &slab};
}

// The slab that the next block comes from stays, even if it is empty.
void TailBlocks::give_back(Block block) {
  const std::scoped_lock lock(mutex_);
  Slab& slab = *block.slab;
  if (slab.free == 0) with_room_.push_back(slab);
  slab.free |= 1U << (block.bytes - slab.blocks.data());
  if (slab.free == kAllFree && &slab != &with_room_.front()) std::default_delete<Slab>()(&slab);
}

}  // namespace pelton::storage
