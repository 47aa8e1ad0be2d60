// Uploads objects with one PUT, or in parts if that is configured or the server has refused a size. It is thread-safe.
//
// It aborts only the multipart uploads that it has created, and never lists any, because the bucket may be shared.
//
// When the server refuses the size of a PUT, the uploader halves it, to between 5 and 64 MiB, and uses parts of that
// size until a restart. Up to 1,000 failed aborts are repeated after later uploads.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <mutex>
#include <string>

#include "storage/object/s3_client.h"

namespace pelton::storage {

class S3Uploader {
 public:
  S3Uploader(const StoreSettings& settings, S3Client& client)
      : settings_(settings), client_(client), part_bytes_(settings.part_bytes) {}

  StoreResult<void> run(StoreOperation& operation);

 private:
  struct Multipart {
    std::string key;
    std::string query;  // It has the upload id.
  };

  [[nodiscard]] S3Call creating_call(const char* method, const std::string& key, std::string query) const;
  // Returns the ETag. If the server refuses the size, it lowers the size of parts.
  StoreResult<std::string> put(S3Call call, ObjectRange source, StoreOperation& operation);
  StoreResult<void> put_whole(StoreOperation& operation);
  StoreResult<void> put_in_parts(uint64_t part_bytes, StoreOperation& operation);
  StoreResult<void> send_parts(const Multipart& upload, uint64_t part_bytes, StoreOperation& operation);
  // Returns false, and keeps the upload for a later attempt, if the store is unavailable.
  bool abort(Multipart upload, StoreOperation& operation);
  void abort_leftovers();

  const StoreSettings& settings_;
  S3Client& client_;
  std::atomic<uint64_t> part_bytes_;  // It only falls.
  std::mutex mutex_;
  std::deque<Multipart> leftovers_;
};

}  // namespace pelton::storage
