// The meaning of share.auto.offset.reset=by_duration. The function is pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace pelton::broker::share {

// Returns the timestamp at which a group starts, or nullopt unless the valid `setting` is a duration.
std::optional<int64_t> reset_timestamp(std::string_view setting, int64_t now_ms);

}  // namespace pelton::broker::share
