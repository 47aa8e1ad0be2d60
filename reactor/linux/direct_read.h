// Reads with O_DIRECT, without holding the file's lock while the disk works (docs/design/storage.md#file-locks).
//
// A synchronous direct read holds the inode lock of ext4 and XFS until it ends. These reads are submitted with
// io_submit(2), which releases the lock when it returns. Unlike io_uring, that call is allowed by the default seccomp
// profiles of containers. A truncation still waits for the read, and on ext4 so does a buffered write.
//
// The call blocks, and any thread may make it.
#pragma once

#include <cstddef>
#include <cstdint>

#include "reactor/base/bytes.h"
#include "reactor/base/result.h"

namespace pelton::posix {

// Reads a range of any alignment from a descriptor that has O_DIRECT. The result may be short. Two errors say nothing
// about the disk:
// - EAGAIN: A page of the range is dirty, or a write holds the lock. The kernel would write such a page under the lock.
// - EOPNOTSUPP: The kernel or the file system offers no such read.
Result<size_t> read_direct(int file, MutableBytes into, uint64_t position);

}  // namespace pelton::posix
