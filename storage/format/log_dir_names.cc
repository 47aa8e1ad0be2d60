#include "storage/format/log_dir_names.h"

#include <fmt/format.h>

#include <algorithm>

#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"
#include "storage/format/tier_marker.h"

namespace pelton::storage {
namespace {

constexpr size_t kMaxNameBytes = 255;
constexpr std::string_view kDeleteMark = "-delete";
constexpr std::string_view kStrayMark = "-stray";
constexpr std::string_view kFutureMark = "-future";
constexpr size_t kHexDigits = 32;

// Returns the part of the name before ".<32 hex digits><mark>".
std::optional<std::string_view> unmarked_name(std::string_view name, std::string_view mark) {
  if (!name.ends_with(mark)) return std::nullopt;
  name.remove_suffix(mark.size());
  if (name.size() <= kHexDigits || name[name.size() - kHexDigits - 1] != '.') return std::nullopt;
  std::string_view hex = name.substr(name.size() - kHexDigits);
  if (hex.find_first_not_of("0123456789abcdef") != std::string_view::npos) return std::nullopt;
  return name.substr(0, name.size() - kHexDigits - 1);
}

std::string marked_name(const TopicPartition& id, const Uuid& unique, std::string_view mark) {
  std::string suffix = fmt::format("-{}.", id.partition);
  for (uint8_t byte : unique.bytes) suffix += fmt::format("{:02x}", byte);
  suffix += mark;
  return id.topic.substr(0, std::min(id.topic.size(), kMaxNameBytes - suffix.size())) + suffix;
}

}  // namespace

std::optional<TopicPartition> parse_partition_directory(std::string_view name) {
  size_t dash = name.rfind('-');
  if (dash == std::string_view::npos || dash == 0) return std::nullopt;
  std::string_view number = name.substr(dash + 1);
  std::optional<int32_t> partition = parse_number<int32_t>(number);
  // "-007" or "--1" would be another directory for the same partition.
  if (!partition || *partition < 0 || std::to_string(*partition) != number) return std::nullopt;
  return TopicPartition{std::string(name.substr(0, dash)), *partition};
}

std::optional<TopicPartition> parse_future_directory(std::string_view name) {
  std::optional<std::string_view> partition = unmarked_name(name, kFutureMark);
  return partition ? parse_partition_directory(*partition) : std::nullopt;
}

std::optional<TopicPartition> parse_stray_directory(std::string_view name) {
  const std::optional<std::string_view> partition = unmarked_name(name, kStrayMark);
  return partition ? parse_partition_directory(*partition) : std::nullopt;
}

bool is_partition_file(std::string_view name) {
  constexpr size_t kOffsetDigits = 20;
  // Probes and repairs write temporary files, and a power loss can leave nothing else of a log that was never synced.
  return name.find_first_not_of("0123456789") == kOffsetDigits || name.starts_with(kPartitionMetadata) ||
         name.starts_with(kLeaderEpochCheckpoint) || name.starts_with(kTierMarker) || name.ends_with(".tmp");
}

bool is_deleted_directory(std::string_view name) { return unmarked_name(name, kDeleteMark).has_value(); }

std::string deleted_directory_name(const TopicPartition& id, const Uuid& unique) {
  return marked_name(id, unique, kDeleteMark);
}

std::string stray_directory_name(const TopicPartition& id, const Uuid& unique) {
  return marked_name(id, unique, kStrayMark);
}

// The topic id itself names the old copy of a refill.
std::string reassigned_directory_name(const TopicPartition& id, Uuid topic_id) {
  for (uint8_t& byte : topic_id.bytes) byte = ~byte;
  return stray_directory_name(id, topic_id);
}

std::string future_directory_name(const TopicPartition& id, const Uuid& unique) {
  return marked_name(id, unique, kFutureMark);
}

std::string moved_source_name(std::string_view future_name) {
  future_name.remove_suffix(kFutureMark.size());
  return std::string(future_name).append(kDeleteMark);
}

}  // namespace pelton::storage
