// Making a ring: kernel floor, set-up flags, needed operations, and the sentence that tells an operator
// what forbids io_uring on this host and how to allow it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include <liburing.h>

#include "reactor/base/result.h"

namespace pelton {

struct HostFacts {
  std::string kernel_release;            // "6.1.0-57-cloud-amd64"
  std::optional<int> io_uring_disabled;  // kernel.io_uring_disabled, where there is such a key
  uint64_t memlock_bytes = 0;            // RLIMIT_MEMLOCK; UINT64_MAX = no limit
};

HostFacts read_host_facts();

// nullopt when the release is at least 6.1 or cannot be parsed (then the ring itself tells).
std::optional<std::string> explain_old_kernel(const HostFacts& facts);
// One line for a failed io_uring_setup or io_uring_register; `error` is a positive errno.
std::string explain_ring_error(int error, const HostFacts& facts);

// Returns the size of the completion queue, at most `cq_entries`, with which `rings` rings fit RLIMIT_MEMLOCK. A queue
// that overflows is slower but loses nothing.
// Recent kernels count rings as locked memory. A queue has 4,096 entries, or as few as 512 if the rings would take more
// than half of the limit.
unsigned fit_completion_queue(unsigned sq_entries, unsigned cq_entries, size_t rings, const HostFacts& facts);

// Makes a disabled ring: the thread that will use it enables it (io_uring_enable_rings). For `embedded`,
// see UringOptions.
Result<void, std::string> set_up_ring(io_uring& ring, unsigned sq_entries, unsigned cq_entries,
                                      const HostFacts& facts, bool embedded = false);

}  // namespace pelton
