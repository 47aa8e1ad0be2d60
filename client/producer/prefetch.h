// Prefetching for the threads that append to batches.
#pragma once

#include <cstdint>

namespace pelton::client::detail::produce {

// Prepares a cache line for writing, some records ahead of `position`. The sender's core has last read a batch's
// memory. Without a prefetch, the next atomic operation waits for the writes that missed the cache. Prefetching an
// address beyond the allocation is harmless.
inline void prefetch_ahead(const void* position, uintptr_t distance = 512) {
  const uintptr_t address = reinterpret_cast<uintptr_t>(position) + distance;
#ifdef __x86_64__
  asm volatile("prefetchw (%0)" : : "r"(address));  // Without -mprfchw, the builtin prefetches only for reading.
#else
  __builtin_prefetch(reinterpret_cast<const void*>(address), 1);
#endif
}

}  // namespace pelton::client::detail::produce
