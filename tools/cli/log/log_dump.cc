#include "tools/cli/log/log_dump.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <iterator>
#include <optional>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/records/batch_builder.h"
#include "reactor/base/printable.h"
#include "storage/format/journal_reader.h"
#include "storage/format/log_dir_names.h"
#include "storage/format/own_files.h"
#include "storage/segment/segment.h"
#include "tools/cli/base/format.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/log/log_plan.h"
#include "tools/cli/log/log_tails.h"

namespace pelton::cli::logs {
namespace {

constexpr size_t kOutputBufferBytes = size_t{64} << 10;
constexpr size_t kMaxDecompressedMib = 128;
constexpr auto kControlNames = std::to_array<std::string_view>(
    {"abort", "commit", "leader-change", "snapshot-header", "snapshot-footer", "kraft-version", "kraft-voters"});

struct ControlRecord {
  std::string_view name;
  std::optional<int32_t> coordinator_epoch;
};

// Returns nothing unless this is a control record of a known type.
std::optional<ControlRecord> read_control(const proto::BatchView& batch, const proto::RecordView& record) {
  if (!batch.control()) return std::nullopt;
  const int16_t type = proto::control_type(record.key.value_or(Bytes())).value_or(-1);
  if (type < 0 || std::cmp_greater_equal(type, kControlNames.size())) return std::nullopt;
  ControlRecord control{kControlNames[static_cast<size_t>(type)], std::nullopt};
  const Bytes value = record.value.value_or(Bytes());
  if (type <= static_cast<int16_t>(proto::ControlType::kCommit) && value.size() >= sizeof(int16_t) + sizeof(int32_t)) {
    control.coordinator_epoch = load_be<int32_t>(value.data() + sizeof(int16_t));
  }
  return control;
}

JsonObject range_json(std::string_view type, uint64_t position, uint64_t size) {
  return typed_json(type).raw("position", std::to_string(position)).raw("bytes", std::to_string(size));
}

JsonObject batch_json(const proto::BatchView& batch, uint64_t position) {
  return range_json("batch", position, batch.size())
      .integer("base_offset", batch.base_offset())
      .integer("last_offset", batch.last_offset())
      .integer("records", batch.count())
      .bytes("codec", to_string(batch.codec()))
      .integer("leader_epoch", batch.partition_leader_epoch())
      .integer("max_timestamp", batch.max_timestamp())
      .boolean("log_append_time", batch.log_append_time())
      .integer("producer_id", batch.producer_id())
      .integer("producer_epoch", batch.producer_epoch())
      .integer("sequence", batch.base_sequence())
      .raw("delete_horizon", batch.has_delete_horizon() ? std::to_string(batch.base_timestamp()) : "null")
      .boolean("transactional", batch.transactional())
      .boolean("control", batch.control());
}

JsonObject record_json(const proto::BatchView& batch, const proto::RecordView& record) {
  JsonObject json =
      typed_json("record").integer("offset", batch.offset_of(record)).integer("timestamp", batch.timestamp_of(record));
  if (const auto control = read_control(batch, record)) {
    if (control->coordinator_epoch) json.integer("coordinator_epoch", *control->coordinator_epoch);
    return json.bytes("control_type", control->name);
  }
  const auto text = [](const std::optional<Bytes>& bytes) {
    return bytes ? client::NullableBytes(as_text(*bytes)) : std::nullopt;
  };
  std::vector<std::string> objects;
  proto::RecordHeaderIterator headers = record.headers();
  for (proto::RecordHeader header; headers.next(header);) {
    objects.push_back(JsonObject().bytes("key", text(header.key)).bytes("value", text(header.value)).text());
  }
  return json.raw("headers", json_array(objects)).bytes("key", text(record.key)).bytes("value", text(record.value));
}

class Dumper {
 public:
  explicit Dumper(const DumpOptions& options) : options_(options) {}

  Outcome<int64_t> run(const std::string& path) {
    const Outcome<> done = dump_path(path, true);
    flush();
    if (!done || !written_) return std::unexpected(done ? written_.error() : done.error());
    return damaged_;
  }

 private:
  [[nodiscard]] bool stopped() const { return !written_ || output_closed(); }

  void flush() {
    if (const client::Error error = stopped() ? client::Error() : print(out_))
      written_ = std::unexpected(error.message());
    out_.clear();
  }

  template <class... Args>
  void write(fmt::format_string<Args...> format, Args&&... args) {
    fmt::format_to(std::back_inserter(out_), format, std::forward<Args>(args)...);
    if (out_.size() >= kOutputBufferBytes) flush();
  }

  void write_json(const JsonObject& json) { write("{}", json.line()); }

  void write_bytes(const std::optional<Bytes>& bytes) {
    if (!bytes) return write("null");
    out_ += '"';
    for (std::string_view rest = as_text(*bytes); !rest.empty();) {
      const size_t length = printable_length(rest);
      if (length == 0) {
        write("\\x{:02x}", static_cast<uint8_t>(rest[0]));
      } else {
        write("{}{}", rest[0] == '"' || rest[0] == '\\' ? "\\" : "", rest.substr(0, length));
      }
      rest.remove_prefix(std::max<size_t>(length, 1));
    }
    out_ += '"';
  }

  Outcome<> dump_path(const std::string& path, bool top) {
    const Result<std::vector<DirectoryEntry>> entries = files().list(path);
    if (!entries) return entries.error().code == ENOTDIR ? dump_file(path) : file_error(path, entries.error());
    std::vector<std::pair<int64_t, std::string>> segments;
    bool any = false;
    for (const DirectoryEntry& entry : *entries) {
      if (const auto base = offset_in_name(entry.name, storage::kLogSuffix)) segments.emplace_back(*base, entry.name);
      if (!top || !entry.is_directory || !storage::parse_partition_directory(entry.name)) continue;
      any = true;
      if (Outcome<> done = dump_path(path + "/" + entry.name, false); !done) return done;
    }
    for (size_t i = 0; i < segments.size() && segments[i].first <= options_.to_offset && !stopped(); ++i) {
      if (i + 1 < segments.size() && segments[i + 1].first <= options_.from_offset) continue;
      if (Outcome<> done = dump_file(path + "/" + segments[i].second); !done) return done;
    }
    if (top && !any && segments.empty()) return std::unexpected(path + " holds neither segments nor partitions");
    return {};
  }

  Outcome<> dump_file(const std::string& path) {
    for (const char* suffix : {"index", storage::kSnapshotSuffix}) {
      if (path.ends_with(suffix)) return std::unexpected(path + " holds no batches; 'log verify' checks such files");
    }
    if (std::filesystem::path(path).filename().string().starts_with(storage::kJournalPrefix)) return dump_journal(path);
    const auto journaled = tails_.entries_of(path);
    if (!journaled) return std::unexpected(journaled.error());
    Outcome<SegmentBytes> bytes = SegmentBytes::open(path);
    if (!bytes) return std::unexpected(bytes.error());
    set_activity("dumping " + path);
    if (options_.json) {
      write_json(typed_json("segment").bytes("file", path).raw("bytes", std::to_string(bytes->size())));
    } else {
      write("segment {} bytes={}\n", printable(path), bytes->size());
    }
    for (uint64_t position = 0; position < bytes->size() && bytes->status() && !stopped();) {
      const std::optional<size_t> size = intact_size(*bytes, position);
      if (const Bytes batch = size ? bytes->read(position, *size) : Bytes(); !batch.empty()) {
        dump_batch(proto::BatchView(batch), position);
        position += batch.size();
        continue;
      }
      const uint64_t end = skip_damage(*bytes, position, 0, INT64_MAX);
      const std::string reason = describe_damage(*bytes, position);
      if (bytes->status()) note_damage(position, end - position, reason);
      position = end;
    }
    dump_lacking(path, *bytes, *journaled);
    return bytes->status();
  }

  // Prints the journal's batches that the segment does not have in their places.
  void dump_lacking(const std::string& path, SegmentBytes& segment,
                    std::span<const storage::JournaledBatches* const> entries) {
    bool announced = false;
    uint64_t end = segment.size();
    for (const storage::JournaledBatches* entry : entries) {
      if (entry->position > end) {
        note_damage(end, entry->position - end, "neither the segment nor the commit journal has these bytes");
      }
      end = std::max(end, entry->position + entry->bytes.size());
      proto::BatchIterator batches(entry->bytes);
      while (const auto batch = batches.next()) {
        const uint64_t position = entry->position + batches.position() - batch->size();
        if (!is_selected(*batch) || std::ranges::equal(segment.read(position, batch->size()), batch->bytes())) continue;
        if (!segment.status()) return;
        if (!std::exchange(announced, true)) announce_journaled(path);
        dump_batch(*batch, position);
      }
    }
  }

  Outcome<> dump_journal(const std::string& path) {
    Result<storage::JournalReader> reader = storage::JournalReader::open(files(), path);
    if (!reader) return file_error(path, reader.error());
    const Status read = reader->for_each_entry([this](const storage::JournalEntry& entry) {
      announce_journaled(fmt::format("{}/{}", entry.target.directory_name,
                                     storage::segment_file_name(entry.target.segment_base, storage::kLogSuffix)));
      proto::BatchIterator batches(entry.batches);
      while (const auto batch = batches.next()) {
        dump_batch(*batch, entry.target.position + batches.position() - batch->size());
      }
    });
    if (!read) return file_error(path, read.error());
    if (reader->summary().damaged)
      note_damage(0, reader->summary().size, "some of the journal's entries are unreadable");
    return {};
  }

  void announce_journaled(const std::string& segment) {
    if (options_.json) return write_json(typed_json("journal").bytes("file", segment));
    write("journal: the commit journal has these batches for {}\n", printable(segment));
  }

  [[nodiscard]] bool is_selected(const proto::BatchView& batch) const {
    return batch.last_offset() >= options_.from_offset && batch.base_offset() <= options_.to_offset;
  }

  void note_damage(uint64_t position, uint64_t size, std::string_view reason) {
    ++damaged_;
    if (options_.json) return write_json(range_json("damage", position, size).bytes("problem", reason));
    write("damage position={} bytes={}: {}\n", position, size, reason);
  }

  void dump_batch(const proto::BatchView& batch, uint64_t position) {
    if (const auto valid = proto::validate(batch.bytes(), {proto::BatchOrigin::kLog, false}); !valid) {
      return note_damage(position, batch.size(), to_string(valid.error()));
    }
    if (!is_selected(batch)) return;
    dump_header(batch, position);
    if (batch.count() > 0 && (options_.records || batch.control())) dump_records(batch, position);
  }

  void dump_header(const proto::BatchView& batch, uint64_t position) {
    if (options_.json) return write_json(batch_json(batch, position));
    write("batch offsets={}..{} records={} position={} bytes={} codec={} leader-epoch={} {}={}", batch.base_offset(),
          batch.last_offset(), batch.count(), position, batch.size(), to_string(batch.codec()),
          batch.partition_leader_epoch(), batch.log_append_time() ? "append-time" : "create-time",
          batch.max_timestamp());
    if (batch.has_producer_id()) {
      write(" producer={} producer-epoch={} sequence={}", batch.producer_id(), batch.producer_epoch(),
            batch.base_sequence());
    }
    if (batch.has_delete_horizon()) write(" delete-horizon={}", batch.base_timestamp());
    write("{}{}\n", batch.transactional() ? " transactional" : "", batch.control() ? " control" : "");
  }

  void dump_records(const proto::BatchView& batch, uint64_t position) {
    Bytes stored = batch.records_bytes();
    if (batch.codec() != proto::Codec::kNone) {
      plain_.clear();
      const auto done = proto::decompress(batch.codec(), stored, kMaxDecompressedMib << 20, plain_);
      if (!done && done.error() == proto::CompressionError::kTooLarge) {
        if (options_.json) return write_json(range_json("too_large_to_show", position, batch.size()));
        return write("  the records are not shown, because they take more than {} MiB\n", kMaxDecompressedMib);
      }
      if (!done) return note_damage(position, batch.size(), to_string(done.error()));
      stored = plain_;
    }
    proto::RecordIterator records(stored, batch.count());
    for (proto::RecordView record; records.next(record);) {
      const int64_t offset = batch.offset_of(record);
      if (offset < options_.from_offset || offset > options_.to_offset) continue;
      dump_record(batch, record);
    }
    if (const auto status = records.status(); !status) note_damage(position, batch.size(), to_string(status.error()));
  }

  void dump_record(const proto::BatchView& batch, const proto::RecordView& record) {
    if (options_.json) return write_json(record_json(batch, record));
    write("  record offset={} timestamp={}", batch.offset_of(record), batch.timestamp_of(record));
    if (const auto control = read_control(batch, record)) {
      write(" type={}", control->name);
      if (control->coordinator_epoch) write(" coordinator-epoch={}", *control->coordinator_epoch);
    } else {
      dump_contents(record);
    }
    write("\n");
  }

  void dump_contents(const proto::RecordView& record) {
    write(" key=");
    write_bytes(record.key);
    write(" value=");
    write_bytes(record.value);
    proto::RecordHeaderIterator headers = record.headers();
    for (proto::RecordHeader header; headers.next(header);) {
      write(" header=");
      write_bytes(header.key);
      write(":");
      write_bytes(header.value);
    }
  }

  DumpOptions options_;
  JournaledTails tails_;
  std::string out_;
  Outcome<> written_;
  std::vector<uint8_t> plain_;
  int64_t damaged_ = 0;
};

}  // namespace

Outcome<int64_t> dump(const std::string& path, const DumpOptions& options) { return Dumper(options).run(path); }

}  // namespace pelton::cli::logs
