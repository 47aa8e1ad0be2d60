#include "storage/format/journal_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <limits>
#include <unordered_map>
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
constexpr uint16_t kJournalVersion = 1;
constexpr uint16_t kKeptListVersion = 2;
constexpr size_t kKeptLogBytes = 16;
constexpr size_t kEntryFixedBytes = 33;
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

// A control block whose kept list is damaged counts as damaged itself.
bool parse_kept_list(Bytes file, JournalIn in, JournalControl& control) {
  const auto position = in.get<uint64_t>();
  const size_t count = in.get<uint32_t>();
  const size_t length = padded_round_size(count * kKeptLogBytes);
  if (position % kJournalBlock != 0 || position > file.size() || length > file.size() - position) return false;
  if (in.get<uint32_t>() != proto::crc32c(file.subspan(position, length))) return false;
  control.kept_list = {.position = position, .length = length};
  JournalIn list{file.data() + position};
  for (size_t i = 0; i < count; ++i) control.kept.push_back({list.get<uint64_t>(), list.get<uint64_t>()});
  return true;
}

Result<std::optional<JournalControl>> parse_journal_control(Bytes file, size_t position) {
  const Bytes block = file.subspan(position, kJournalBlock);
  JournalIn in{block.data()};
  if (in.get<uint32_t>() != journal_crc(block) || in.get<uint32_t>() != kControlMagic) return std::nullopt;
  const auto version = in.get<uint16_t>();
  if (version != kJournalVersion && version != kKeptListVersion) return sys_error(ENOTSUP);
  JournalControl control;
  control.id = in.get_id();
  control.generation = in.get<uint64_t>();
  control.kafka_epoch = in.get<int64_t>();
  control.live_from = in.get<uint64_t>();
  const size_t count = in.get<uint16_t>();
  if (version == kKeptListVersion) return parse_kept_list(file, in, control) ? std::optional(control) : std::nullopt;
  if (count > kMaxKeptLogsInControl) return std::nullopt;
  for (size_t i = 0; i < count; ++i) control.kept.push_back({in.get<uint64_t>(), in.get<uint64_t>()});
  return control;
}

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
  return entry.base_offset >= entry.target.segment_base;
}

// Removes one entry from the front of `rest`.
std::optional<JournalEntry> take_journal_entry(Bytes& rest) {
  if (rest.size() < kEntryFixedBytes) return std::nullopt;
  JournalIn in{rest.data()};
  JournalEntry entry;
  entry.target.topic_id = in.get_id();
  entry.target.segment_base = in.get<int64_t>();
  entry.target.position = in.get<uint32_t>();
  const size_t batch_bytes = in.get<uint32_t>();
  const size_t name_bytes = in.get<uint8_t>();
  rest = rest.subspan(kEntryFixedBytes);
  if (name_bytes + batch_bytes > rest.size()) return std::nullopt;
  const std::string_view name = entry.target.directory_name = as_text(rest.first(name_bytes));
  entry.batches = rest.subspan(name_bytes, batch_bytes);
  rest = rest.subspan(name_bytes + batch_bytes);
  const bool plain_name = name.contains('-') && !name.contains('/') && !name.contains('\0');
  return plain_name && check_entry_batches(entry) ? std::optional(entry) : std::nullopt;
}

using KeptSequences = std::unordered_map<uint64_t, uint64_t>;  // It maps the key of a log to its first live sequence.

bool is_live(const JournalControl& control, const KeptSequences& kept, const JournalEntry& entry) {
  if (entry.sequence >= control.live_from) return true;
  const auto log = kept.find(journal_key(entry.target.topic_id, entry.target.directory_name));
  return log != kept.end() && entry.sequence >= log->second;
}

void parse_journal_rounds(Bytes file, JournalContents& found) {
  const JournalControl& control = *found.control;
  uint64_t oldest = found.next_sequence = control.live_from;
  KeptSequences kept;
  for (const KeptLog& log : control.kept) {
    oldest = std::min(oldest, log.live_from);
    uint64_t& live_from = kept.try_emplace(log.key, log.live_from).first->second;
    live_from = std::min(live_from, log.live_from);
  }
  uint64_t live_rounds = 0;
  for (size_t at = kJournalRingStart; at + kJournalRoundHeader <= file.size(); at += kJournalBlock) {
    JournalIn in{file.data() + at};
    const auto crc = in.get<uint32_t>();
    if (in.get<uint32_t>() != kRoundMagic || in.get_id() != control.id) continue;
    const auto sequence = in.get<uint64_t>();
    const size_t length = in.get<uint32_t>();
    if (sequence < oldest || length < kJournalRoundHeader) continue;
    // Rounds are written only into blocks that the file already has, so something else has shortened it.
    if (padded_round_size(length) > file.size() - at) found.damaged = true;
    if (length > file.size() - at) continue;
    if (crc != journal_crc(file.subspan(at, length))) continue;
    if (sequence >= control.live_from) ++live_rounds;
    found.next_sequence = std::max(found.next_sequence, sequence + 1);
    for (Bytes rest = file.subspan(at, length).subspan(kJournalRoundHeader); !rest.empty();) {
      std::optional<JournalEntry> entry = take_journal_entry(rest);
      if (!entry) {
        found.damaged = true;
        break;
      }
      entry->sequence = sequence;
      if (is_live(control, kept, *entry)) found.entries.push_back(*entry);
    }
    found.rounds_end = at + padded_round_size(length);
    at = found.rounds_end - kJournalBlock;
  }
  // Only one round is written at a time, so a crash cannot leave a gap.
  if (live_rounds != found.next_sequence - control.live_from) found.damaged = true;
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
  out.put(has_list ? kKeptListVersion : kJournalVersion);
  out.put(control.id);
  out.put(control.generation);
  out.put(control.kafka_epoch);
  out.put(control.live_from);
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
  out.put(target.position);
  out.put(batch_bytes);
  out.put(static_cast<uint8_t>(target.directory_name.size()));
  return std::ranges::copy(as_bytes(target.directory_name), out.at).out;
}

void seal_journal_round(Uuid id, uint64_t sequence, uint8_t* round, size_t length) {
  JournalOut out{round + kJournalCrcBytes};
  out.put(kRoundMagic);
  out.put(id);
  out.put(sequence);
  out.put(static_cast<uint32_t>(length));
  store_be(round, journal_crc(Bytes(round, length)));
  std::memset(round + length, 0, padded_round_size(length) - length);
}

Result<JournalContents> parse_journal(Bytes file) {
  JournalContents found;
  for (size_t at = 0; at < kJournalRingStart && at + kJournalBlock <= file.size(); at += kJournalBlock) {
    auto control = parse_journal_control(file, at);
    if (!control) return std::unexpected(control.error());
    if (*control && (!found.control || (*control)->generation > found.control->generation)) found.control = *control;
  }
  if (found.control) {
    parse_journal_rounds(file, found);
  } else if (file.size() >= kJournalRingStart + kJournalBlock) {
    found.damaged = load_be<uint32_t>(file.data() + kJournalRingStart + kJournalCrcBytes) == kRoundMagic;
  }
  return found;
}

}  // namespace pelton::storage
