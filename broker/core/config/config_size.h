// How much configuration one resource may set itself, and all of them: all of it is kept in memory, and looked at again
// with every change.
#pragma once

#include <cstddef>
#include <string>

#include "broker/core/config/config_layers.h"

namespace pelton::broker {

// What a string of the protocol holds: a longer value, made by appending, could not be told.
inline constexpr size_t kMaxConfigValueBytes = 32'767;
// Keys and values of one resource together.
inline constexpr size_t kMaxConfigBytes = size_t{1} << 20;

// Groups, and client metrics subscriptions, that set something: nothing but a request makes them. Of each kind.
inline constexpr size_t kMaxNamedResources = 10'000;
// What all resources set together.
inline constexpr size_t kMaxConfigBytesInAll = size_t{64} << 20;

// What resources set: how many they are, and the bytes of their names, keys and values.
struct ConfigTotals {
  size_t resources = 0;
  size_t bytes = 0;
};

size_t config_bytes(const ConfigTexts& texts);

// Why `after` is too much; empty when it is not. What was in `before` already is never held against a change,
// as long as that makes it no larger.
std::string check_config_size(const ConfigTexts& before, const ConfigTexts& after);

}  // namespace pelton::broker
