// RecordClock: the wall clock in milliseconds, for the timestamps of records. Any thread may use it.
//
// clock_gettime() waits for all earlier instructions, which costs as much as encoding a record. A thread therefore
// reuses its last reading while the processor's time stamp counter (TSC) shows that the millisecond cannot have ended.
// If the kernel does not use the TSC itself, every call reads the clock.
#pragma once

#include <cstdint>

#include "reactor/core/io.h"

namespace pelton::client::detail::produce {

class RecordClock {
 public:
  struct Reading {
    // `ticks` must have been read before `wall_ns`.
    static Reading of(uint64_t ticks, int64_t wall_ns);
    // A counter that has moved back gives a large difference.
    [[nodiscard]] bool valid_at(uint64_t ticks) const { return ticks - start_ticks < valid_ticks; }

    uint64_t start_ticks;
    uint64_t valid_ticks;
    int64_t ms;
  };

  // If `io` is not null, the time comes only from it.
  explicit RecordClock(Io* io);

  [[nodiscard]] int64_t now_ms() const { return uses_tsc_ && last_.valid_at(read_tsc()) ? last_.ms : read_ms(); }

 private:
  static uint64_t read_tsc() {
#ifdef __x86_64__
    return __builtin_ia32_rdtsc();
#else
    return 0;
#endif
  }
  [[nodiscard, gnu::noinline]] int64_t read_ms() const;

  static inline thread_local constinit Reading last_{};
  Io* io_;
  bool uses_tsc_;
};

}  // namespace pelton::client::detail::produce
