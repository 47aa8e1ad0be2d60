// Charges the time that a request uses after its handler has returned, on any shard, to its client's
// request_percentage. broker/security/quota implements the interface.
#pragma once

#include <cstdint>
#include <memory>

#include "reactor/core/io.h"

namespace pelton::broker {

class TimeMeter {
 public:
  virtual ~TimeMeter() = default;
  // Any shard may call it.
  virtual void charge(uint64_t now_ns, uint64_t took_ns) const = 0;
};

// Charges its own lifetime, unless the meter is null. It shares the meter, because the request may leave for another
// shard, and end there, within the scope.
class MeteredScope {
 public:
  MeteredScope(Io& io, const std::shared_ptr<const TimeMeter>& meter)
      : io_(io), meter_(meter), began_ns_(meter ? io.now_ns() : 0) {}
  MeteredScope(const MeteredScope&) = delete;
  MeteredScope& operator=(const MeteredScope&) = delete;
  ~MeteredScope() {
    if (!meter_) return;
    const uint64_t now_ns = io_.now_ns();
    meter_->charge(now_ns, now_ns - began_ns_);
  }

 private:
  Io& io_;
  std::shared_ptr<const TimeMeter> meter_;
  uint64_t began_ns_;
};

}  // namespace pelton::broker
