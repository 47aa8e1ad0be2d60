#include "broker/core/config/config_size.h"

#include <fmt/format.h>

namespace pelton::broker {

size_t config_bytes(const ConfigTexts& texts) {
  size_t bytes = 0;
  for (const auto& [name, text] : texts) bytes += name.size() + text.size();
  return bytes;
}

std::string check_config_size(const ConfigTexts& before, const ConfigTexts& after) {
  for (const auto& [name, text] : after) {
    if (text.size() <= kMaxConfigValueBytes) continue;
    auto earlier = before.find(name);
    if (earlier != before.end() && earlier->second.size() >= text.size()) continue;
    return fmt::format("{}: a value may have at most {} bytes, not {}", name, kMaxConfigValueBytes, text.size());
  }
  size_t bytes = config_bytes(after);
  if (bytes <= kMaxConfigBytes || bytes <= config_bytes(before)) return {};
  return fmt::format("the keys and values of a resource may total at most {} bytes, not {}", kMaxConfigBytes,
                     bytes);
}

}  // namespace pelton::broker
