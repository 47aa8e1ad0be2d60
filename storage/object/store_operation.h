// One operation on an object store, and the interface of the drivers that run it with blocking calls.
#pragma once

#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/file/disk_job.h"
#include "storage/object/object_store.h"

namespace pelton::storage {

using StoreClock = std::chrono::steady_clock;

inline constexpr size_t kStoreBufferBytes = 256 << 10;

class StoreFd {
 public:
  StoreFd() = default;
  explicit StoreFd(int fd) : fd_(fd) {}
  StoreFd(const StoreFd&) = delete;
  StoreFd& operator=(const StoreFd&) = delete;
  ~StoreFd() { reset(-1); }

  void reset(int fd) {
    if (fd_ >= 0) ::close(fd_);
    fd_ = fd;
  }
  [[nodiscard]] int get() const { return fd_; }

 private:
  int fd_ = -1;
};

struct StoreOutput {
  std::vector<uint8_t> bytes;
  ObjectPage page;
};

// It refers to nothing of its caller, so a thread that hangs can keep it after the caller has received a timeout.
struct StoreOperation {
  enum class Type : uint8_t { kPut, kGet, kGetRange, kRemove, kList };

  // Reads the bytes at `position` of the object that is being uploaded. A read may repeat bytes, but not skip any. The
  // first one that reaches the end after a read at position 0 checks `source_crc`.
  StoreResult<void> read_source(uint64_t position, MutableBytes into);
  // Stores the bytes at `position` of the download.
  StoreResult<void> write_target(uint64_t position, Bytes data);
  // Records that the thread does not hang. It fails if the operation has been abandoned.
  StoreResult<void> heartbeat();
  // Calls `done`, unless an earlier call has done so. Any thread may call it.
  void finish(StoreResult<StoreOutput> result);

  Type type = Type::kGet;
  std::string key;  // For kList, it is the prefix.
  std::string token;
  ObjectRange range;  // For kPut, it is the range of the source. For kGet, its length is the size limit.
  std::vector<uint8_t> source;
  bool uses_file = false;  // The source or the target is `file`, which is a duplicate of the caller's descriptor.
  StoreFd file;
  std::optional<uint32_t> source_crc;
  std::optional<DiskJob> reads;                                     // If it is set, it paces the reads of `file`.
  StoreClock::time_point deadline = StoreClock::time_point::max();  // The operation counts as abandoned afterwards.
  std::move_only_function<void(StoreResult<StoreOutput>)> done;

  // Only the thread that runs the operation uses these three.
  StoreOutput output;
  uint64_t summed_bytes = 0;
  uint32_t summed_crc = 0;
  std::stop_source finished;
  std::atomic<StoreClock::time_point> last_heartbeat{StoreClock::now()};
};

class StoreDriver {
 public:
  virtual ~StoreDriver() = default;
  // Several threads call this at once.
  virtual StoreResult<void> run(StoreOperation& operation) = 0;
};

std::unexpected<StoreError> store_failure(StoreError::Kind kind, std::string message);

// Returns whether a part of the key, between slashes, is `part`.
bool has_key_part(std::string_view key, std::string_view part);

// These repeat pread and pwrite until all bytes are transferred. The end of the file is ENODATA.
Status pread_all(int fd, MutableBytes into, uint64_t position);
Status pwrite_all(int fd, Bytes data, uint64_t position);

}  // namespace pelton::storage
