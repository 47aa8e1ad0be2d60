#include "broker/api/problems/broker_problems.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "broker/api/services/services.h"
#include "broker/control/cluster/membership_status.h"
#include "broker/control/forward/authorizer_probe.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/coordinator/runtime/memory_report.h"
#include "broker/coordinator/share_state/share_state_shard.h"
#include "broker/coordinator/transaction/transaction_shard.h"
#include "broker/core/config/log_dir_paths.h"
#include "broker/core/config/shared_budgets.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/network/listener/tls_watch.h"
#include "broker/network/net/connection_limits.h"
#include "broker/network/net/connection_set.h"
#include "storage/dir/disk_reserve.h"
#include "storage/file/disk_scheduler.h"
#include "storage/producer/producer_budget.h"

namespace pelton::broker {
namespace {

constexpr int64_t kSecondsPerDay = int64_t{24} * 60 * 60;
constexpr int64_t kCertificateWarningDays = 14;
// A refused write is rolled back, so a full disk can have almost as much room as a batch of the default limit takes.
constexpr uint64_t kMinUsableBytes = uint64_t{1} << 20;

bool uses_percent(uint64_t used, uint64_t limit, uint64_t percent) {
  return limit > 0 && used >= limit - (limit / 100 * (100 - percent));
}

bool is_full(const storage::LogDir& directory, const DiskProbe& probe) {
  if (directory.short_of_space() || (probe.write_error && storage::is_out_of_space(*probe.write_error))) return true;
  return probe.space && probe.space->total_bytes > 0 && probe.space->usable_bytes < kMinUsableBytes;
}

void check_membership(const BrokerShard& here, ProblemList& problems) {
  const MembershipStatus& member = here.services->catalog_shard->membership;
  if (member.state < MemberState::kRunning) {
    problems.add({"joining", false}, "This broker is joining its cluster and does not serve clients yet.");
  } else if (member.state > MemberState::kRunning) {
    problems.add({"leaving", false}, "This broker hands its partitions over and then stops.");
  } else if (member.fenced) {
    problems.add({"fenced", true}, "The controller has fenced this broker, so it leads no partitions. Check its log.");
  }
  if (member.lacks_authorizer) problems.add({"controller_without_authorizer", false}, kNoControllerAuthorizer);
  const uint64_t now_ns = here.shard.loop().now_ns();
  const uint64_t age_ms = (now_ns - std::min(member.last_fetch_ns, now_ns)) / 1'000'000;
  if (member.last_fetch_ns != 0 && std::cmp_greater(age_ms, here.config.cluster.session_timeout_ms)) {
    problems.add({"controller_unreachable", true},
                 fmt::format("No active controller has responded for {} s, so this view of the cluster may be out of "
                             "date. Check the controllers and the network.",
                             age_ms / 1000));
  }
}

void check_listeners(const BrokerShard& here, ProblemList& problems) {
  const CatalogShardServices& shared = *here.services->catalog_shard;
  for (const ConnectionLimits::ListenerCount& listener : shared.connection_limits.listener_counts()) {
    if (listener.waiting == 0) continue;
    problems.add({"connections_waiting", false},
                 fmt::format("Connections that wait for admission on {}: {}. Raise max.connections, "
                             "max.connection.creation.rate or the open file limit.",
                             listener.name, listener.waiting));
  }
  for (const TlsWatch::Facts& tls : shared.tls_watch.facts()) {
    if (!tls.rejection.empty()) {
      problems.add({"certificate_rejected", false},
                   fmt::format("Listener {} keeps its previous certificate, but the next start loads the new files, "
                               "which the broker has rejected: {}. Correct or restore them.",
                               tls.listener, tls.rejection));
    }
    const int64_t left_s = tls.expires_s - (here.shard.loop().wall_ms() / 1000);
    if (left_s < 0) {
      problems.add({"certificate_expired", true},
                   fmt::format("The certificate of listener {} has expired. Replace its files.", tls.listener));
    } else if (left_s < kCertificateWarningDays * kSecondsPerDay) {
      problems.add({"certificate_expiring", false},
                   fmt::format("The certificate of listener {} expires in {:.1f} days.", tls.listener,
                               static_cast<double>(left_s) / kSecondsPerDay));
    }
  }
}

template <class Coordinators>
void check_coordinators(const BrokerShard& here, const Coordinators& host, const MemoryTerms& terms,
                        ProblemList& problems) {
  const coordinator::CoordinatorShard::Options& options = host.coordinators().options();
  for (const auto& [index, failure] : host.coordinators().load_failures()) {
    problems.add({"coordinator_failed", true},
                 fmt::format("{}-{} cannot be loaded, so its {} have no coordinator: {}. The broker keeps trying. "
                             "Repair the partition, or delete the topic, which discards {}.",
                             options.topic, index, options.keys, failure, options.contents));
  }
  const MemoryGauge& memory = host.memory();
  if (memory.fill() < MemoryGauge::kWarningFill) return;
  problems.add({terms.code, memory.is_full()}, describe_memory(memory, terms, here.shard.id()));
}

std::string_view backlog_remedy(storage::DiskWork kind) {
  switch (kind) {
    case storage::DiskWork::kCompaction:
      return "Raise log.cleaner.io.max.bytes.per.second or log.cleaner.threads, write less";
    case storage::DiskWork::kMove:
      return "Raise replica.alter.log.dirs.io.max.bytes.per.second if it is set, write less";
    case storage::DiskWork::kCatchUp:
      return "Raise leader.replication.throttled.rate and follower.replication.throttled.rate if they are set, check "
             "the network, write less";
    case storage::DiskWork::kTiering:
      return "Raise remote.log.manager.copy.max.bytes.per.second if it is set, check the object store, write less";
    default:
      return "Write less";
  }
}

// Log directories on one file system share their backlogs, which are listed for the first of them.
void check_backlogs(const storage::LogDir& directory, const std::string& path, ProblemList& problems) {
  constexpr uint64_t kReportedGrowthSeconds = 30;
  const storage::DiskScheduler& disk = *directory.scheduler;
  for (size_t kind = 0; kind < storage::kDiskWorkNames.size() && disk.directory() == directory.path(); ++kind) {
    const storage::DiskScheduler::Totals totals = disk.totals(static_cast<storage::DiskWork>(kind));
    const uint64_t seconds = totals.growing_ns / 1'000'000'000;
    if (seconds < kReportedGrowthSeconds) continue;
    problems.add(
        {"backlog_growing", false},
        fmt::format("On the disk of {}, the {} backlog has kept growing for {} s, to {} MiB. {}, or spread the "
                    "partitions over more disks.",
                    path, storage::kDiskWorkNames[kind], seconds, totals.backlog_bytes >> 20,
                    backlog_remedy(static_cast<storage::DiskWork>(kind))));
  }
}

}  // namespace

void check_log_directory(const BrokerShard& here, size_t index, const DiskProbe& probe, ProblemList& problems) {
  const storage::LogDirs::Place& place = here.log_dirs.places()[index];
  const std::string path = absolute_directory(place.path);
  const bool has_catalog =
      here.config.cluster.owns_metadata_log() && place.directory.get() == &here.log_dirs.metadata();
  const std::string_view catalog_effect =
      has_catalog ? " The metadata log is there too, so changes of topics can fail." : "";
  if (!place.online()) {
    problems.add({"directory_offline", true},
                 fmt::format("The log directory {} is offline. Repair its disk and restart the broker.", path));
  } else if (is_full(*place.directory, probe)) {
    problems.add({"disk_full", true},
                 fmt::format("The disk of {} is full, so its partitions reject records.{} {}", path, catalog_effect,
                             here.config.remote.enabled
                                 ? "Free space. For tiered topics, check the uploads and lower local.retention.*."
                                 : "Free space, lower retention or delete topics."));
  } else if (probe.hangs) {
    problems.add({"directory_hung", true},
                 fmt::format("The disk of {} has not completed a write or sync for several seconds, so producers wait. "
                             "Check the device, the mount and the kernel's log.",
                             path));
  } else if (probe.write_error) {
    problems.add({"directory_unwritable", true},
                 fmt::format("No file can be written in {}: {}. Check the disk, the mount, the permissions and the "
                             "open file limit.",
                             path, to_string(*probe.write_error)));
  } else if (probe.space && probe.space->usable_bytes < probe.space->total_bytes / 10) {
    problems.add({"disk_low", false}, fmt::format("The disk of {} has less than 10% free space.", path));
  }
  if (place.online()) check_backlogs(*place.directory, path, problems);
}

void check_process(const BrokerShard& here, ProblemList& problems) {
  if (here.config.cluster.has_other_brokers()) check_membership(here, problems);
  check_listeners(here, problems);
  if (here.config.disk_step_us < 0) {
    problems.add({"pacing_off", false},
                 "Background work is not paced, because pelton.disk.step.us is -1, so it can delay producers. Remove "
                 "that setting when the work is no longer urgent.");
  }
  if (here.budgets->request_memory.is_restricted()) {
    problems.add({"process_memory", here.budgets->groups.is_restricted()}, kProcessMemoryText);
  }
  const storage::ProducerBudget& producers = *here.storage.producer_budget;
  if (!producers.admits(producers.typical_count())) {
    problems.add({"producer_memory", true},
                 fmt::format("The broker remembers {} producers, so the partitions that have most of them reject new "
                             "ones with NOT_ENOUGH_REPLICAS. Reuse producers, or raise pelton.producers.max.bytes.",
                             producers.used()));
  }
}

void check_shard(const BrokerShard& here, ProblemList& problems) {
  const Services& services = *here.services;
  check_coordinators(here, services.groups, kGroupMemory, problems);
  check_coordinators(here, services.transactions, kTransactionMemory, problems);
  check_coordinators(here, services.share_states, kShareMemory, problems);
  const RequestMemory& requests = services.connections.memory();
  if (uses_percent(requests.used_bytes(), requests.limit_bytes(), 90)) {
    problems.add({"request_memory", false},
                 fmt::format("Shard {} uses over 90% of its request memory. At the limit, it stops reading from "
                             "clients.",
                             here.shard.id()));
  }
}

}  // namespace pelton::broker
