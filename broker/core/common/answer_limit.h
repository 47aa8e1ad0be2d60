// A request may name the same thing many times; what its answer copies into the arena is bounded, and so is what it
// takes when it is encoded: in one turn, of which 48 MiB are some 35 ms.
#pragma once

#include <cstddef>

#include "proto/wire/arena.h"

namespace pelton::broker {

inline constexpr size_t kMaxAnswerBytes = size_t{96} << 20;
inline constexpr size_t kMaxEncodedBytes = size_t{48} << 20;

inline bool answer_has_room(const proto::Arena& arena, size_t bytes) {
  return arena.used() + bytes <= kMaxAnswerBytes;
}

}  // namespace pelton::broker
