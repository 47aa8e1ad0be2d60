#include "broker/coordinator/share_state/state_key.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <iterator>

#include "broker/core/metadata/well_known.h"

namespace pelton::broker::share_state {

std::optional<share::ShareKey> parse_share_key(std::string_view text) {
  const size_t second = text.rfind(':');
  const size_t first = text.substr(0, second).rfind(':');
  if (first == std::string_view::npos) return std::nullopt;
  const std::string_view group_id = text.substr(0, first);
  const std::optional<Uuid> topic_id = Uuid::parse(text.substr(first + 1, second - first - 1));
  const bool blank = std::ranges::all_of(group_id, [](unsigned char letter) { return letter <= ' '; });
  int32_t partition = 0;
  const char* end = text.data() + text.size();
  const auto parsed = std::from_chars(text.data() + second + 1, end, partition);
  if (blank || !topic_id || parsed.ec != std::errc() || parsed.ptr != end) return std::nullopt;
  return share::ShareKey{std::string(group_id), *topic_id, partition};
}

std::optional<coordinator::Place> place_of(const CatalogSnapshot& catalog, const share::ShareKey& key) {
  fmt::memory_buffer text;
  fmt::format_to(std::back_inserter(text), "{}:{}:{}", key.group_id, key.topic_id.to_string(), key.partition);
  return coordinator::place_of(catalog, kShareStateTopic, {text.data(), text.size()});
}

}  // namespace pelton::broker::share_state
