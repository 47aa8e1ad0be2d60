// BufferedLocks: the locks of the records that have been fetched but not yet returned by poll(). The application cannot
// renew them, and an expiry would use up a delivery attempt, so the consumer renews them itself.
//
// It is separate from the readers, because poll() uses those without the state's mutex.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <vector>

#include "client/share/acquired_reader.h"
#include "client/share/acquisition.h"

namespace pelton::client::detail {

class BufferedLocks {
 public:
  // A duration of 0 means that it is unknown.
  void add(const AcquisitionPtr& source, std::span<const AcquiredReader::Range> ranges, uint64_t now_ns,
           uint64_t duration_ns);
  // Appends renewals for the locks that have run for at least `age_ns`.
  void renew_older(uint64_t age_ns, uint64_t now_ns, Acknowledgements& out);
  // Passes the offsets below `end` to the application, which expects a whole lock duration. If they have waited, it
  // appends renewals and returns true.
  bool hand_over(const AcquisitionPtr& source, int64_t end, uint64_t now_ns, Acknowledgements& out);
  // Forgets records that the broker has taken back and is certain to deliver again. Returns whether they are gone.
  bool drop_if_lost(const AcquisitionPtr& source, uint64_t now_ns);
  void clear() { entries_.clear(); }

 private:
  struct Entry {
    std::vector<AcquiredReader::Range> ranges;
    uint64_t renewed_ns = 0;  // A refused renewal counts too, so that a polling application still sees the records.
    uint64_t duration_ns = 0;
  };

  static bool lost(const AcquisitionPtr& source, const Entry& entry, uint64_t now_ns);
  static void renew(const AcquisitionPtr& source, Entry& entry, uint64_t now_ns, Acknowledgements& out);

  std::map<AcquisitionPtr, Entry> entries_;
};

}  // namespace pelton::client::detail
