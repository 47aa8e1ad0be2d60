// The files in broker/monitoring/status/page. The build generates their definitions with embed.py.
#pragma once

#include <span>
#include <string_view>

namespace pelton::broker::status {

struct Asset {
  std::string_view name;
  std::string_view content_type;
  std::string_view content;
};

std::span<const Asset> assets();

}  // namespace pelton::broker::status
