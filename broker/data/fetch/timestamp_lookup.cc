#include "broker/data/fetch/timestamp_lookup.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "broker/core/common/helper_context.h"
#include "broker/data/fetch/remote_waiter.h"
#include "broker/data/produce/produce_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "broker/replica/remote_cache/remote_reader.h"
#include "reactor/base/duration.h"
#include "storage/log/core/log_findings.h"
#include "storage/log/core/log_reader.h"
#include "storage/segment/segment.h"

namespace pelton::broker {
namespace {

using proto::ErrorCode;
using storage::TimestampOffset;
using storage::TimestampSearch;

constexpr TimestampSearch::Limits kInline{
    .headers = 512, .batch = ProduceShard::kInlineBatch, .output = ProduceShard::kInlineOutput};
// What a search at once is counted as, of what a shard may decompress in one turn.
constexpr size_t kInlineCost = ProduceShard::kInlinePerTurn / 16;

// Returns false if the result may lie in a range that consumers wait for, and then counts as a waiting reader. The time
// indexes have ruled out the segments before `searched`, so their damage delays a lookup only for the first attempt of
// its repair.
bool admit_lookup(Partition& partition, storage::OffsetRange searched) {
  if (!partition.is_replicated()) return true;
  const storage::Log& log = partition.log();
  const bool first_attempt = partition.replica()->condition().gaps().state() == GapSearch::State::kSearching;
  for (auto gap = log.findings().gap_from(0); gap && gap->begin < searched.end;
       gap = log.findings().gap_from(gap->end)) {
    const bool matters = first_attempt || gap->end > searched.begin || log.findings().missing_from(gap->begin) == gap;
    if (matters && !partition.replica()->admit_reader(gap->begin, -1)) return false;
  }
  return true;
}

}  // namespace

TimestampLookup::TimestampLookup(BrokerShard& here, ProduceShard& produce, Partition& partition, const HelperTurn& turn,
                                 void* owner, Done done)
    : here_(here),
      produce_(produce),
      topic_id_(partition.topic_id()),
      index_(partition.id().partition),
      turn_(turn),
      owner_(owner),
      done_(done),
      job_(HelperJob::bind<&TimestampLookup::work, &TimestampLookup::worked>(this)),
      later_turn_(Message::bind<&TimestampLookup::on_later_turn>(this)) {}

TimestampLookup::~TimestampLookup() {
  if (prefetching_) here_.storage.files->work().cancel(queue_, this);
}

void TimestampLookup::include_remote(RemoteReader* remote, int64_t timeout_ms) {
  remote_ = remote;
  if (timeout_ms <= 0) timeout_ms = here_.config.remote.list_offsets_timeout_ms;
  remote_deadline_ns_ = here_.shard.loop().now_ns() + ns_of_ms(timeout_ms);
}

bool TimestampLookup::start(int64_t timestamp, const storage::LogPosition& upper) {
  timestamp_ = timestamp;
  upper_ = upper;
  return go_on();
}

bool TimestampLookup::go_on() {
  while (run_search()) {
    if (!begin_next_search()) return true;
  }
  return false;
}

// The metadata gives a ceiling for the remote timestamps, and the first search normally finds a record with it. If
// DeleteRecords or an unclean election has removed that record, further searches bisect the range.
bool TimestampLookup::begin_next_search() {
  if (!found_ || (timestamp_ != kLargest && !largest_)) return false;
  searching_ = false;
  searched_to_ = -1;
  if (!largest_) {
    Partition* partition = here_.partitions->find(topic_id_, index_);
    if (partition == nullptr || !is_only_remote(partition->log(), partition->log().log_start_offset())) return false;
    largest_ = Largest{*found_, std::max<int64_t>(found_->timestamp, 0)};
    return true;
  }
  auto& [best, floor, ceiling] = *largest_;
  if (found_->offset >= 0) {
    if (found_->timestamp >= ceiling) return false;
    best = *found_;
    floor = std::max(best.timestamp, timestamp_) + 1;
  } else if (timestamp_ != kLargest) {
    ceiling = timestamp_ - 1;
  }
  found_ = best;
  timestamp_ = timestamp_ == kLargest ? ceiling : std::midpoint(floor, ceiling);
  return floor <= ceiling;
}

bool TimestampLookup::run_search() {
  while (true) {
    if (!searching_) {
      Next next = find_segment();
      if (next != Next::kSegment) return next == Next::kEnd;
      searching_ = true;
    }
    bool far_off = cold_ && cold_->gives_up();
    if (far_off || !produce_.may_work_inline(here_.shard.loop().now_ns(), kInlineCost)) break;
    if (!search_inline()) return false;
    if (step_ && !*step_) break;
    searching_ = false;
    if (take_step()) return true;
  }
  prefetch();
  return false;
}

TimestampLookup::Next TimestampLookup::find_segment() {
  if (search_) searched_to_ = search_->segment_end;
  end_search();
  // It may be gone since the last step.
  Partition* partition = here_.partitions->find(topic_id_, index_);
  if (partition == nullptr || partition->retired()) {
    found_ = std::unexpected(ErrorCode::kNotLeaderOrFollower);
    return Next::kEnd;
  }
  if (timestamp_ == kLargest && largest_) return find_ceiling(*partition);
  storage::Log& log = partition->log();
  if (timestamp_ != kLargest && is_only_remote(log, std::max(searched_to_, log.log_start_offset()))) {
    if (const std::optional<Next> remote = find_remote(*partition)) return *remote;
  }
  Result<std::optional<TimestampSearch>, ErrorCode> next;
  bool there = run_lookup(here_.storage, cold_, this, &TimestampLookup::on_cold_read, [&] {
    next = timestamp_ == kLargest ? log.reader().search_max_timestamp(upper_)
                                  : log.reader().search_timestamp(timestamp_, upper_, searched_to_);
  });
  if (!there) return Next::kLater;
  storage::OffsetRange searched{upper_.offset, upper_.offset};
  if (next && *next) searched.begin = (*next)->pin.segment().base_offset();
  if (next && *next && timestamp_ != kLargest) {
    // A segment's end includes the missing segments after it.
    const std::optional<storage::OffsetRange> missing = log.findings().missing_from(searched.begin);
    searched.end = std::min((*next)->segment_end, missing ? missing->begin : INT64_MAX);
  }
  if (!admit_lookup(*partition, searched)) next = std::unexpected(ErrorCode::kKafkaStorageError);
  if (!next || !*next || (timestamp_ == kLargest && searched_to_ >= 0)) {
    found_ = next ? Found(TimestampOffset{}) : std::unexpected(next.error());
    return Next::kEnd;
  }
  search_ = std::move(**next);
  // The prefix gives the searches of each log directory a lane of their own, so that no roll waits behind them.
  queue_ = "search:" + log.directory();
  return Next::kSegment;
}

std::optional<TimestampLookup::Next> TimestampLookup::find_remote(Partition& partition) {
  if (remote_ == nullptr) {
    found_ = std::unexpected(ErrorCode::kKafkaStorageError);
    return Next::kEnd;
  }
  const storage::Log& log = partition.log();
  const int64_t local_start = log.local_log_start_offset();
  searched_to_ = std::max(searched_to_, log.log_start_offset());
  if (auto skipped = remote_->skip_older(partition, timestamp_, searched_to_); !skipped)
    return wait_for_store(partition, skipped.error());
  const RemoteRead request{searched_to_, {.offset = std::min(upper_.offset, local_start)}, UINT32_MAX};
  RemoteResult<RemoteSlice> found;
  const auto read = [&] { found = remote_->read(partition, request); };
  if (!run_lookup(here_.storage, cold_, this, &TimestampLookup::on_cold_read, read)) return Next::kLater;
  if (!found) return wait_for_store(partition, found.error());
  if (found->slice.length == 0) {
    searched_to_ = local_start;
    return std::nullopt;
  }
  cache_pin_ = std::move(found->slice.cache_pin);
  search_.emplace();
  search_->files = here_.storage.files.get();
  search_->file = found->slice.file;
  search_->segment_end = found->next_offset;
  search_->position = found->slice.position;
  search_->end = found->slice.position + found->slice.length;
  search_->timestamp = timestamp_;
  search_->from_offset = log.log_start_offset();
  queue_ = "search:" + log.directory();
  return Next::kSegment;
}

TimestampLookup::Next TimestampLookup::find_ceiling(Partition& partition) {
  if (remote_ == nullptr) {
    found_ = std::unexpected(ErrorCode::kKafkaStorageError);
    return Next::kEnd;
  }
  found_ = TimestampOffset{};
  searched_to_ = std::max(searched_to_, partition.log().log_start_offset());
  const RemoteResult<void> raised = remote_->raise_to_largest(partition, largest_->ceiling, searched_to_);
  return raised ? Next::kEnd : wait_for_store(partition, raised.error());
}

TimestampLookup::Next TimestampLookup::wait_for_store(Partition& partition, RemoteWait wait) {
  if (wait->error == ErrorCode::kKafkaStorageError) {
    found_ = std::unexpected(wait->error);
  } else if (here_.stopping || here_.shard.loop().now_ns() >= remote_deadline_ns_) {
    found_ = std::unexpected(here_.stopping ? ErrorCode::kNotLeaderOrFollower : ErrorCode::kRequestTimedOut);
  } else {
    has_waited_for_store_ = true;
    remote_waiter_ = std::make_unique<RemoteWaiter>(here_, partition, std::move(wait), remote_deadline_ns_, [this] {
      remote_waiter_.reset();
      resume();
    });
    return Next::kLater;
  }
  return Next::kEnd;
}

void TimestampLookup::end_search() {
  search_.reset();
  cache_pin_.reset();
}

bool TimestampLookup::search_inline() {
  produce_.worked_inline(kInlineCost);
  return run_lookup(here_.storage, cold_, this, &TimestampLookup::on_cold_read,
                    [this] { step_ = search_->run(kInline, &produce_.contexts()); });
}

void TimestampLookup::on_cold_read(void* self) { static_cast<TimestampLookup*>(self)->resume(); }

void TimestampLookup::resume() {
  if (go_on()) done_(owner_);
}

// True: the step has ended the lookup.
bool TimestampLookup::take_step() {
  if (!step_) {
    found_ = std::unexpected(refused(step_.error()));
  } else if (!*step_) {
    // More output than any batch may have.
    found_ = std::unexpected(ErrorCode::kCorruptMessage);
  } else if ((*step_)->offset >= 0) {
    found_ = **step_;
  } else {
    return false;
  }
  end_search();  // the answer may be long in leaving, and a segment that is pinned stays open
  return true;
}

// The partition is told of a disk that failed, as by lookups of its log.
ErrorCode TimestampLookup::refused(SysError error) {
  Partition* partition = here_.partitions->find(topic_id_, index_);
  if (partition != nullptr && !cache_pin_ && search_) {
    storage::Log& log = partition->log();
    log.report_read_error(std::min(search_->segment_end, log.written_end().offset) - 1, error);
  }
  if (error.code == EBADMSG) return ErrorCode::kCorruptMessage;
  if (partition != nullptr && !cache_pin_ && storage::says_disk_failed(error)) partition->on_read_failed(error);
  return ErrorCode::kKafkaStorageError;
}

// Other threads have no part in what lookups of this shard share.
void TimestampLookup::prefetch() {
  search_->files = &here_.shard.io().files();
  prefetching_ = true;
  here_.storage.files->work().run(
      queue_, this, [this](FileSystem&) { return search_->prefetch(); },
      [this](Status outcome) { on_prefetched(outcome); });
}

void TimestampLookup::on_prefetched(Status outcome) {
  prefetching_ = false;
  if (outcome && search_->prefetched_bytes > 0) return hand_over();
  step_ = outcome ? Step(TimestampOffset{}) : std::unexpected(outcome.error());
  continue_off_shard();
}

void TimestampLookup::hand_over() {
  if (!here_.helpers->submit(here_.shard, job_, turn_)) here_.shard.send(here_.shard.id(), later_turn_);
}

void TimestampLookup::on_later_turn(Shard&) { hand_over(); }

void TimestampLookup::work(HelperContext& context) {
  step_ = search_->run_prefetched(&static_cast<BrokerHelperContext&>(context).codecs);
}

void TimestampLookup::worked(Shard&) { continue_off_shard(); }

void TimestampLookup::continue_off_shard() {
  cold_.reset();
  if (take_step()) return begin_next_search() ? resume() : done_(owner_);
  if (search_->position < search_->end) return prefetch();
  searching_ = false;
  resume();
}

}  // namespace pelton::broker
