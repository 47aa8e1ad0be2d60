// PassSequence identifies the passes that one step of a handler has declared (passes.h).
//
// A pass is known by the type of its function, which is unique for each lambda. The passes after an interrupted one may
// depend on its results, so they are not compared.
#pragma once

#include <cstddef>
#include <cstdint>

#include "reactor/base/invariant.h"

namespace pelton::broker {

class PassSequence {
 public:
  // It is zero unless a pass has been interrupted while invariants are checked.
  struct Mark {
    uintptr_t passes = 0;
    size_t count = 0;  // The number of items in the last pass.
  };

  template <class Code>
  void add(size_t count) {
    static char identity = 0;
    mark_ = {(mark_.passes * 1'000'003) + reinterpret_cast<uintptr_t>(&identity), count};
  }
  [[nodiscard]] Mark mark() const { return mark_; }

  // Call it when a step has reached the pass that is to run next.
  void check_resumption(const Mark& interrupted) const {
    if (interrupted.passes == 0) return;
    expect_invariant(interrupted.passes == mark_.passes, "the steps of a handler declare the same passes");
    expect_invariant(interrupted.count == mark_.count, "a range keeps its size during its pass");
  }

 private:
  Mark mark_;
};

}  // namespace pelton::broker
