#include "storage/log/write/write_gate.h"

#include <algorithm>
#include <utility>

#include "storage/log/core/log_parts.h"
#include "storage/log/write/append_workers.h"
#include "storage/log/write/catch_up.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::storage {
namespace {

constexpr size_t kMinPrunedWriters = 64;

uint64_t queued_bytes(const PendingAppends& pending) {
  uint64_t bytes = pending.newest.bytes + (pending.in_flight != nullptr ? pending.in_flight->batches.bytes : 0);
  for (const QueuedRoll& roll : pending.rolls) bytes += roll.last_batches.bytes;
  return bytes;
}

WriteClass class_of(const Log::Parts& log) {
  return is_catching_up(log) && log.writeback.catch_up_paced ? WriteClass::kCopy : WriteClass::kLive;
}

// Bytes count only while a write, a sync or a writeback is going to take them, so no writer waits for an idle disk.
uint64_t unwritten_bytes_of(const Log::Parts& log) {
  if (!log.access.may(Activity::kBookkeeping)) return 0;
  const bool catches_up = is_catching_up(log);
  const bool in_writeback = catches_up && log.writeback.queue != nullptr;
  if (!log.config.synced() && !in_writeback) return 0;
  LogPosition from = log.sync.durable_end();
  const bool has_work = log.pending && (log.pending->has_queued() || log.pending->has_job());
  if (!has_work && !in_writeback && std::max(log.sync.goal(), log.sync.journal().goal) <= from.offset) return 0;
  const auto written_back = std::pair(log.writeback.segment_base, log.writeback.position);
  if (catches_up && written_back > std::pair(from.segment_base, from.position)) {
    from = {from.offset, written_back.first, written_back.second};
  }
  return log.segments.bytes_between(from, log.offsets.written_end()) + (has_work ? queued_bytes(*log.pending) : 0);
}

}  // namespace

WriteGate::WriteGate(Loop& loop, std::shared_ptr<DiskScheduler> disk, DirectorySync& within, WriteClass kind)
    : loop_(loop),
      disk_(std::move(disk)),
      meter_(within.meter),
      kind_(kind),
      logs_(loop, disk_->write_budget(), *within.health, kind) {}

WriteGate::~WriteGate() { return_ticket(); }

WriteGate* WriteGate::of(Log::Parts& log, WriteClass kind) {
  return UnwrittenLogs::is_stuck(log.unwritten) ? nullptr : find(log, kind);
}

// Page-cache topics keep their bursts, except for copies that are written back anyway.
WriteGate* WriteGate::find(Log::Parts& log, WriteClass kind) {
  DirectorySync* within = log.sync.directory();
  if (within == nullptr || !log.access.may(Activity::kBookkeeping)) return nullptr;
  if (!log.config.synced() && (kind != WriteClass::kCopy || !log.home->scheduler->pacing(log.storage.loop.now_ns()))) {
    return nullptr;
  }
  std::unique_ptr<WriteGate>& gate = within->gates[std::to_underlying(kind)];
  if (!gate) gate = std::make_unique<WriteGate>(log.storage.loop, log.home->scheduler, *within, kind);
  return gate.get();
}

void WriteGate::set_unwritten(Log::Parts& log, uint64_t bytes, bool written) {
  logs_.set(log.unwritten, bytes, written);
  if (kind_ == WriteClass::kLive) meter_.set_waiting(logs_.bytes(), loop_.now_ns());
}

void WriteGate::count_append(Log::Parts& log, uint64_t bytes) {
  if (!log.config.synced()) return;
  UnwrittenShare& share = log.unwritten;
  if (share.gate == nullptr) share.gate = find(log, class_of(log));
  if (share.gate == nullptr) return;
  share.gate->set_unwritten(log, share.bytes + bytes, /*written=*/false);
  if (!is_catching_up(log)) share.gate->meter_.note_append(log, bytes);
}

// A log moves to the other gate when it begins or ceases to be a copy.
void WriteGate::recount(Log::Parts& log) {
  const uint64_t bytes = unwritten_bytes_of(log);
  UnwrittenShare& share = log.unwritten;
  if (bytes < share.bytes) share.gate->set_unwritten(log, bytes, /*written=*/true);
  WriteGate* gate = bytes > 0 ? find(log, class_of(log)) : nullptr;
  if (gate != share.gate) forget(log);
  share.gate = gate;
  // count_append() has not seen these bytes, so they are from before the topic became synced.
  if (bytes > share.bytes && log.config.synced()) share.may_be_clean = true;
  if (gate != nullptr) gate->set_unwritten(log, bytes, /*written=*/false);
}

void WriteGate::forget(Log::Parts& log) {
  if (WriteGate* gate = std::exchange(log.unwritten.gate, nullptr)) gate->set_unwritten(log, 0, /*written=*/false);
}

bool WriteGate::has_room(uint64_t bytes, uint64_t ticket) const {
  return budget().has_room(kind_, bytes, ticket) || logs_.is_disk_hung();
}

// A bound that has grown beyond the horizon does not make more writers small.
uint64_t WriteGate::allowance() const {
  const uint64_t horizons = std::max<uint64_t>(budget().time_for(budget().bound()) / budget().horizon_ns(), 1);
  return std::max(budget().bound() / horizons, budget().min_bound()) / WriteBudget::kUnits;
}

// The virtual time also advances by one allowance in each horizon, because the large writers may be on other shards.
uint64_t& WriteGate::finish_of(uint64_t writer) {
  const auto passed_ns = static_cast<double>(loop_.now_ns() - advanced_ns_);
  const auto earned = static_cast<double>(allowance()) * passed_ns / static_cast<double>(budget().horizon_ns());
  if (earned >= 1) {
    virtual_time_ += static_cast<uint64_t>(earned);
    advanced_ns_ = loop_.now_ns();
  }
  if (finishes_.size() >= prune_size_) {
    boost::unordered::erase_if(finishes_, [this](const auto& entry) { return entry.second <= virtual_time_; });
    prune_size_ = (2 * finishes_.size()) + kMinPrunedWriters;
  }
  uint64_t& finish = finishes_[writer];
  finish = std::max(finish, virtual_time_);
  return finish;
}

bool WriteGate::admit(uint64_t writer, uint64_t bytes) {
  if (waiters_.empty() && has_room(bytes, ticket_ ? ticket_->number : UINT64_MAX)) return true;
  uint64_t& finish = finish_of(writer);
  if (finish + bytes > virtual_time_ + allowance() || !budget().take_reserve(bytes, loop_.now_ns())) return false;
  finish += bytes;
  return true;
}

bool WriteGate::exceeds_bound_by(uint64_t bytes) const {
  return budget().unwritten_bytes() > budget().bound() + bytes && !has_room(0);
}

void WriteGate::wait(uint64_t writer, uint64_t bytes, Waiter& waiter) {
  uint64_t& finish = finish_of(writer);
  waiter.start_ = std::exchange(finish, finish + bytes);
  waiter.bytes_ = bytes;
  waiters_.insert(waiter);
  hold_ticket();
  poll_soon();
}

void WriteGate::expect(uint64_t bytes) {
  logs_.expect(bytes);
  poll_soon();
}

void WriteGate::poll_soon() {
  if (!poll_.active()) loop_.timers().start(poll_, loop_.now_ns() + 1);
}

void WriteGate::poll() {
  if (logs_.fade_expected()) poll_soon();
  for (WorkStep step(loop_.budget()); !waiters_.empty() && !step.must_yield();) {
    Waiter& first = *waiters_.begin();
    const Ticket& ticket = hold_ticket();
    // A shard that is ahead in the line may be blocked.
    const bool is_overdue = loop_.now_ns() >= ticket.taken_ns + patience::kBound.silent_ns();
    if (!is_overdue && !has_room(first.bytes_, ticket.number)) break;
    first.unlink();
    virtual_time_ = std::max(virtual_time_, first.start_);
    expect(first.bytes_);
    return_ticket();
    first.on_admitted_();
  }
  waiters_.empty() ? return_ticket() : poll_soon();
}

const WriteGate::Ticket& WriteGate::hold_ticket() {
  const uint64_t bytes = waiters_.begin()->bytes_;
  return ticket_ ? *ticket_ : ticket_.emplace(Ticket{budget().take_ticket(kind_, bytes), bytes, loop_.now_ns()});
}

void WriteGate::return_ticket() {
  if (ticket_) budget().return_ticket(kind_, ticket_->bytes);
  ticket_.reset();
}

}  // namespace pelton::storage
