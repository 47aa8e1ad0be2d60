#include "broker/control/publication/retired_catalogs.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "broker/core/acl/acl_store.h"
#include "storage/file/directory_work.h"
#include "storage/file/lookup_files.h"

namespace pelton::broker {
namespace {

// A shard frees this many topics, partitions and ACLs in about 0.5 ms.
constexpr size_t kMaxEntriesFreedInline = 1024;
constexpr uint64_t kReleasePollNs = 1'000'000'000;
constexpr const char* kReleaseLane = "catalog release";

}  // namespace

void RetiredCatalogs::add(std::shared_ptr<const CatalogSnapshot> snapshot) {
  const size_t entries = snapshot->topics().size() + snapshot->partition_count() + snapshot->acls()->size();
  if (entries > kMaxEntriesFreedInline) retired_.push_back(std::move(snapshot));
}

void RetiredCatalogs::release_unused() {
  if (here_.stopping) return;
  std::vector<std::shared_ptr<const CatalogSnapshot>> unused;
  for (auto& snapshot : retired_) {
    if (snapshot.use_count() == 1) unused.push_back(std::move(snapshot));
  }
  std::erase(retired_, nullptr);
  if (!retired_.empty()) here_.start_timer(timer_, kReleasePollNs);
  storage::DirectoryWork& work = here_.storage.files->work();
  // If the previous job still waits for a thread, the shard frees the snapshots, so that they cannot pile up.
  if (unused.empty() || work.busy(kReleaseLane)) return;
  auto release = [snapshots = std::move(unused)](FileSystem& /*files*/) mutable {
    snapshots.clear();
    return Status();
  };
  work.run(kReleaseLane, nullptr, std::move(release), nullptr);
}

}  // namespace pelton::broker
