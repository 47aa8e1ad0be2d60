// Tells the simulated clients which errors the current faults justify. Any other error fails the run.
#pragma once

#include <cstdint>
#include <string_view>

#include "proto/messages/error_code.h"
#include "reactor/base/bytes.h"

namespace pelton::sim {

inline constexpr int64_t kMaxClockOffsetMs = 10'000;

class ExpectedErrors {
 public:
  // Returns whether storage errors are possible.
  virtual bool shows() const = 0;
  // Returns whether a request for a partition may get this error.
  virtual bool explains(proto::ErrorCode error) const = 0;
  // Returns whether a write may time out.
  virtual bool stalls() const = 0;
  // Returns whether a wall clock has been wrong, so that a transaction may expire early.
  virtual bool clocks_differ() const { return false; }
  // Returns whether the broker at this port is, or consults, a transaction coordinator that has been replaced and does
  // not know it yet.
  virtual bool uses_deposed_coordinator(uint16_t /*port*/, std::string_view /*transactional_id*/) const {
    return false;
  }
  // A broker sends batches without checking them. This returns the fetched bytes up to the first batch in which the
  // simulation has flipped a bit, so that the client fetches that batch again.
  virtual Bytes intact_prefix(Bytes records) const { return records; }

 protected:
  ~ExpectedErrors() = default;
};

}  // namespace pelton::sim
