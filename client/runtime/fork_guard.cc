#include "client/runtime/fork_guard.h"

#include <pthread.h>

namespace pelton::client::detail {

ForkGuard::ForkGuard() : created_in_(fork_depth_) {
  // The registration fails only without memory. Children inherit it.
  [[maybe_unused]] static const int registered = pthread_atfork(nullptr, nullptr, [] { ++fork_depth_; });
}

Error inherited_error() {
  return {ErrorCode::kClosed,
          "The client was created before fork() and belongs to the parent process; create a new one"};
}

}  // namespace pelton::client::detail
