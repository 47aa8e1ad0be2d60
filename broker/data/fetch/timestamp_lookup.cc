#include "broker/data/fetch/timestamp_lookup.h"

#include "broker/core/common/helper_context.h"
#include "broker/data/produce/produce_shard.h"
#include "broker/replica/partition/partition_set.h"

namespace pelton::broker {
namespace {

using proto::ErrorCode;
using storage::TimestampOffset;
using storage::TimestampSearch;

constexpr TimestampSearch::Limits kInline{
    .headers = 512, .batch = ProduceShard::kInlineBatch, .output = ProduceShard::kInlineOutput};
// What a search at once is counted as, of what a shard may decompress in one turn.
constexpr size_t kInlineCost = ProduceShard::kInlinePerTurn / 16;

}  // namespace

TimestampLookup::TimestampLookup(BrokerShard& here, ProduceShard& produce, Partition& partition, const HelperTurn& turn,
                                 void* owner,
                                 Done done)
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

bool TimestampLookup::start(int64_t timestamp, const storage::LogPosition& upper) {
  timestamp_ = timestamp;
  upper_ = upper;
  return go_on();
}

bool TimestampLookup::go_on() {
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
  // It may be gone since the last step.
  Partition* partition = here_.partitions->find(topic_id_, index_);
  if (partition == nullptr || partition->retired()) {
    found_ = std::unexpected(ErrorCode::kNotLeaderOrFollower);
    search_.reset();
    return Next::kEnd;
  }
  storage::Log& log = partition->log();
  int64_t searched = search_ ? search_->segment_end : -1;
  Result<std::optional<TimestampSearch>, ErrorCode> next;
  bool there = run_lookup(here_.storage, cold_, this, &TimestampLookup::on_cold_read, [&] {
    next =
        timestamp_ == kLargest ? log.search_max_timestamp(upper_) : log.search_timestamp(timestamp_, upper_, searched);
  });
  if (!there) return Next::kLater;
  if (!next || !*next || (timestamp_ == kLargest && search_)) {
    found_ = next ? Found(TimestampOffset{}) : std::unexpected(next.error());
    search_.reset();
    return Next::kEnd;
  }
  search_ = std::move(**next);
  // The prefix gives the searches of each log directory a lane of their own, so that no roll waits behind them.
  queue_ = "search:" + log.directory();
  return Next::kSegment;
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
  search_.reset();  // the answer may be long in leaving, and a segment that is pinned stays open
  return true;
}

// The partition is told of a disk that failed, as by lookups of its log.
ErrorCode TimestampLookup::refused(SysError error) {
  if (error.code == EBADMSG) return ErrorCode::kCorruptMessage;
  Partition* partition = here_.partitions->find(topic_id_, index_);
  if (partition != nullptr && storage::says_disk_failed(error)) partition->on_read_failed(error);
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
  if (take_step()) return done_(owner_);
  if (search_->position < search_->end) return prefetch();
  searching_ = false;
  resume();
}

}  // namespace pelton::broker
