#include "broker/replica/directories/replica_health.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <tuple>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "reactor/base/backoff.h"
#include "reactor/base/duration.h"
#include "storage/file/lookup_files.h"
#include "storage/file/open_file.h"
#include "storage/format/own_files.h"

namespace pelton::broker {
namespace {

constexpr int64_t kHealthCheckMs = 250;
// A first shortage may end by itself, and costs no change of leader if it does.
constexpr int64_t kShortageGraceMs = 2'000;
constexpr int64_t kProbeIntervalMs = 1'000;
// A probe does not prove that the next request succeeds, so each relapse doubles the time until the first one.
constexpr int64_t kFirstAbsenceMs = 2'000;
constexpr int64_t kMaxAbsenceMs = 16'000;
constexpr int64_t kForgetTroubleMs = 120'000;
constexpr int64_t kDiskReportIntervalMs = 2'000;
// The results of one probe are applied in one step.
constexpr size_t kMaxReplicasPerProbe = 1024;
constexpr size_t kProbeBytes = size_t{256} << 10;

const char* describe(Impairment cause) {
  switch (cause) {
    case Impairment::kNoResources:
      return "it lacks disk space, file descriptors or memory";
    case Impairment::kStalled:
      return "its disk has not completed a write or sync for several seconds";
    case Impairment::kUnreadable:
      return "its records cannot be read";
    case Impairment::kFailed:
      break;
  }
  return "its log has failed";
}

Status write_probe(FileSystem& files, const std::string& path, Bytes contents) {
  Status wrote = sys_error(EIO);
  if (const auto file = storage::OpenFile::open(files, path, OpenMode::kCreate)) {
    const iovec piece{const_cast<uint8_t*>(contents.data()), contents.size()};
    wrote = files.pwritev(file->fd(), &piece, 1, 0);
  }
  std::ignore = files.unlink(path);
  return wrote;
}

// DirectoryWork runs the jobs of one key in order, and a probe that hangs must not delay other jobs.
std::string probe_key(const storage::LogDir& home) { return home.path() + "/" + storage::kProbePrefix; }

}  // namespace

ReplicaHealth::ReplicaHealth(BrokerShard& here)
    : here_(here),
      impaired_(here.shard.loop(), LogLevel::kWarn, "replicas cannot work on this shard"),
      recovered_(here.shard.loop(), LogLevel::kInfo, "replicas work again on this shard") {
  here.partitions->add_listener(*this);
  here.partitions->read_watch().start();
}

ReplicaHealth::~ReplicaHealth() {
  for (const storage::LogDir* home : probing_) here_.storage.files->work().detach(probe_key(*home), this);
}

void ReplicaHealth::on_impaired(Partition& partition, Impairment cause) {
  Trouble& trouble = troubles_[{partition.topic_id(), partition.id().partition}];
  Loop& loop = here_.shard.loop();
  if (std::exchange(trouble.active, true)) {
    // A probe only writes, so it would succeed while the reads still hang.
    const uint64_t retry_ns = loop.now_ns() + ns_of_ms(kFirstAbsenceMs);
    if (cause == Impairment::kUnreadable) trouble.next_ns = std::max(trouble.next_ns, retry_ns);
    return;
  }
  const bool has_grace = trouble.episodes == 0 && cause == Impairment::kNoResources;
  const int64_t absence_ms = backoff_after(trouble.episodes++, kFirstAbsenceMs, kMaxAbsenceMs);
  trouble.cause = cause;
  trouble.confirm_ns = loop.now_ns() + (has_grace ? ns_of_ms(kShortageGraceMs) : 0);
  trouble.next_ns = loop.now_ns() + ns_of_ms(has_grace ? kProbeIntervalMs : absence_ms);
  if (!timer_.active() && !sweep_.in_progress()) loop.timers().start(timer_, loop.now_ns());
}

void ReplicaHealth::on_replica_removed(Partition& partition) {
  troubles_.erase({partition.topic_id(), partition.id().partition});
}

void ReplicaHealth::check() {
  if (here_.stopping) return;
  rest_.cancel();
  Loop& loop = here_.shard.loop();
  WorkStep step(loop.budget());
  const bool finished = sweep_.step(troubles_, step, 1, [&](const auto& entry) {
    if (!entry.second.active) return loop.now_ns() >= entry.second.next_ns;
    examine(entry.first, entry.second);
    return false;
  });
  if (!finished) return loop.budget().defer(rest_);
  act_on_findings();
  if (!troubles_.empty()) here_.start_timer(timer_, ns_of_ms(kHealthCheckMs));
}

void ReplicaHealth::examine(const ReplicaKey& key, const Trouble& trouble) {
  Partition* partition = here_.partitions->find(key.topic_id, key.index);
  const storage::LogDir* home = partition != nullptr ? partition->log().home() : nullptr;
  if (home == nullptr || home->offline()) return;
  const uint64_t now_ns = here_.shard.loop().now_ns();
  if (now_ns >= trouble.confirm_ns) confirm(*partition, trouble.cause);
  Findings& found = findings_[home];
  found.has_failed_log = found.has_failed_log || partition->log().failed();
  if (trouble.cause == Impairment::kNoResources) {
    found.is_full = true;
    found.needs_reserve = found.needs_reserve || partition->may_use_reserve();
  }
  if (home->short_of_space() && !partition->may_use_reserve()) return;
  const bool stalled = trouble.cause == Impairment::kStalled && StallWatch::has_unfinished_work(*partition);
  if (now_ns < trouble.next_ns || stalled || partition->log().failed()) return;
  if (found.due.size() < kMaxReplicasPerProbe) found.due.push_back(key);
}

void ReplicaHealth::act_on_findings() {
  const uint64_t now_ns = here_.shard.loop().now_ns();
  const bool reports = now_ns >= next_report_ns_;
  if (reports) next_report_ns_ = now_ns + ns_of_ms(kDiskReportIntervalMs);
  for (storage::LogDir* home : here_.log_dirs.online()) {
    const Findings& found = findings_[home];
    // No append reports the full disk any more, but deletions must still take effect at once.
    if (found.is_full && reports) {
      here_.disk_failures.report_full(here_, *home, /*blocks_retention=*/found.needs_reserve);
    }
    // The disk may fail as a whole only after its logs have.
    if (found.has_failed_log && reports) here_.disk_failures.probe(here_, *home);
    if (!found.due.empty() && !probing_.contains(home)) probe(*home, found.due);
  }
  findings_.clear();
}

void ReplicaHealth::confirm(Partition& partition, Impairment cause) {
  ReplicaCondition& condition = partition.replica()->condition();
  if (!condition.impairment()) {
    impaired_.tell("{} cannot work because {}. Another in-sync replica takes over if there is one. Check {}",
                   partition.id().directory_name(), describe(cause), partition.log().home()->path());
  }
  condition.on_impaired(cause, *partition.replica());
}

// A replica that has failed again after a probe may have a fault in its own directory, which then gets a small probe.
void ReplicaHealth::probe(storage::LogDir& home, std::vector<ReplicaKey> keys) {
  const std::string name = fmt::format("/{}{}.tmp", storage::kProbePrefix, here_.shard.id());
  const auto suspects = std::make_shared<std::map<ReplicaKey, std::string>>();
  for (const ReplicaKey& key : keys) {
    const auto trouble = troubles_.find(key);
    if (trouble == troubles_.end() || trouble->second.episodes < 2) continue;
    Partition* partition = here_.partitions->find(key.topic_id, key.index);
    if (trouble->second.cause == Impairment::kStalled || !partition->log().has_files()) continue;
    suspects->emplace(key, partition->log().directory() + name);
  }
  probing_.insert(&home);
  here_.storage.files->work().run(
      probe_key(home), this,
      [path = home.path() + name, suspects, state = here_.shard.io().random() | 1](FileSystem& files) mutable {
        // A file system that compresses would not store zeros.
        std::vector<uint8_t> noise(kProbeBytes);
        for (uint8_t& byte : noise) byte = static_cast<uint8_t>((state *= 0x9E3779B97F4A7C15) >> 56);
        const Status wrote = write_probe(files, path, noise);
        const Bytes page = Bytes(noise).first(4096);
        std::erase_if(*suspects, [&](const auto& each) { return wrote && write_probe(files, each.second, page); });
        return wrote;
      },
      [this, &home, suspects, probed = std::move(keys)](Status wrote) {
        probing_.erase(&home);
        for (const ReplicaKey& key : probed) on_probed(key, wrote && !suspects->contains(key));
      });
}

void ReplicaHealth::on_probed(const ReplicaKey& key, bool works) {
  const auto found = troubles_.find(key);
  if (found == troubles_.end() || !found->second.active || here_.stopping) return;
  Trouble& trouble = found->second;
  if (here_.shard.loop().now_ns() < trouble.next_ns) return;  // An earlier probe or a new failure has come first.
  Partition& partition = *here_.partitions->find(key.topic_id, key.index);
  trouble.active = !works || partition.log().failed();
  trouble.next_ns = here_.shard.loop().now_ns() + ns_of_ms(trouble.active ? kProbeIntervalMs : kForgetTroubleMs);
  if (trouble.active || !partition.replica()->condition().impairment()) return;
  recovered_.tell("{} can work again", partition.id().directory_name());
  partition.replica()->condition().on_recovered(*partition.replica());
}

}  // namespace pelton::broker
