// Implements Io::resolve() for the backends on a real kernel. getaddrinfo() blocks and cannot be interrupted, so it
// runs on detached threads, which end when there is no more work. They block all signals and may outlive the Resolver.
//
// Only the thread of the Io calls these methods. No operation may be pending when the Resolver is destroyed.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "reactor/core/io.h"

namespace pelton {

class Resolver {
 public:
  // Further lookups wait for a thread. Operations for the same name share one lookup, so a name whose server does not
  // respond occupies one thread, however often the caller cancels and retries.
  static constexpr size_t kMaxThreads = 4;

  // Returns the numeric addresses of a name, or the reason why there are none. It may block.
  using LookUp = std::function<Result<std::vector<std::string>, std::string>(const std::string& host)>;

  explicit Resolver(Io& io);
  Resolver(Io& io, LookUp look_up);
  Resolver(const Resolver&) = delete;
  Resolver& operator=(const Resolver&) = delete;
  ~Resolver();

  // When a thread ends the operation, it calls io.wake(). A numeric host ends at once and needs no thread.
  void resolve(ResolveOp& op);
  void cancel(ResolveOp& op);
  // Whether collect() has something. Io::poll() must not sleep while this is true. It takes no lock.
  [[nodiscard]] bool has_ended() const;
  void collect(ReadyList& ready);

 private:
  class Lookups;
  std::shared_ptr<Lookups> lookups_;
};

}  // namespace pelton
