// Runs the operations of a store on threads of their own, so that a store that hangs occupies no thread of a shard.
//
// Each running operation has one worker, because it may wait for a local disk and spends CPU time on MD5 and TLS. A
// supervisor starts workers on demand, ends those that a whole period did not need, and fails an operation that has
// had no heartbeat for the timeout. If no worker can be started, the operations wait and it tries again every second.
//
// An operation owns a duplicate of its descriptor, so a hung thread holds nothing of a shard. A thread ends after about
// 10 s without demand.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>

#include "storage/object/open_store.h"
#include "storage/object/store_operation.h"

namespace pelton::storage {

inline constexpr size_t kMaxStoreWorkers = 64;

// Returns null if no thread can be started.
std::unique_ptr<StoreBackend> start_store_threads(std::unique_ptr<StoreDriver> driver,
                                                  std::chrono::milliseconds timeout,
                                                  std::chrono::milliseconds idle_period = std::chrono::seconds(5));

}  // namespace pelton::storage
