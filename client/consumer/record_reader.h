// RecordReader: turns the batches that one Fetch response holds for one partition into ConsumerRecords. It checks
// CRCs, decompresses, and omits control records, aborted transactions and records before the fetch offset.
//
// The bytes are untrusted. One thread at a time uses a reader.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "client/consumer/consumer_config.h"
#include "pelton/consumer.h"
#include "proto/compression/compression.h"
#include "proto/records/batch.h"
#include "reactor/base/bytes.h"

namespace pelton::client::detail {

// The offset of the next record, and the leader epoch of the batch before it if that is known.
struct Position {
  int64_t offset = -1;
  int32_t epoch = -1;
  friend bool operator==(const Position&, const Position&) = default;
};

struct AbortedTransaction {
  int64_t producer_id = 0;
  int64_t first_offset = 0;
};

// What the batch headers of a fetched range contain.
struct RangeSummary {
  Bytes batches;  // The whole batches before the first bad header or the partial batch at the end.
  Position end;   // The next fetch starts here.
  size_t records = 0;
  Error error;  // It describes the header that follows `batches`.
};
RangeSummary summarize_range(Bytes range, Position start);
// Adds the place to an error in the batches of a partition.
Error reading_error(const TopicPartition& partition, Position position, const Error& cause);

// The records of one poll(), and everything that their views point into.
struct PolledRecords {
  std::vector<ConsumerRecord> records;
  std::vector<std::shared_ptr<const void>> memory;
  size_t opened_bytes = 0;  // The uncompressed size of the batches that this poll has opened.
};

// Decompresses batches, and keeps the codecs' working memory between them.
class Decompressor {
 public:
  struct Output {
    std::shared_ptr<const void> memory;
    Bytes bytes;
  };
  Expected<Output> run(proto::Codec codec, Bytes compressed, size_t limit);

 private:
  proto::CodecContexts contexts_;
  size_t ratio_ = 4;  // It follows the previous batch, and predicts the size of the next one.
};

class RecordReader {
 public:
  // A poll opens no further batch after this many bytes, which bounds its time and the memory that its result holds.
  static constexpr size_t kMaxOpenedBytes = 16 * 1024 * 1024;

  // `batches` comes from summarize_range().
  RecordReader(Bytes batches, Position start, std::vector<AbortedTransaction> aborted);

  // Appends records until `out` is full or the range ends. After an error, position() is that of the first record that
  // was not appended, and the reader must not be used again. The caller keeps the range and the topic's name alive.
  Error read(const ConsumerConfig& config, const TopicPartition& partition, Decompressor& decompressor,
             PolledRecords& out);
  // These two need a reader that has not read yet. The first returns a copy that omits the records before `offset`.
  [[nodiscard]] RecordReader starting_at(int64_t offset) const { return {batches_, {offset}, aborted_}; }
  // Returns the base offset of the first batch, or the position if there is no batch.
  [[nodiscard]] int64_t batch_offset() const {
    return batches_.empty() ? position_.offset : proto::BatchView(batches_).base_offset();
  }
  [[nodiscard]] bool finished() const { return batch_.empty() && batches_.empty(); }
  [[nodiscard]] Position position() const { return position_; }

 private:
  Error open_batch(const ConsumerConfig& config, Decompressor& decompressor, PolledRecords& out);
  bool is_aborted(const proto::BatchView& batch);
  Error read_marker(const proto::BatchView& batch);
  Error read_records(const TopicPartition& partition, size_t max_records, std::vector<ConsumerRecord>& out);
  void close_batch();

  Bytes batches_;
  Position position_;
  std::vector<AbortedTransaction> aborted_;  // Sorted so that the earliest transaction is the last element.
  std::set<int64_t> aborting_producers_;

  // These describe the open batch.
  Bytes batch_;
  Bytes records_;
  size_t records_left_ = 0;
  int64_t previous_delta_ = -1;
  std::shared_ptr<const void> decompressed_;
};

}  // namespace pelton::client::detail
