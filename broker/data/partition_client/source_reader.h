// SourceReader copies committed batches of a partition into memory, without making the shard wait for the disk.
//
// It belongs to the shard that leads the partition, and has at most one read in flight.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/remote_cache/remote_reader.h"
#include "proto/messages/error_code.h"
#include "storage/log/read/cold_read.h"

namespace pelton::broker {

class SourceReader {
 public:
  // Every error is retriable.
  using Callback = std::move_only_function<void(proto::ErrorCode error, std::vector<uint8_t> batches)>;

  // `remote` is null without tiered storage.
  SourceReader(BrokerShard& here, RemoteReader* remote, Uuid topic_id, int32_t index)
      : here_(here), remote_(remote), topic_id_(topic_id), index_(index) {}
  ~SourceReader();
  SourceReader(const SourceReader&) = delete;
  SourceReader& operator=(const SourceReader&) = delete;

  // Reads from `offset`, or from the log start if that is later. The first batch is whole, even beyond `max_bytes`.
  // `done` may run inside the call.
  void read(int64_t offset, uint32_t max_bytes, Callback done);

 private:
  void look_up();
  Result<storage::FileSlice, proto::ErrorCode> find_slice(Partition& partition, int64_t offset);
  void finish(proto::ErrorCode error);

  BrokerShard& here_;
  RemoteReader* remote_;
  Uuid topic_id_;
  int32_t index_;
  int64_t offset_ = 0;
  uint32_t max_bytes_ = 0;
  Callback done_;
  std::vector<uint8_t> batches_;
  std::string queue_;  // It names the queue of DirectoryWork while a file thread fills batches_.
  std::unique_ptr<storage::ColdRead> cold_;
};

}  // namespace pelton::broker
