#include "broker/replica/verifier/verifier_shard.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "broker/replica/partition/partition_set.h"
#include "storage/file/lookup_files.h"
#include "storage/log/core/log_findings.h"

namespace pelton::broker {
namespace {

constexpr size_t kMaxSuspects = 32;
// Any client can repeat an offset, so this rate bounds the work that clients can cause on all shards together.
constexpr int64_t kSuspectBytesPerSecond = int64_t{32} << 20;

}  // namespace

VerifierShard::VerifierShard(BrokerShard& here, Shared& shared)
    : here_(here),
      shared_(shared),
      skipped_(here.shard.loop(), LogLevel::kWarn, "more segments could not be verified") {
  here.partitions->add_listener(*this);
}

void VerifierShard::step(ReplicaKey key, const storage::LogDir& directory,
                         const std::shared_ptr<storage::LogVerification>& verification,
                         std::shared_ptr<storage::PacedFiles> paced, std::move_only_function<void(Plan)> done) {
  if (here_.stopping) return done(Plan::kWait);
  Partition* partition = here_.partitions->find(key.topic_id, key.index);
  if (partition == nullptr || partition->retired() || partition->log().home() != &directory) return done(Plan::kDone);
  if (const Plan plan = verification->plan(partition->log()); plan != Plan::kRun) return done(plan);
  // The queue of the partition directory would make rolls wait for the reads.
  const std::string queue =
      paced ? storage::paced_queue(directory.path(), "verifier") : directory.path() + "/.verifier";
  auto run = [verification, slow = std::move(paced)](FileSystem& files) {
    verification->run(slow ? *slow : files);
    if (slow) slow->set_backlog(verification->bytes_left());
    return Status();
  };
  auto finish = [this, key, verification, then = std::move(done)](Status /*outcome*/) mutable {
    Partition* found = here_.stopping ? nullptr : here_.partitions->find(key.topic_id, key.index);
    if (found != nullptr && !found->retired()) report(*found, *verification);
    then(Plan::kRun);
  };
  here_.storage.files->work().run(queue, nullptr, std::move(run), lifetime_.guard(std::move(finish)));
}

void VerifierShard::report(Partition& partition, storage::LogVerification& verification) {
  const int64_t offset = verification.offset();
  const auto ranges = verification.finish(partition.log());
  if (!ranges) {
    skipped_.tell("Cannot verify {}: {}", verification.path(), to_string(ranges.error()));
    // The repair surveys the whole segment. On a single node, a removed file can still be put back.
    if (ranges.error().code == ENOENT && partition.is_replicated()) partition.report_damage({offset, offset + 1});
    return;
  }
  for (const storage::OffsetRange& range : *ranges) partition.report_damage(range);
}

void VerifierShard::on_damaged(Partition& partition, int64_t offset) {
  if (partition.log().home() == nullptr) return;
  const storage::TopicPartition& id = partition.id();
  here_.calls.post(kCatalogShard, [&shared = shared_, directory = partition.log().home(),
                                   place = storage::OffsetCheckpointEntry{id.topic, id.partition, offset}](
                                      BrokerShard& /*there*/) { shared.remember_finding(*directory, place); });
}

void VerifierShard::on_suspected(Partition& partition, const Suspicion& cause) {
  const storage::Log& log = partition.log();
  const auto covers = [&](const auto& range) { return range.begin <= cause.offset && cause.offset < range.end; };
  if (log.failed() || cause.offset < log.local_log_start_offset() ||
      std::ranges::any_of(log.findings().damage(), covers))
    return;
  const ReplicaKey key{partition.topic_id(), partition.id().partition};
  const auto known = std::ranges::find_if(
      suspects_, [&](const Suspect& each) { return each.key == key && each.cause.offset == cause.offset; });
  if (known != suspects_.end()) {
    known->cause.weight = std::max(known->cause.weight, cause.weight);
  } else {
    // The reader got its bytes from the page cache, where they may differ from those on the disk.
    using storage::LogVerification;
    suspects_.push_back(
        {key, log.home(), cause, std::make_shared<LogVerification>(cause.offset, LogVerification::Source::kPageCache)});
  }
  suspects_.sort([](const Suspect& a, const Suspect& b) { return a.cause.weight > b.cause.weight; });
  // A cause that persists reports its suspect again.
  for (auto last = suspects_.end(); suspects_.size() > kMaxSuspects && last != suspects_.begin();) {
    if (!(--last)->running) last = suspects_.erase(last);
  }
  if (!timer_.active()) schedule();
}

void VerifierShard::schedule() {
  if (!suspects_.empty()) here_.start_timer(timer_, shared_.suspect_clock.delay_ns(here_.shard.loop().now_ns()));
}

void VerifierShard::check_suspects() {
  if (here_.stopping) return;
  const uint64_t now_ns = here_.shard.loop().now_ns();
  const auto next = std::ranges::find_if(suspects_, [&](const Suspect& each) {
    const auto blocks = [&](const Suspect& other) { return other.running && other.directory == each.directory; };
    return each.due_ns <= now_ns && std::ranges::none_of(suspects_, blocks);
  });
  if (!suspects_.empty()) here_.start_timer(timer_, kWaitNs);
  if (next == suspects_.end()) return;
  next->running = true;
  step(next->key, *next->directory, next->verification, nullptr,
       [this, next](Plan plan) { on_suspect_step(next, plan); });
}

void VerifierShard::on_suspect_step(std::list<Suspect>::iterator suspect, Plan plan) {
  const uint64_t now_ns = here_.shard.loop().now_ns();
  suspect->running = false;
  if (plan == Plan::kWait) suspect->due_ns = now_ns + kWaitNs;
  if (plan == Plan::kRun) {
    const uint64_t bytes = suspect->verification->bytes_read();
    shared_.suspect_bytes.fetch_add(bytes, std::memory_order_relaxed);
    shared_.suspect_clock.record(std::max(bytes, kMinStepCost), kSuspectBytesPerSecond, now_ns);
    // The first step begins before the suspect, so one more step follows when the bytes are used up.
    if (suspect->verification->offset() > suspect->cause.offset) {
      if (suspect->cause.bytes == 0) plan = Plan::kDone;
      suspect->cause.bytes -= std::min(suspect->cause.bytes, storage::LogVerification::kStepBytes);
    }
  }
  if (plan == Plan::kDone) suspects_.erase(suspect);
  schedule();
}

}  // namespace pelton::broker
