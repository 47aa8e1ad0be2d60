// Keeps a mapping of each file that is often probed with mincore, because mmap and munmap take the process's mmap_lock
// exclusively. The mappings are never accessed, so they need no page tables. A mapping ends when its descriptor is
// closed, and therefore never keeps a deleted file alive.
//
// Any thread may call these functions, but a descriptor must stay open while it is probed.
#pragma once

#include <cstddef>
#include <cstdint>

namespace pelton::probe_mappings {

// A mapping covers a segment of the default size, even while the file is shorter.
constexpr size_t kBytes = size_t{1} << 30;

// Allows a mapping of a newly opened file. The caller must call forget() before it closes the descriptor.
void allow(int file);
void forget(int file);

// Counts a probe, and returns the mapping of the file's first kBytes, or null if it has none.
uint8_t* for_probe(int file);

}  // namespace pelton::probe_mappings
