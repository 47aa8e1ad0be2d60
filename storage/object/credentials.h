// Provides the keys that sign S3 requests, and renews temporary ones before they expire. It is thread-safe.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <mutex>

#include "storage/object/s3_responses.h"

namespace pelton::storage {

class CredentialCache {
 public:
  explicit CredentialCache(const StoreSettings& settings) : settings_(settings) {}

  // One caller at a time renews the keys. The others wait only if the current keys have expired.
  StoreResult<S3Credentials> get(StoreOperation& operation);
  // Reports that the store no longer accepts `keys`. Returns whether others can be obtained.
  bool discard(const S3Credentials& keys);

 private:
  const StoreSettings& settings_;
  std::mutex mutex_;
  std::condition_variable renewed_;
  bool renewing_ = false;
  StoreClock::time_point renew_at_;
  StoreClock::time_point expires_at_;
  S3Credentials keys_;
  StoreError last_error_;
};

}  // namespace pelton::storage
