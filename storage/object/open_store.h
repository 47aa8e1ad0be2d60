// Opens the object store of a process, for its shards or for a tool that may block.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "storage/object/object_store.h"
#include "storage/object/store_settings.h"

namespace pelton {
class Shard;
}

namespace pelton::storage {

struct StoreOperation;

// Owns the threads and connections of a store. It must outlive every ObjectStore and BlockingStore that uses it.
class StoreBackend {
 public:
  // Abandons the operations in flight, and does not wait for a store that hangs.
  virtual ~StoreBackend() = default;

  // Any thread may call this. Destroy the result before the shard, and after the last iteration of its loop.
  std::unique_ptr<ObjectStore> for_shard(Shard& shard);

  // Any thread may call this. It does not block.
  virtual void submit(std::shared_ptr<StoreOperation> operation) = 0;
};

// Does not contact the store, so it succeeds while the store is down.
Result<std::unique_ptr<StoreBackend>, std::string> open_store(const StoreSettings& settings);

// The operations of ObjectStore for threads that may block.
class BlockingStore {
 public:
  explicit BlockingStore(StoreBackend& backend) : backend_(backend) {}

  StoreResult<void> put(std::string key, std::vector<uint8_t> bytes);
  StoreResult<std::vector<uint8_t>> get(std::string key, uint64_t max_bytes);
  StoreResult<std::vector<uint8_t>> get_range(std::string key, ObjectRange range);
  StoreResult<void> remove(std::string key);
  StoreResult<ObjectPage> list(std::string prefix, std::string token);

 private:
  StoreBackend& backend_;
};

}  // namespace pelton::storage
