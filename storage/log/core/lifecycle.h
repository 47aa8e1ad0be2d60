// Lifecycle records whether a log has failed, is closed or is paused, and what its observer still has to learn.
//
// A failure is final, keeps its first cause and is reported at most once. A failed log can also be closed.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "reactor/base/result.h"

namespace pelton::storage {

class Lifecycle {
 public:
  bool stopped() const { return failed() || closed_; }
  bool failed() const { return health_ != Health::kHealthy; }
  bool offline() const { return health_ == Health::kOffline || unopened(); }
  bool unopened() const { return health_ == Health::kUnopened; }
  SysError failure() const { return failure_; }

  // Returns false if the log had failed before.
  bool fail(SysError error) {
    if (failed()) return false;
    health_ = Health::kFailed;
    failure_ = error;
    return true;
  }
  // Returns true once, when the observer has to be notified of the failure.
  bool take_failure_report() {
    if (health_ != Health::kFailed || closed_) return false;
    health_ = Health::kFailureReported;
    return true;
  }
  // Records why a load has failed. The caller of the load discards the log.
  void note_load_error(SysError error) { failure_ = error; }
  void begin_offline() {
    health_ = Health::kOffline;
    failure_ = {EBADMSG};
  }
  // Specifies whether an offline log still waits for its first load.
  void set_unopened(bool waits) {
    if (offline()) health_ = waits ? Health::kUnopened : Health::kOffline;
  }

  // A log is closed for good, at shutdown.
  bool closed() const { return closed_; }
  void close() { closed_ = true; }

  // A suspension pauses appends. Its cause stays until it has been reported, even if the pause ends first.
  void suspend(SysError error, uint64_t until_ns) {
    paused_until_ns_ = until_ns;
    suspension_ = error;
  }
  void resume() { paused_until_ns_ = 0; }
  bool paused(uint64_t now_ns) const { return now_ns < paused_until_ns_; }
  std::optional<SysError> suspension() const { return suspension_; }
  SysError take_suspension() { return *std::exchange(suspension_, std::nullopt); }

 private:
  enum class Health : uint8_t {
    kHealthy,
    kFailed,
    kFailureReported,
    kOffline,   // The log has been failed from the start, and nothing is known about its files.
    kUnopened,  // The log is offline until its first load (log_load.h).
  };

  Health health_ = Health::kHealthy;
  bool closed_ = false;
  SysError failure_;
  std::optional<SysError> suspension_;
  uint64_t paused_until_ns_ = 0;
};

}  // namespace pelton::storage
