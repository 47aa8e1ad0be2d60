#include "storage/log/core/log_invariants.h"

#include <cstdint>
#include <memory>

#include "reactor/base/invariant.h"
#include "storage/log/core/log_parts.h"

namespace pelton::storage {
namespace {

class LogInvariants final : public OffsetObserver {
 public:
  explicit LogInvariants(const Log::Parts& log) : log_(log), start_(log.offsets.start()), next_(log.offsets.next()) {}

  void on_offsets_changed() override {
    // A cut replaces the offsets one by one, and a failed log keeps only what it can still claim.
    if (log_.access.may(Activity::kBookkeeping)) {
      check_order();
      check_access();
    }
    start_ = log_.offsets.start();
    next_ = log_.offsets.next();
  }

 private:
  void check_order() const {
    const int64_t written = log_.offsets.written_end().offset;
    expect_invariant(log_.local_start() <= log_.offsets.next(), "no log start passes the next offset");
    const int64_t in_file = log_.offsets.file_end().offset;
    expect_invariant(log_.sync.end().offset <= in_file, "the synced end does not pass the file end");
    expect_invariant(in_file == written || (in_file < written && log_.has_tail()), "only a tail follows the file end");
    expect_invariant(log_.sync.journal().durable.offset <= written, "the durable end does not pass the written end");
    expect_invariant(written <= log_.offsets.next(), "the written end does not pass the next offset");
    expect_invariant(log_.offsets.start() >= start_, "only a cut lowers the log start");
  }

  void check_access() const {
    const SegmentAccess& access = log_.access;
    expect_invariant(log_.offsets.next() <= next_ || access.may(Activity::kAppend), "an append needs access");
    expect_invariant(log_.offsets.start() == start_ || access.may(Activity::kUpdate), "a new log start needs access");
    expect_invariant(access.is_active(Activity::kCreation) == log_.unmade.has_value() &&
                         access.is_active(Activity::kTruncation) == (log_.truncation != nullptr) &&
                         access.is_active(Activity::kRenames) == (log_.renames != nullptr) &&
                         access.is_active(Activity::kSwap) == log_.compaction.has_unfinished_swap(),
                     "SegmentAccess knows the work in progress");
  }

  const Log::Parts& log_;
  int64_t start_;
  int64_t next_;
};

}  // namespace

void watch_invariants(Log::Parts& log) {
  if (!checks_invariants()) return;
  log.invariants = std::make_unique<LogInvariants>(log);
  log.offsets.set_observer(log.invariants.get());
  log.sync.set_observer(log.invariants.get());
  log.invariants->on_offsets_changed();
}

}  // namespace pelton::storage
