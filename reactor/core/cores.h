// Which cores threads run on. Where choosing is forbidden a thread runs where it did: slower, not wrong.
#pragma once

#include <vector>

namespace pelton {

// Those that the process may use: its first thread's, which is never pinned.
std::vector<int> allowed_cores();

// Both of the calling thread. One that a shard has started begins on that shard's core alone.
void run_on_core(int core);
void run_on_any_core();

}  // namespace pelton
