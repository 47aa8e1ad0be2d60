// Checks certificates against revocation lists, which it loads on demand on threads of its own.
//
// A check whose lists are missing or too old starts a load and returns kPending, so that no shard waits. Only
// certificates that a trusted CA has signed reach the cache, so a stranger cannot choose a URL. Any thread may use it.
//
// The cache has one entry for each issuer and set of distribution points, at most 256. Up to 32 threads load and verify
// lists, so a silent server does not delay the lists of other CAs.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "broker/security/tls/crl_loader.h"

namespace pelton::broker {

class CrlCache final : public RevocationChecker {
 public:
  // Returns the process's cache for these settings, or null if they turn revocation checks off. The first call blocks.
  // The cache lives as long as the process, so that no shard has to wait for its threads to end.
  static Result<std::shared_ptr<RevocationChecker>, std::string> shared(const RevocationSettings& settings);

  ~CrlCache() override;

  RevocationStatus check(STACK_OF(X509) * chain) override;

 private:
  struct Entry {
    Certificate certificate;  // It represents all certificates with the entry's key.
    Certificate issuer;
    LoadedCrls lists;
    bool loading = false;  // While it is true, the entry is not removed, and only the loading thread changes it.
  };

  explicit CrlCache(const RevocationSettings& settings);

  // The caller holds the mutex during these three functions.
  RevocationStatus check_one(X509* certificate, X509* issuer);
  bool evict_oldest();
  bool add_thread();
  void run(const std::stop_token& stop);

  const RevocationSettings settings_;
  const bool only_leaf_;
  CrlLoader loader_;

  std::mutex mutex_;  // It guards the members after it, and is never held during a load.
  std::condition_variable_any queued_;
  std::map<std::string, Entry> entries_;
  std::deque<Entry*> queue_;
  size_t busy_threads_ = 0;
  bool stopping_ = false;
  std::vector<std::jthread> threads_;
};

}  // namespace pelton::broker
