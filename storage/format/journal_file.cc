#include "storage/format/journal_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <limits>
#include <utility>

#include "proto/records/batch.h"
#include "proto/records/crc32c.h"
#include "reactor/base/check.h"
#include "storage/format/own_files.h"

namespace pelton::storage {
namespace {

constexpr size_t kJournalNameDigits = 16;
constexpr uint32_t kControlMagic = 0x504a4342;  // "PJCB"
constexpr uint32_t kRoundMagic = 0x504a5244;    // "PJRD"
constexpr uint32_t kBeginsBit = uint32_t{1} << 31;
constexpr size_t kKeptLogBytes = 16;
constexpr size_t kEntryFixedBytes = kJournalReleaseBytes;
constexpr size_t kJournalCrcBytes = sizeof(uint32_t);

// The callers of these two classes have checked that the fields fit.
struct JournalOut {
  template <class T>
  void put(T value) {
    store_be<T>(at, value);
    at += sizeof(T);
  }
  void put(Uuid id) { at = std::ranges::copy(id.bytes, at).out; }

  uint8_t* at;
};

struct JournalIn {
  template <class T>
  T get() {
    return load_be<T>(std::exchange(at, at + sizeof(T)));
  }
  Uuid get_id() {
    Uuid id;
    std::memcpy(id.bytes.data(), std::exchange(at, at + id.bytes.size()), id.bytes.size());
    return id;
  }

  const uint8_t* at;
};

uint32_t journal_crc(Bytes block) { return proto::crc32c(block.subspan(kJournalCrcBytes)); }

// Sets the entry's offsets, and returns whether its batches are well-formed and fit into a segment.
bool check_entry_batches(JournalEntry& entry) {
  constexpr int64_t kMaxInSegment = std::numeric_limits<int32_t>::max();
  if (entry.batches.size() < proto::kBatchHeaderSize || entry.target.segment_base < 0) return false;
  if (entry.target.position + entry.batches.size() > kMaxInSegment) return false;
  entry.base_offset = entry.next_offset = proto::BatchView(entry.batches).base_offset();
  for (Bytes rest = entry.batches; !rest.empty();) {
    const auto size = proto::peek_batch_size(rest);
    if (!size || *size > rest.size()) return false;
    const proto::BatchView batch(rest);
    if (batch.base_offset() != entry.next_offset || batch.next_offset() <= entry.next_offset) return false;
    entry.next_offset = batch.next_offset();
    rest = rest.subspan(*size);
  }
  const JournalTarget& target = entry.target;
  if (target.begins == JournalBegins::kNothing) return entry.base_offset >= target.segment_base;
  return target.position == 0 && entry.base_offset == target.segment_base;
}

}  // namespace

std::string journal_file_name(uint64_t unique) { return fmt::format("{}{:016x}", kJournalPrefix, unique); }

bool is_journal_file(std::string_view name) {
  constexpr std::string_view kPrefix = kJournalPrefix;
  return name.starts_with(kPrefix) && name.size() == kPrefix.size() + kJournalNameDigits &&
         name.find_first_not_of("0123456789abcdef", kPrefix.size()) == std::string_view::npos;
}

// This is the 64-bit FNV-1a hash.
uint64_t journal_key(Uuid topic_id, std::string_view directory_name) {
  uint64_t hash = 0xcbf29ce484222325;
  for (const Bytes part : {Bytes(topic_id.bytes), as_bytes(directory_name)}) {
    for (const uint8_t byte : part) hash = (hash ^ byte) * 0x100000001b3;
  }
  return hash;
}

JournalExtent place_kept_list(size_t kept_logs, JournalExtent current, uint64_t rounds_end) {
  if (kept_logs <= kMaxKeptLogsInControl) return {};
  const uint64_t length = padded_round_size(kept_logs * kKeptLogBytes);
  const bool fits_before = rounds_end + length <= current.position;
  return {.position = fits_before ? rounds_end : std::max(rounds_end, current.position + current.length),
          .length = length};
}

void encode_kept_list(const std::vector<KeptLog>& kept, MutableBytes into) {
  CHECK(kept.size() * kKeptLogBytes <= into.size());
  std::ranges::fill(into, 0);
  JournalOut out{into.data()};
  for (const KeptLog& log : kept) {
    out.put(log.key);
    out.put(log.live_from);
  }
}

void encode_journal_control(const JournalControl& control, MutableBytes block) {
  const bool has_list = control.kept_list.length > 0;
  CHECK(block.size() == kJournalBlock && has_list == (control.kept.size() > kMaxKeptLogsInControl));
  std::ranges::fill(block, 0);
  JournalOut out{block.data() + kJournalCrcBytes};
  out.put(kControlMagic);
  out.put(static_cast<uint16_t>(control.version + (has_list ? 1 : 0)));
  out.put(control.id);
  out.put(control.generation);
  out.put(control.kafka_epoch);
  out.put(control.live_from);
  if (control.overlaps()) out.put(control.void_from);
  out.put(static_cast<uint16_t>(has_list ? 0 : control.kept.size()));
  if (has_list) {
    std::vector<uint8_t> list(control.kept_list.length);
    encode_kept_list(control.kept, list);
    out.put(control.kept_list.position);
    out.put(static_cast<uint32_t>(control.kept.size()));
    out.put(proto::crc32c(list));
  } else {
    encode_kept_list(control.kept, block.subspan(static_cast<size_t>(out.at - block.data())));
  }
  store_be(block.data(), journal_crc(block));
}

size_t journal_entry_header_size(std::string_view directory_name) { return kEntryFixedBytes + directory_name.size(); }

uint8_t* encode_journal_entry_header(const JournalTarget& target, uint32_t batch_bytes, uint8_t* into) {
  JournalOut out{into};
  out.put(target.topic_id);
  out.put(target.segment_base);
  out.put(target.position | (target.begins >= JournalBegins::kSegment ? kBeginsBit : 0));
  out.put(batch_bytes | (target.begins == JournalBegins::kLog ? kBeginsBit : 0));
  out.put(static_cast<uint8_t>(target.directory_name.size()));
  return std::ranges::copy(as_bytes(target.directory_name), out.at).out;
}

void encode_journal_release(JournalRelease release, uint8_t* into) {
  std::memset(into, 0, kJournalReleaseBytes);
  store_be(into, release.key);
  store_be(into + sizeof(Uuid), release.offset);
}

void seal_journal_round(const JournalRoundHeader& header, uint8_t* round) {
  JournalOut out{round + kJournalCrcBytes};
  out.put(kRoundMagic);
  out.put(header.id);
  out.put(header.sequence);
  out.put(header.length);
  out.put(header.acknowledged_end);
  store_be(round, journal_crc(Bytes(round, header.length)));
  std::memset(round + header.length, 0, padded_round_size(header.length) - header.length);
}

Result<std::optional<JournalControlBlock>> parse_journal_control(Bytes block) {
  JournalIn in{block.data()};
  if (in.get<uint32_t>() != journal_crc(block) || in.get<uint32_t>() != kControlMagic) return std::nullopt;
  const auto version = in.get<uint16_t>();
  if (version == 0 || version > kJournalVersion + 1) return sys_error(ENOTSUP);
  JournalControlBlock parsed;
  JournalControl& control = parsed.control;
  const bool has_list = version % 2 == 0;
  control.version = has_list ? version - 1 : version;
  control.id = in.get_id();
  control.generation = in.get<uint64_t>();
  control.kafka_epoch = in.get<int64_t>();
  control.live_from = in.get<uint64_t>();
  if (control.overlaps()) control.void_from = in.get<uint64_t>();
  const size_t count = in.get<uint16_t>();
  if (!has_list) {
    if (count > kMaxKeptLogsInControl) return std::nullopt;
    for (size_t i = 0; i < count; ++i) control.kept.push_back({in.get<uint64_t>(), in.get<uint64_t>()});
    return parsed;
  }
  control.kept_list.position = in.get<uint64_t>();
  parsed.listed_logs = in.get<uint32_t>();
  parsed.list_crc = in.get<uint32_t>();
  control.kept_list.length = padded_round_size(parsed.listed_logs * kKeptLogBytes);
  return control.kept_list.position % kJournalBlock == 0 ? std::optional(parsed) : std::nullopt;
}

bool parse_kept_list(Bytes list, JournalControlBlock& block) {
  if (list.size() != block.control.kept_list.length || proto::crc32c(list) != block.list_crc) return false;
  JournalIn in{list.data()};
  for (size_t i = 0; i < block.listed_logs; ++i) block.control.kept.push_back({in.get<uint64_t>(), in.get<uint64_t>()});
  return true;
}

std::optional<JournalRoundHeader> parse_round_header(Bytes header, const JournalControl& control) {
  JournalIn in{header.data() + kJournalCrcBytes};
  if (in.get<uint32_t>() != kRoundMagic) return std::nullopt;
  JournalRoundHeader parsed{.id = in.get_id(), .sequence = in.get<uint64_t>(), .length = in.get<uint32_t>()};
  parsed.acknowledged_end = control.overlaps() ? std::min(in.get<uint64_t>(), parsed.sequence) : parsed.sequence;
  return parsed;
}

bool is_intact_round(Bytes round) {
  return round.size() >= kJournalRoundHeader && load_be<uint32_t>(round.data()) == journal_crc(round);
}

std::optional<JournalRelease> take_journal_release(Bytes& rest) {
  if (rest.size() < kJournalReleaseBytes) return std::nullopt;
  const JournalRelease release{load_be<uint64_t>(rest.data()), load_be<int64_t>(rest.data() + sizeof(Uuid))};
  std::array<uint8_t, kJournalReleaseBytes> encoded{};
  encode_journal_release(release, encoded.data());
  if (!std::ranges::equal(encoded, rest.first(encoded.size()))) return std::nullopt;
  rest = rest.subspan(encoded.size());
  return release;
}

std::optional<JournalEntry> take_journal_entry(Bytes& rest) {
  if (rest.size() < kEntryFixedBytes) return std::nullopt;
  JournalIn in{rest.data()};
  JournalEntry entry;
  entry.target.topic_id = in.get_id();
  entry.target.segment_base = in.get<int64_t>();
  const auto position = in.get<uint32_t>();
  const auto length = in.get<uint32_t>();
  entry.target.position = position & ~kBeginsBit;
  if (position & kBeginsBit) entry.target.begins = length & kBeginsBit ? JournalBegins::kLog : JournalBegins::kSegment;
  const size_t batch_bytes = entry.target.begins == JournalBegins::kLog ? length & ~kBeginsBit : length;
  const size_t name_bytes = in.get<uint8_t>();
  rest = rest.subspan(kEntryFixedBytes);
  if (name_bytes + batch_bytes > rest.size()) return std::nullopt;
  const std::string_view name = entry.target.directory_name = as_text(rest.first(name_bytes));
  entry.batches = rest.subspan(name_bytes, batch_bytes);
  rest = rest.subspan(name_bytes + batch_bytes);
  const bool plain_name = name.contains('-') && !name.contains('/') && !name.contains('\0');
  return plain_name && check_entry_batches(entry) ? std::optional(entry) : std::nullopt;
}

}  // namespace pelton::storage
