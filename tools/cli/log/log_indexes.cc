#include "tools/cli/log/log_indexes.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "storage/compaction/cleaned_transactions.h"
#include "storage/file/log_config.h"
#include "tools/cli/log/log_backup.h"

namespace pelton::cli::logs {
namespace {

// Reads the entries of an index file in order.
class IndexCursor {
 public:
  static Outcome<IndexCursor> open(const std::string& path, size_t entry_size) {
    const bool missing = !files().exists(path);
    Outcome<SegmentBytes> bytes = SegmentBytes::open(missing ? std::string() : path);
    if (!bytes) return std::unexpected(bytes.error());
    return IndexCursor(std::move(*bytes), entry_size, missing);
  }

  // Returns null at the end.
  const uint8_t* entry() { return bytes_.read(position_, entry_size_).data(); }
  void advance() { position_ += entry_size_; }
  [[nodiscard]] bool exhausted() const { return position_ == bytes_.size(); }
  [[nodiscard]] bool missing() const { return missing_; }
  [[nodiscard]] const Outcome<>& status() const { return bytes_.status(); }

 private:
  IndexCursor(SegmentBytes bytes, size_t entry_size, bool missing)
      : bytes_(std::move(bytes)), entry_size_(entry_size), missing_(missing) {}

  SegmentBytes bytes_;
  size_t entry_size_;
  bool missing_;
  uint64_t position_ = 0;
};

template <class T>
void append_number(std::string& out, T value) {
  out.resize(out.size() + sizeof(T));
  store_be<T>(reinterpret_cast<uint8_t*>(out.data() + out.size() - sizeof(T)), value);
}

}  // namespace

std::optional<storage::AbortedTransaction> IndexChecker::follow_transaction(
    const proto::BatchView& batch, const storage::AbortedTransaction* indexed) {
  if (!batch.transactional() || !batch.has_producer_id() || batch.count() == 0) return std::nullopt;
  Producer& producer = producers_[batch.producer_id()];
  if (!batch.control()) {
    if (producer.first_offset < 0) producer.first_offset = *open_.insert(batch.base_offset()).first;
    return std::nullopt;
  }
  const std::optional<proto::ControlType> type = storage::marker_type(batch);
  if (!type) return std::nullopt;
  const Producer before = std::exchange(producer, {.last_marker = batch.base_offset()});
  open_.erase(before.first_offset);
  if (type != proto::ControlType::kAbort) return std::nullopt;
  const bool has_batches = before.first_offset >= 0;
  const storage::AbortedTransaction needed{batch.producer_id(), has_batches ? before.first_offset : batch.base_offset(),
                                           batch.base_offset(), open_.empty() ? batch.next_offset() : *open_.begin()};
  // Retention and compaction remove the first batches of transactions, so an entry may have lower offsets.
  const bool usable = indexed != nullptr && indexed->producer_id == needed.producer_id &&
                      indexed->first_offset > before.last_marker && indexed->first_offset <= needed.first_offset &&
                      indexed->last_stable_offset <= needed.last_stable_offset;
  if (usable) return *indexed;
  return has_batches ? std::optional(needed) : std::nullopt;
}

Outcome<IndexFaults> IndexChecker::check(const SegmentPlan& segment, SegmentBytes& bytes) {
  const int64_t base = segment.base_offset;
  auto offsets = IndexCursor::open(plan_->file(base, storage::kOffsetIndexSuffix), storage::OffsetIndex::kEntrySize);
  auto times = IndexCursor::open(plan_->file(base, storage::kTimeIndexSuffix), storage::TimeIndex::kEntrySize);
  if (!offsets || !times) return std::unexpected(offsets ? times.error() : offsets.error());
  const std::string aborts_path = plan_->file(base, storage::kTransactionIndexSuffix);
  const auto stored = storage::read_transaction_index(files(), aborts_path);
  if (!stored && stored.error().code != EBADMSG && stored.error().code != EFBIG) {
    return file_error(aborts_path, stored.error());
  }
  std::map<int64_t, const storage::AbortedTransaction*> indexed;
  for (size_t i = 0; stored && i < stored->size(); ++i) indexed[(*stored)[i].last_offset] = &(*stored)[i];

  std::vector<storage::AbortedTransaction> aborts;
  int64_t largest_timestamp = proto::kNoTimestamp;
  int64_t indexed_timestamp = proto::kNoTimestamp;
  bool offset_pending = false;
  // An entry that matches no batch stops its cursor before the end of the file.
  const Outcome<> walked = for_each_header(bytes, [&](const proto::BatchView& batch, uint64_t position) {
    if (const uint8_t* entry = offsets->entry()) {
      // Apache Kafka 3 may point to the first of several batches that it has appended together.
      offset_pending = offset_pending || load_be<uint32_t>(entry + sizeof(int32_t)) == position;
      if (offset_pending && load_be<int32_t>(entry) == batch.last_offset() - base) {
        offsets->advance();
        offset_pending = false;
      }
    }
    largest_timestamp = std::max(largest_timestamp, batch.max_timestamp());
    if (const uint8_t* entry = times->entry()) {
      const auto timestamp = load_be<int64_t>(entry);
      const auto offset = load_be<int32_t>(entry + sizeof(int64_t));
      if (offset >= batch.base_offset() - base && offset <= batch.last_offset() - base &&
          timestamp == batch.max_timestamp() && timestamp > indexed_timestamp) {
        indexed_timestamp = timestamp;
        times->advance();
      }
    }
    epochs_.add(batch.partition_leader_epoch(), batch.base_offset(), batch.last_offset());
    const auto known = batch.control() ? indexed.find(batch.base_offset()) : indexed.end();
    if (auto entry = follow_transaction(batch, known == indexed.end() ? nullptr : known->second)) {
      aborts.push_back(*entry);
    }
  });
  for (const Outcome<>& status : {walked, offsets->status(), times->status()}) {
    if (!status) return std::unexpected(status.error());
  }

  const bool needed = bytes.size() > 0;
  IndexFaults faults{
      .offsets = !offsets->exhausted() || (needed && offsets->missing()),
      .times = !times->exhausted() || (needed && times->missing()) || indexed_timestamp != largest_timestamp};
  std::string encoded;
  for (const storage::AbortedTransaction& entry : aborts) {
    append_number(encoded, storage::TransactionIndex::kVersion);
    for (const int64_t field : {entry.producer_id, entry.first_offset, entry.last_offset, entry.last_stable_offset}) {
      append_number(encoded, field);
    }
  }
  const Result<std::string> present = read_file(files(), aborts_path, encoded.size());
  if (present ? *present != encoded : !encoded.empty() || present.error().code != ENOENT)
    faults.transactions = std::move(encoded);
  return faults;
}

Outcome<> write_indexes(const PartitionPlan& plan, int64_t base_offset) {
  Outcome<SegmentBytes> bytes = SegmentBytes::open(plan.file(base_offset, storage::kLogSuffix));
  if (!bytes) return std::unexpected(bytes.error());
  const auto interval = static_cast<uint64_t>(storage::LogConfig().index_interval_bytes);
  std::string offsets;
  std::string times;
  storage::TimeIndexEntry largest;
  int64_t indexed_timestamp = largest.timestamp;
  uint64_t indexed_position = 0;
  const auto add_time = [&] {
    if (std::exchange(indexed_timestamp, largest.timestamp) == largest.timestamp) return;
    append_number(times, largest.timestamp);
    append_number(times, static_cast<int32_t>(largest.offset - base_offset));
  };
  Outcome<> done = for_each_header(*bytes, [&](const proto::BatchView& batch, uint64_t position) {
    if (batch.max_timestamp() > largest.timestamp) largest = {batch.max_timestamp(), batch.last_offset()};
    if (position - indexed_position <= interval) return;
    indexed_position = position;
    append_number(offsets, static_cast<int32_t>(batch.last_offset() - base_offset));
    append_number(offsets, static_cast<int32_t>(position));
    add_time();
  });
  add_time();
  // Apache Kafka rebuilds both files only if the offset index is missing, so that one comes last.
  if (done) done = replace_file(plan.file(base_offset, storage::kTimeIndexSuffix), times);
  if (done) done = replace_file(plan.file(base_offset, storage::kOffsetIndexSuffix), offsets);
  return done;
}

}  // namespace pelton::cli::logs
