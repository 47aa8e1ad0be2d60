// ObjectStore is one shard's asynchronous access to a bucket or a mounted directory.
//
// A callback runs once, on that shard, and never inside the call. An operation makes a bounded number of attempts, and
// callers bound the operations in flight. A callback should own whatever keeps its file open: the store destroys it
// only when no thread uses the file. Destroying the store drops the pending callbacks without calling them.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "reactor/base/result.h"
#include "reactor/core/io.h"

namespace pelton::storage {

struct StoreError {
  enum class Kind : uint8_t {
    kNotFound,     // The store works and has no such object.
    kUnavailable,  // The store is slow, throttling or down. A write may have taken effect, or may do so later.
    kRefused,      // The credentials, the permissions or the bucket are wrong.
    kDamaged,      // The object has another size or content than expected.
    kLocalFile,    // The file on this machine could not be read or written.
  };

  Kind kind = Kind::kUnavailable;
  std::string message;  // It is printable, bounded, and free of credentials.
};

template <class T>
using StoreResult = Result<T, StoreError>;

struct ObjectRange {
  uint64_t position = 0;
  uint64_t length = 0;
};

class DiskScheduler;

struct UploadSource {
  FileFd file = -1;
  uint64_t position = 0;
  uint64_t length = 0;
  std::shared_ptr<DiskScheduler> disk = nullptr;  // If it is set, it paces the reads.
  // If the bytes have another CRC-32C, the upload fails with kDamaged and the store keeps what it had.
  std::optional<uint32_t> crc = std::nullopt;
};

struct ObjectInfo {
  std::string key;
  uint64_t size = 0;
  int64_t modified_ms = 0;
};

struct ObjectPage {
  std::vector<ObjectInfo> objects;  // The keys ascend. A page that is not the last may be empty too.
  std::string next_token;           // It is empty on the last page.
};

class ObjectStore {
 public:
  template <class T>
  using Callback = std::move_only_function<void(StoreResult<T>)>;

  virtual ~ObjectStore() = default;

  // An object appears whole or not at all, and is durable when these succeed.
  virtual void put(std::string key, std::vector<uint8_t> bytes, Callback<void> done) = 0;
  virtual void put_file(std::string key, UploadSource source, Callback<void> done) = 0;
  // An object of more than `max_bytes` is kDamaged.
  virtual void get(std::string key, uint64_t max_bytes, Callback<std::vector<uint8_t>> done) = 0;
  // These two deliver exactly the range, which may be empty. An object that is too short is kDamaged.
  virtual void get_range(std::string key, ObjectRange range, Callback<std::vector<uint8_t>> done) = 0;
  // Writes the range to the start of `target`.
  virtual void get_to_file(std::string key, ObjectRange range, FileFd target, Callback<void> done) = 0;
  // Succeeds if the object does not exist.
  virtual void remove(std::string key, Callback<void> done) = 0;
  // The token is empty for the first page.
  virtual void list(std::string prefix, std::string token, Callback<ObjectPage> done) = 0;
};

}  // namespace pelton::storage
