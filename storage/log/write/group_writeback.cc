#include "storage/log/write/group_writeback.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <span>
#include <utility>

#include "storage/file/shared_sync.h"
#include "storage/file/write_budget.h"
#include "storage/file/writeback_barrier.h"
#include "storage/log/core/log_parts.h"

namespace pelton::storage {
namespace {

constexpr uint64_t kWholeFileBytes = uint64_t{1} << 40;
// A disk whose syncs take this long needs most of a minute for some thousand new logs, and would seem to hang.
constexpr uint64_t kSlowDiskSyncNs = 10'000'000;

}  // namespace

bool GroupWriteback::takes_bursts(const DiskScheduler& disk) {
  return !disk.allows_steps() || (disk.typical_sync_ns() < kSlowDiskSyncNs && !disk.write_budget().is_saturated());
}

// Records that the log goes on writing would dirty the end of the segment again, which would then be written twice.
void GroupWriteback::add(FileSync& sync) {
  Member& member = members_[size_];
  const Log::Parts& log = *sync.log;
  const LogPosition& from = log.sync.end();
  const bool is_awaited = SyncQueue::is_awaited(sync);
  const bool is_settled = sync.holds_writes || (log.config.synced() && !is_awaited);
  member.ranges.clear();
  member.paths = is_awaited ? std::vector<SyncPath>() : sync.paths;
  for (size_t i = log.segments.index_of(sync.next_segment); i < log.segments.size(); ++i) {
    const Segment& segment = log.segments[i];
    if (segment.base_offset() > sync.last_segment) break;
    if (!is_awaited) member.paths.push_back({segment.path(kLogSuffix)});
    const uint64_t begin = segment.base_offset() == from.segment_base ? from.position : 0;
    if (!is_settled || begin >= segment.file_end()) continue;
    member.ranges.push_back({segment.path(kLogSuffix), begin, segment.file_end() - begin});
  }
  for (const SyncPath& each : sync.paths) {
    if (!each.is_directory) member.ranges.push_back({each.path, 0, kWholeFileBytes});
  }
  if (member.ranges.empty() && member.paths.empty()) return within_.ready.push_back(sync);
  member.sync = &sync;
  member.state = State::kWaiting;
  member.result = 0;
  member.is_shared = false;
  ++size_;
}

void GroupWriteback::start(const Options& options) {
  if (size_ == 0) return;
  Loop& loop = within_.queue.loop_;
  options_ = options;
  within_.watch->track(DiskQueue::kSyncs, operation_, loop.io().now_ns());
  loop.timers().start(overdue_, loop.now_ns() + kMaxCommitDelayNs);
  loop.io().run_task(task_.on_disk(within_.path));
}

// Returns false if the shard has released the member.
bool GroupWriteback::begin_call(Member& member) {
  State waiting = State::kWaiting;
  return member.state.compare_exchange_strong(waiting, State::kInCall);
}

// Returns 1 after a shared sync.
int32_t GroupWriteback::work(FileSystem& files) {
  if (options_.may_share && share_sync()) return 1;
  WritebackBarrier& barrier = within_.disk->writeback_barrier();
  const uint64_t round = options_.joins_shards ? barrier.enter() : 0;
  write_back(files);
  if (options_.joins_shards) barrier.leave(round);
  return 0;
}

// The queued logs are taken to have as many paths as the members.
bool GroupWriteback::share_sync() {
  std::vector<Member*> sharing;
  std::vector<std::vector<SyncPath>> lists;
  size_t paths = 0;
  for (Member& member : std::span(members_).first(size_)) {
    if (!begin_call(member)) continue;
    sharing.push_back(&member);
    paths += lists.emplace_back(std::move(member.paths)).size();
  }
  const bool has_synced = within_.shared->sync(lists, options_.queued_logs * paths / size_);
  for (size_t i = 0; i < sharing.size(); ++i) {
    Member& member = *sharing[i];
    for (const SyncPath& left : lists[i]) member.result = std::min(member.result, -left.failure);
    member.is_shared = has_synced && lists[i].empty();
    member.state = State::kWaiting;
  }
  return has_synced;
}

// A file stays open from the start of its writeback to the end, so its inode cannot be evicted with an error. The sync
// deals with a file that does not open.
void GroupWriteback::write_back(FileSystem& files) {
  struct Started {
    Member& member;
    const Range& range;
    std::optional<OpenFile> file;
  };
  const auto call = [&files](Started& each, Call method) {
    if (!begin_call(each.member)) return;
    if (!each.file) {
      if (Result<OpenFile> file = OpenFile::open(files, each.range.path, OpenMode::kRead))
        each.file.emplace(std::move(*file));
    }
    const Status wrote =
        each.file ? (files.*method)(each.file->fd(), each.range.position, each.range.length) : Status();
    if (!wrote) each.member.result = -wrote.error().code;
    each.member.state = State::kWaiting;
  };
  std::deque<Started> started;
  const auto wait_until = [&](size_t open_files) {
    for (; started.size() > open_files; started.pop_front()) call(started.front(), &FileSystem::write_back);
  };
  for (Member& member : std::span(members_).first(size_)) {
    for (const Range& range : member.ranges) {
      wait_until(options_.max_open_files - 1);
      call(started.emplace_back(Started{member, range, std::nullopt}), &FileSystem::start_write_back);
    }
  }
  wait_until(0);
}

void GroupWriteback::release_members() {
  for (Member& member : std::span(members_).first(size_)) {
    if (State waiting = State::kWaiting; !member.state.compare_exchange_strong(waiting, State::kLeft)) continue;
    member.sync->writeback_result = member.result;
    member.sync->is_shared = member.is_shared;
    if (member.result < 0 && within_.marks) within_.marks->note_failed_sync();
    within_.ready.push_back(*member.sync);
  }
  if (!running()) size_ = 0;
  within_.queue.start();
}

void GroupWriteback::on_done(int32_t result) {
  Loop& loop = within_.queue.loop_;
  loop.timers().cancel(overdue_);
  operation_.end(loop.io().now_ns());
  if (result > 0) within_.queue.note_shared_sync(loop.io().now_ns() - operation_.started_ns());
  release_members();
}

}  // namespace pelton::storage
