#include "broker/monitoring/status/parameters.h"

#include <fmt/format.h>

namespace pelton::broker::status {

std::optional<NameKey> Parameters::key(std::string_view name) {
  const std::optional<std::string> value = text(name);
  if (!value) return std::nullopt;
  std::optional<NameKey> decoded = NameKey::decode(*value);
  if (!decoded) reject(fmt::format("{} must be a value from an earlier response", name));
  return decoded;
}

std::optional<std::pair<std::string, int32_t>> Parameters::partition_cursor() {
  const std::optional<std::string> cursor = text("cursor");
  if (!cursor) return std::nullopt;
  const size_t colon = cursor->find(':');
  const auto partition = colon == std::string::npos ? std::nullopt : parse_unsigned(cursor->substr(colon + 1));
  if (partition && *partition <= INT32_MAX) return {{cursor->substr(0, colon), static_cast<int32_t>(*partition)}};
  reject("cursor must be a value from an earlier response");
  return std::nullopt;
}

Rank Parameters::rank_cursor() {
  const std::optional<std::string> cursor = text("cursor");
  if (!cursor) return {.count = UINT64_MAX};
  const size_t colon = cursor->find(':');
  const auto count = parse_unsigned(cursor->substr(0, colon));
  const auto id = colon == std::string::npos ? std::nullopt : parse_unsigned(cursor->substr(colon + 1));
  if (!count || !id) reject("cursor must be a value from an earlier response");
  return {count.value_or(0), id.value_or(0)};
}

}  // namespace pelton::broker::status
