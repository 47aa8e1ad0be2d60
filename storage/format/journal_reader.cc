#include "storage/format/journal_reader.h"

#include <algorithm>
#include <cerrno>
#include <utility>

namespace pelton::storage {
namespace {

constexpr uint64_t kJournalPieceBytes = uint64_t{2} << 20;

}  // namespace

Result<JournalReader> JournalReader::open(FileSystem& files, const std::string& path) {
  Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kRead);
  if (!file) return std::unexpected(file.error());
  const Result<uint64_t> size = files.size(file->fd());
  if (!size) return std::unexpected(size.error());
  if (*size > kMaxJournalBytes) return sys_error(EFBIG);
  JournalReader reader(files, std::move(*file));
  JournalSummary& summary = reader.summary_;
  summary.size = *size;
  for (uint64_t at = 0; at < kJournalRingStart && at + kJournalBlock <= *size; at += kJournalBlock) {
    if (const Status read = reader.read_control(at); !read) return std::unexpected(read.error());
  }
  if (summary.control) {
    if (const Status found = reader.find_rounds(*summary.control); !found) return std::unexpected(found.error());
  } else if (*size >= kJournalRingStart + kJournalBlock) {
    const Result<Bytes> header = reader.read(kJournalRingStart, kJournalRoundHeader);
    if (!header) return std::unexpected(header.error());
    summary.damaged = parse_round_header(*header, {}).has_value();
  }
  return reader;
}

Result<Bytes> JournalReader::read(uint64_t position, uint64_t length) {
  if (position >= summary_.size) return Bytes();
  const uint64_t rest = summary_.size - position;
  length = std::min(length, rest);
  if (position < piece_position_ || position + length > piece_position_ + piece_.size()) {
    piece_.resize(std::min(std::max(length, kJournalPieceBytes), rest));
    piece_position_ = position;
    const Result<size_t> got = files_->pread(file_.fd(), piece_, position);
    if (got != piece_.size()) {
      piece_.clear();
      return sys_error(got ? EIO : got.error().code);
    }
  }
  return Bytes(piece_).subspan(position - piece_position_, length);
}

// A control block whose kept list is damaged counts as damaged itself.
Status JournalReader::read_control(uint64_t position) {
  const Result<Bytes> bytes = read(position, kJournalBlock);
  auto parsed = bytes ? parse_journal_control(*bytes) : std::unexpected(bytes.error());
  if (!parsed) return std::unexpected(parsed.error());
  std::optional<JournalControlBlock>& block = *parsed;
  if (!block) return {};
  if (const JournalExtent place = block->control.kept_list; place.length > 0) {
    const Result<Bytes> list = read(place.position, place.length);
    if (!list) return std::unexpected(list.error());
    if (!parse_kept_list(*list, *block)) return {};
  }
  if (!summary_.control || block->control.generation > summary_.control->generation) summary_.control = block->control;
  return {};
}

Status JournalReader::find_rounds(const JournalControl& control) {
  header_size_ = control.round_header_size();
  uint64_t oldest = control.live_from;
  for (const KeptLog& log : control.kept) {
    oldest = std::min(oldest, log.live_from);
    uint64_t& live_from = kept_.try_emplace(log.key, log.live_from).first->second;
    live_from = std::min(live_from, log.live_from);
  }
  uint64_t acknowledged_end = control.live_from;
  uint64_t rounds_end = kJournalRingStart;
  for (uint64_t at = kJournalRingStart; at + kJournalRoundHeader <= summary_.size; at += kJournalBlock) {
    Result<Bytes> bytes = read(at, kJournalRoundHeader);
    if (!bytes) return std::unexpected(bytes.error());
    const std::optional<JournalRoundHeader> header = parse_round_header(*bytes, control);
    if (!header || header->id != control.id) continue;
    if (header->sequence < oldest || header->sequence >= control.void_from) continue;
    // Rounds are written only into blocks that the file already has, so something else has shortened it.
    if (padded_round_size(header->length) > summary_.size - at) summary_.damaged = true;
    if (header->length > kMaxJournalRoundBytes) continue;
    bytes = read(at, header->length);
    if (!bytes) return std::unexpected(bytes.error());
    if (bytes->size() < header->length || !is_intact_round(*bytes)) continue;
    acknowledged_end = std::max(acknowledged_end, header->acknowledged_end);
    rounds_.push_back({header->sequence, static_cast<uint32_t>(at), header->length});
    note_releases(header->sequence, *bytes);
    if (at > rounds_end) summary_.unused.push_back({.position = rounds_end, .length = at - rounds_end});
    rounds_end = at + padded_round_size(header->length);
    at = rounds_end - kJournalBlock;
  }
  summary_.unused.push_back({.position = rounds_end, .length = summary_.size - std::min(summary_.size, rounds_end)});
  std::ranges::stable_sort(rounds_, {}, &Round::sequence);
  drop_unacknowledged(control, acknowledged_end);
  return {};
}

// A crash can leave gaps only among the rounds that were in flight, and no round after a gap was acknowledged.
void JournalReader::drop_unacknowledged(const JournalControl& control, uint64_t acknowledged_end) {
  const auto from = [this](uint64_t sequence) {
    return std::ranges::lower_bound(rounds_, sequence, {}, &Round::sequence);
  };
  auto next = from(acknowledged_end);
  if (std::cmp_not_equal(next - from(control.live_from), acknowledged_end - control.live_from)) summary_.damaged = true;
  uint64_t& end = summary_.next_sequence = acknowledged_end;
  for (; next != rounds_.end() && next->sequence == end; ++next) ++end;
  rounds_.erase(next, rounds_.end());
  for (auto& [key, releases] : releases_) {
    std::erase_if(releases, [&](const Release& release) { return release.place.first >= end; });
  }
}

void JournalReader::note_releases(uint64_t sequence, Bytes round) {
  for (Bytes rest = round.subspan(header_size_); !rest.empty();) {
    if (const std::optional<JournalRelease> release = take_journal_release(rest)) {
      releases_[release->key].push_back({{sequence, round.size() - rest.size()}, release->offset});
    } else if (!take_journal_entry(rest)) {
      summary_.damaged = true;
      return;
    }
  }
}

bool JournalReader::is_live(const JournalEntry& entry, Place place) const {
  const uint64_t key = journal_key(entry.target.topic_id, entry.target.directory_name);
  if (summary_.control && entry.sequence < summary_.control->live_from) {
    const auto kept = kept_.find(key);
    if (kept == kept_.end() || entry.sequence < kept->second) return false;
  }
  const auto releases = releases_.find(key);
  return releases == releases_.end() || std::ranges::none_of(releases->second, [&](const Release& release) {
           return release.place > place && release.offset >= entry.next_offset;
         });
}

Status JournalReader::for_each_entry(const std::function<void(const JournalEntry&)>& visit) {
  return for_each_stored_entry(
      [&](const JournalEntry& entry, Bytes /*stored*/, uint32_t /*position*/) { visit(entry); });
}

Status JournalReader::for_each_stored_entry(const std::function<void(const JournalEntry&, Bytes, uint32_t)>& visit) {
  for (const Round& round : rounds_) {
    const Result<Bytes> bytes = read(round.position, round.length);
    if (!bytes) return std::unexpected(bytes.error());
    if (!is_intact_round(*bytes)) return sys_error(EIO);
    for (Bytes rest = bytes->subspan(header_size_); !rest.empty();) {
      if (take_journal_release(rest)) continue;
      const size_t begin = bytes->size() - rest.size();
      std::optional<JournalEntry> entry = take_journal_entry(rest);
      if (!entry) break;
      entry->sequence = round.sequence;
      const size_t end = bytes->size() - rest.size();
      if (!is_live(*entry, {round.sequence, end})) continue;
      visit(*entry, bytes->subspan(begin, end - begin), round.position + static_cast<uint32_t>(begin));
    }
  }
  piece_ = std::vector<uint8_t>();
  return {};
}

}  // namespace pelton::storage
