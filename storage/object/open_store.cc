#include "storage/object/open_store.h"

#include <fcntl.h>

#include <chrono>
#include <condition_variable>
#include <list>
#include <mutex>
#include <optional>
#include <type_traits>
#include <utility>

#include "reactor/core/shard.h"
#include "reactor/http/http_client.h"
#include "storage/object/directory_driver.h"
#include "storage/object/s3_driver.h"
#include "storage/object/store_threads.h"

namespace pelton::storage {
namespace {

using OperationPtr = std::shared_ptr<StoreOperation>;
using OperationType = StoreOperation::Type;

OperationPtr new_operation(OperationType type, std::string key, ObjectRange range = {}, std::string token = {}) {
  auto operation = std::make_shared<StoreOperation>();
  operation->type = type;
  operation->key = std::move(key);
  operation->range = range;
  operation->token = std::move(token);
  return operation;
}

OperationPtr new_put(std::string key, std::vector<uint8_t> bytes) {
  OperationPtr operation = new_operation(OperationType::kPut, std::move(key), {0, bytes.size()});
  operation->source = std::move(bytes);
  return operation;
}

OperationPtr with_file(FileFd file, OperationPtr operation) {
  operation->uses_file = true;
  operation->file.reset(::fcntl(file, F_DUPFD_CLOEXEC, 0));
  return operation;
}

template <class T>
StoreResult<T> output_as(StoreResult<StoreOutput> result) {
  if (!result) return std::unexpected(std::move(result.error()));
  if constexpr (std::is_void_v<T>) {
    return {};
  } else if constexpr (std::is_same_v<T, ObjectPage>) {
    return std::move(result->page);
  } else {
    return std::move(result->bytes);
  }
}

class ShardStore final : public ObjectStore {
 public:
  ShardStore(StoreBackend& backend, Shard& shard) : backend_(backend) { link_->shard = &shard; }
  ~ShardStore() override {
    std::scoped_lock lock(link_->mutex);
    link_->shard = nullptr;
  }

  void put(std::string key, std::vector<uint8_t> bytes, Callback<void> done) override {
    start(new_put(std::move(key), std::move(bytes)), std::move(done));
  }
  void put_file(std::string key, UploadSource source, Callback<void> done) override {
    ObjectRange range{source.position, source.length};
    OperationPtr operation = with_file(source.file, new_operation(OperationType::kPut, std::move(key), range));
    if (source.disk) operation->reads.emplace(std::move(source.disk), DiskWork::kTiering);
    operation->source_crc = source.crc;
    start(std::move(operation), std::move(done));
  }
  void get(std::string key, uint64_t max_bytes, Callback<std::vector<uint8_t>> done) override {
    start(new_operation(OperationType::kGet, std::move(key), {0, max_bytes}), std::move(done));
  }
  void get_range(std::string key, ObjectRange range, Callback<std::vector<uint8_t>> done) override {
    start(new_operation(OperationType::kGetRange, std::move(key), range), std::move(done));
  }
  void get_to_file(std::string key, ObjectRange range, FileFd target, Callback<void> done) override {
    start(with_file(target, new_operation(OperationType::kGetRange, std::move(key), range)), std::move(done));
  }
  void remove(std::string key, Callback<void> done) override {
    start(new_operation(OperationType::kRemove, std::move(key)), std::move(done));
  }
  void list(std::string prefix, std::string token, Callback<ObjectPage> done) override {
    start(new_operation(OperationType::kList, std::move(prefix), {}, std::move(token)), std::move(done));
  }

 private:
  // The shard is null once the store has been destroyed.
  struct Link {
    std::mutex mutex;
    Shard* shard = nullptr;
  };
  struct Pending {
    void deliver(Shard& /*here*/) { std::exchange(done, nullptr)(std::move(result)); }

    Message message = Message::bind<&Pending::deliver>(this);
    StoreResult<StoreOutput> result;
    Callback<StoreOutput> done;
  };

  template <class T>
  void start(OperationPtr operation, Callback<T> done) {
    auto entry = pending_.emplace(pending_.end());
    entry->done = [this, entry, callback = std::move(done)](StoreResult<StoreOutput> result) mutable {
      pending_.erase(entry);
      callback(output_as<T>(std::move(result)));
    };
    operation->done = [link = link_, pending = &*entry](StoreResult<StoreOutput> result) {
      std::scoped_lock lock(link->mutex);
      if (link->shard == nullptr) return;
      pending->result = std::move(result);
      link->shard->send_from_outside(pending->message);
    };
    backend_.submit(std::move(operation));
  }

  StoreBackend& backend_;
  const std::shared_ptr<Link> link_ = std::make_shared<Link>();
  std::list<Pending> pending_;
};

StoreResult<StoreOutput> await_operation(StoreBackend& backend, OperationPtr operation) {
  std::mutex mutex;
  std::condition_variable finished;
  std::optional<StoreResult<StoreOutput>> outcome;
  operation->done = [&](StoreResult<StoreOutput> result) {
    std::scoped_lock lock(mutex);
    outcome = std::move(result);
    finished.notify_one();
  };
  backend.submit(std::move(operation));
  std::unique_lock lock(mutex);
  finished.wait(lock, [&] { return outcome.has_value(); });
  return std::move(*outcome);
}

}  // namespace

std::unique_ptr<ObjectStore> StoreBackend::for_shard(Shard& shard) {
  return std::make_unique<ShardStore>(*this, shard);
}

Result<std::unique_ptr<StoreBackend>, std::string> open_store(const StoreSettings& settings) {
  bool is_s3 = settings.root.empty();
  if (is_s3) {
    if (auto loaded = load_libcurl(); !loaded) return std::unexpected(loaded.error());
  }
  auto backend = start_store_threads(is_s3 ? make_s3_driver(settings) : make_directory_driver(settings.root),
                                     std::chrono::milliseconds(settings.stall_timeout_ms));
  if (backend == nullptr) return std::unexpected("cannot start a thread for the object store");
  return backend;
}

StoreResult<void> BlockingStore::put(std::string key, std::vector<uint8_t> bytes) {
  return output_as<void>(await_operation(backend_, new_put(std::move(key), std::move(bytes))));
}

StoreResult<std::vector<uint8_t>> BlockingStore::get(std::string key, uint64_t max_bytes) {
  return output_as<std::vector<uint8_t>>(
      await_operation(backend_, new_operation(OperationType::kGet, std::move(key), {0, max_bytes})));
}

StoreResult<std::vector<uint8_t>> BlockingStore::get_range(std::string key, ObjectRange range) {
  return output_as<std::vector<uint8_t>>(
      await_operation(backend_, new_operation(OperationType::kGetRange, std::move(key), range)));
}

StoreResult<void> BlockingStore::remove(std::string key) {
  return output_as<void>(await_operation(backend_, new_operation(OperationType::kRemove, std::move(key))));
}

StoreResult<ObjectPage> BlockingStore::list(std::string prefix, std::string token) {
  return output_as<ObjectPage>(
      await_operation(backend_, new_operation(OperationType::kList, std::move(prefix), {}, std::move(token))));
}

}  // namespace pelton::storage
