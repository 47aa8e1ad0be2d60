// FetchAdmission decides whether one replica may request more records from its leader, within the write budget of its
// disk (docs/design/disk.md). One admission covers the next response that has records.
//
// The replica waits before the request, because a response that waited would hold its fetcher's receive buffer.
#pragma once

#include <cstdint>
#include <functional>

#include "storage/log/core/log.h"
#include "storage/log/write/write_gate.h"

namespace pelton::broker {

class FetchAdmission {
 public:
  struct Demand {
    uint64_t lag_bytes = 0;  // A replica outside the ISR is about so far below the leader's high watermark.
    bool awaited = true;
    int32_t max_bytes = 0;
    int32_t max_response_bytes = 0;
  };

  // `resume` runs from the loop when a refused replica has been admitted.
  explicit FetchAdmission(std::move_only_function<void()> resume);

  // Returns whether the replica may fetch. It may be called again while the replica waits.
  bool admit(storage::Log& log, const Demand& demand);
  // Returns whether a response with that many bytes may be appended. Otherwise the replica waits to request them again.
  bool accept(storage::Log& log, const Demand& demand, uint64_t bytes);
  void on_appended(uint64_t bytes);
  // Ends the wait, and forgets the earlier responses.
  void reset();
  [[nodiscard]] bool waits() const { return waiter_.is_linked(); }
  // Returns whether the replica has had to wait for its latest admission.
  [[nodiscard]] bool was_delayed() const { return delayed_; }

 private:
  // Returns false, and queues the replica, if the gate refuses it.
  bool pass(storage::WriteGate& gate, uint64_t bytes);

  storage::WriteGate::Waiter waiter_;
  uint64_t last_bytes_ = 0;
  bool admitted_ = false;
  bool delayed_ = false;
};

}  // namespace pelton::broker
