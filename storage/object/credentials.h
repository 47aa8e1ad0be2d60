// Provides the keys that sign S3 requests. It renews temporary keys before they expire, and reads static ones from
// their file again every 10 s of use and after a refusal. It is thread-safe.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>

#include "storage/object/s3_responses.h"

namespace pelton::storage {

class CredentialCache {
 public:
  explicit CredentialCache(const StoreSettings& settings) : settings_(settings), keys_(settings.credentials.keys) {}

  // One caller at a time renews the keys. The others wait only if the current keys have expired.
  StoreResult<S3Credentials> get(StoreOperation& operation);
  // Reports that the store has refused a request with `keys`. The error becomes kUnavailable if there are other keys.
  void review(const S3Credentials& keys, std::string_view code, StoreError& error);

 private:
  // The keys stay as they are after an error, because the file may be half written.
  Result<S3Credentials, std::string> reload();
  S3Credentials static_keys();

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
