// ForkGuard: detects that fork() has copied an object into a child process.
//
// The child lacks the client's threads, may find any of its mutexes locked, and shares its sockets and its epoll or
// io_uring instance with the parent. It must therefore neither use nor destroy the client's state.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>

#include "pelton/error.h"

namespace pelton::client::detail {

class ForkGuard {
 public:
  ForkGuard();

  // Returns whether an ancestor of this process created the guard. Unlike getpid(), it is cheap enough for each send.
  [[nodiscard]] bool inherited() const { return created_in_ != fork_depth_.load(std::memory_order_relaxed); }

 private:
  static inline std::atomic<uint32_t> fork_depth_{0};  // It is higher in a child than in its parent.
  uint32_t created_in_;
};

Error inherited_error();

// Empties `core` without destroying its object, if that has been inherited. Exit or exec releases its resources.
template <class Core>
void leak_if_inherited(std::shared_ptr<Core>& core) {
  if (core && core->inherited()) new std::shared_ptr<Core>(std::move(core));
}

}  // namespace pelton::client::detail
