// Keeps the kernel's statistics of a cgroup with a memory limit current while the process loads files.
//
// Reclaim compares the sizes of the active and the inactive list in statistics that are refreshed only every 2 s, or
// when memory.stat is read (prepare_scan_control() in mm/vmscan.c). A quick disk fills a small cgroup in less time.
// Reclaim then keeps all old pages active, and evicts the new ones before they have been read.
#pragma once

#include <cstdint>
#include <string>

namespace pelton {

// Call it before any thread loads a file.
void refresh_reclaim_statistics(std::string memory_stat_path, uint64_t memory_bytes);

// Any thread may call it before it reads this much. It occasionally reads memory.stat, which never waits for a disk.
void note_page_cache_load(uint64_t bytes);

}  // namespace pelton
