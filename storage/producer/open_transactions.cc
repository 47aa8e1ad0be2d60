#include "storage/producer/open_transactions.h"

#include <fmt/format.h>

#include <cstddef>
#include <map>
#include <optional>

#include "storage/producer/producer_snapshot.h"

namespace pelton::storage {

std::string describe_open_transactions(int64_t gap_start, Bytes snapshot) {
  constexpr size_t kMaxListed = 20;
  const std::optional<ProducerState> producers = decode_producer_snapshot(snapshot);
  if (!producers) {
    return fmt::format(
        "It is unknown which transactions were open at offset {}. If one was aborted in the gap, its earlier records "
        "can appear committed once the gap is accepted",
        gap_start);
  }
  std::map<int64_t, int64_t> open;
  producers->for_each([&](int64_t id, const auto& producer) {
    if (producer.transaction_first_offset >= 0) open.emplace(producer.transaction_first_offset, id);
  });
  if (open.empty()) return fmt::format("No transaction was open at offset {}", gap_start);
  std::string list;
  for (size_t listed = 0; const auto& [first_offset, id] : open) {
    if (++listed > kMaxListed) break;
    list += fmt::format("{}producer {} from offset {}", listed > 1 ? ", " : "", id, first_offset);
  }
  if (open.size() > kMaxListed) list += fmt::format(" and {} more", open.size() - kMaxListed);
  return fmt::format(
      "If a transaction that was open at offset {} was aborted in the gap, its earlier records can appear committed "
      "once the gap is accepted. These were open: {}",
      gap_start, list);
}

}  // namespace pelton::storage
