#include "broker/coordinator/runtime/memory_report.h"

#include <fmt/format.h>

#include "reactor/base/printable.h"

namespace pelton::broker {

std::string describe_memory(const MemoryGauge& memory, const MemoryTerms& terms, size_t shard) {
  if (memory.is_restricted() && memory.fill() < MemoryGauge::kWarningFill) return std::string(kProcessMemoryText);
  std::string text = memory.is_full() ? fmt::format("Shard {} has no memory left for new {}.", shard, terms.keys)
                                      : fmt::format("Shard {} has used {:.0f}% of the memory for new {}.", shard,
                                                    100 * memory.fill(), terms.keys);
  if (const PrefixTally::Prefix prefix = memory.largest_prefix(); !prefix.text.empty()) {
    text += fmt::format(" IDs that begin with \"{}\" hold about {}% of the {} KiB in use.", printable(prefix.text),
                        100 * prefix.bytes / memory.used(), memory.used() >> 10);
  }
  return fmt::format("{} {}", text, terms.remedies);
}

}  // namespace pelton::broker
