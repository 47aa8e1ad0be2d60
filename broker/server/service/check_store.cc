#include "broker/server/service/check_store.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <random>
#include <span>
#include <string>
#include <vector>

#include "broker/server/service/command_line.h"
#include "storage/object/open_store.h"

namespace pelton::broker {
namespace {

// These functions return the first problem, or an empty text.

std::string verify_test_object(storage::BlockingStore& store, const std::string& key, Bytes content) {
  constexpr int kMaxPages = 100;
  constexpr storage::ObjectRange kRange{100, 800};
  auto whole = store.get(key, content.size());
  if (!whole) return whole.error().message;
  auto part = store.get_range(key, kRange);
  if (!part) return part.error().message;
  if (as_text(*whole) != as_text(content) || as_text(*part) != as_text(content).substr(kRange.position, kRange.length))
    return "the store returned other bytes than it was given";
  std::string token;
  for (int pages = 0; pages < kMaxPages; ++pages) {
    auto page = store.list(key, token);
    if (!page) return page.error().message;
    if (!page->objects.empty()) return {};
    token = page->next_token;
    if (token.empty()) break;
  }
  return "the listing lacks an object that was just written";
}

std::string test_store_operations(storage::BlockingStore& store, const std::string& key) {
  std::vector<uint8_t> content(1'000);
  std::ranges::generate(content, std::minstd_rand());
  if (auto written = store.put(key, content); !written) return written.error().message;
  std::string problem = verify_test_object(store, key, content);
  auto removed = store.remove(key);
  if (!problem.empty()) return problem;
  if (!removed) return removed.error().message;
  auto gone = store.get(key, content.size());
  if (gone) return "a deleted object can still be read";
  return gone.error().kind == storage::StoreError::Kind::kNotFound ? "" : gone.error().message;
}

// The broker first uses the directory for a remote read, which may be long after startup. It creates no parents.
void check_cache_directory(const std::string& path, CheckReport& report) {
  constexpr int kMode = W_OK | X_OK;
  if (path.empty() || ::access((path + "/.").c_str(), kMode) == 0) return;
  const bool missing = errno == ENOENT;
  const std::string parent = path.substr(0, path.rfind('/', path.find_last_not_of('/')) + 1) + ".";
  if (missing && ::access(parent.c_str(), kMode) == 0) return;
  report.warn(
      "pelton.remote.cache.dir",
      fmt::format("remote reads will fail, because {} is not a writable directory and cannot be created", path));
}

}  // namespace

void check_store(const RemoteConfig& config, bool write, CheckReport& report) {
  if (!config.enabled) {
    if (write) report.error(kExitConfig, "object store", "--test-store needs remote.log.storage.system.enable=true");
    return;
  }
  check_cache_directory(config.cache_dir, report);
  const std::string subject = "object store " + config.store->location();
  auto backend = storage::open_store(*config.store);
  if (!backend) return report.error(kExitStart, subject, backend.error());
  if (!config.store->verify_certificate) report.warn(subject, "the server's certificate is not verified");
  storage::BlockingStore store(**backend);
  const std::string key = fmt::format("{}pelton-check-{:08x}", config.key_prefix, std::random_device()());
  if (!write) {
    if (auto page = store.list(key, {}); !page) return report.warn(subject, page.error().message);
    return report.ok(subject, "it can be listed; add --test-store to test writing, reading and deleting");
  }
  if (std::string problem = test_store_operations(store, key); !problem.empty())
    return report.error(kExitStart, subject, problem);
  report.ok(subject, "an object was written, read, listed and deleted");
}

}  // namespace pelton::broker
