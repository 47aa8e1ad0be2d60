#include "broker/replica/directories/adoptions.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "storage/file/lookup_files.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kAdoptionPollNs = 1'000'000'000;
// The job belongs to no single directory, so this is its key in DirectoryWork.
constexpr const char* kAdoptionJobs = "adoptions";

}  // namespace

Adoptions::~Adoptions() {
  if (polling_) here_.storage.files->work().detach(kAdoptionJobs, this);
}

void Adoptions::watch(const ReplicaKey& key) {
  watched_.insert(key);
  schedule();
}

void Adoptions::schedule() {
  if (polling_ || sweep_.in_progress() || timer_.active() || watched_.empty()) return;
  here_.start_timer(timer_, kAdoptionPollNs);
}

void Adoptions::poll() {
  if (here_.stopping) return;
  WorkBudget& budget = here_.shard.loop().budget();
  WorkStep step(budget);
  const bool finished = sweep_.step(watched_, step, 1, [this](const ReplicaKey& key) {
    Partition* partition = here_.partitions->find(key.topic_id, key.index);
    if (partition == nullptr || partition->replica()->condition().complete()) return true;
    const storage::Log& log = partition->log();
    if (!log.failed()) markers_.emplace_back(key, log.directory() + "/" + storage::kAdoptMarker);
    return false;
  });
  if (!finished) return budget.defer(rest_);
  if (markers_.empty()) return schedule();
  const auto markers = std::make_shared<decltype(markers_)>(std::exchange(markers_, {}));
  polling_ = true;
  here_.storage.files->work().run(
      kAdoptionJobs, this,
      [markers](FileSystem& files) {
        std::erase_if(*markers,
                      [&](const auto& each) { return !files.exists(each.second) || !files.unlink(each.second); });
        return Status();
      },
      [this, markers](Status /*outcome*/) {
        polling_ = false;
        for (const auto& [key, path] : *markers) adopt(key);
        schedule();
      });
}

void Adoptions::adopt(const ReplicaKey& key) {
  Partition* partition = here_.partitions->find(key.topic_id, key.index);
  if (partition == nullptr || here_.stopping) return;
  partition->replica()->adopt();
}

}  // namespace pelton::broker
