#include "storage/remote/object_names.h"

#include <fmt/format.h>

#include <charconv>
#include <utility>

#include "proto/wire/wire.h"

namespace pelton::storage {
namespace {

constexpr std::array<std::string_view, kObjectKinds.size()> kObjectSuffixes{"log", "indexes", "rsm-manifest"};
constexpr size_t kIdCharacters = 22;
constexpr size_t kKeyOffsetDigits = 20;

// The plug-in's custom metadata is one section of tagged fields.
std::optional<std::string_view> custom_text(const RemoteSegment& segment, uint32_t tag) {
  proto::Arena arena(0);
  proto::WireReader in(segment.custom_metadata, arena);
  for (proto::TagReader tags(in); tags.next(); tags.skip()) {
    if (tags.tag() != tag) continue;
    const std::string_view text = in.read_string(true);
    return in.ok() ? std::optional(text) : std::nullopt;
  }
  return std::nullopt;
}

}  // namespace

std::string partition_key_prefix(std::string_view prefix, const RemotePartition& partition) {
  return fmt::format("{}{}-{}/{}/", prefix, partition.topic, partition.topic_id.to_string(), partition.index);
}

std::string object_key(std::string_view prefix, const RemotePartition& partition, const RemoteSegment& segment,
                       ObjectKind kind) {
  constexpr uint32_t kPrefixTag = 1;
  constexpr uint32_t kBaseNameTag = 2;
  prefix = custom_text(segment, kPrefixTag).value_or(prefix);
  const std::string_view suffix = kObjectSuffixes[std::to_underlying(kind)];
  if (const auto base = custom_text(segment, kBaseNameTag)) return fmt::format("{}{}.{}", prefix, *base, suffix);
  return fmt::format("{}{:020}-{}.{}", partition_key_prefix(prefix, partition), segment.start_offset,
                     segment.id.to_string(), suffix);
}

// The fields are read leniently, and the key is valid only if they give the same key again.
std::optional<ObjectName> parse_object_key(std::string_view prefix, std::string_view key) {
  if (!key.starts_with(prefix)) return std::nullopt;
  const std::string_view path = key.substr(prefix.size());
  const size_t slash = path.find('/');
  if (slash == std::string_view::npos || slash <= kIdCharacters) return std::nullopt;
  const std::string_view file = path.substr(path.rfind('/') + 1);
  if (file.size() <= kKeyOffsetDigits) return std::nullopt;
  RemotePartition partition;
  partition.topic = path.substr(0, slash - kIdCharacters - 1);
  partition.topic_id = Uuid::parse(path.substr(slash - kIdCharacters, kIdCharacters)).value_or(Uuid{});
  std::from_chars(path.data() + slash + 1, path.data() + path.size(), partition.index);
  RemoteSegment segment;
  std::from_chars(file.data(), file.data() + file.size(), segment.start_offset);
  segment.id = Uuid::parse(file.substr(kKeyOffsetDigits + 1, kIdCharacters)).value_or(Uuid{});
  if (!partition.is_valid() || segment.start_offset < 0) return std::nullopt;
  for (ObjectKind kind : kObjectKinds) {
    if (object_key(prefix, partition, segment, kind) == key)
      return ObjectName{std::move(partition), segment.start_offset, segment.id, kind};
  }
  return std::nullopt;
}

}  // namespace pelton::storage
