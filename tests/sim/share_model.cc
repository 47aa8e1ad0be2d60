#include "tests/sim/share_model.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

namespace pelton::sim {
namespace {

// A broker that was paused or cut off may serve a fetch this long after its client has given up.
constexpr uint64_t kLateFetchNs = 10 * kSecond;

// The broker's timers count in whole milliseconds.
uint64_t earliest_expiry(const SharePartition& partition, uint64_t sent_ns) {
  return sent_ns + static_cast<uint64_t>(partition.group->lock_ms - 1) * kMilli;
}

}  // namespace

std::string SharePartition::to_string() const { return fmt::format("group {}, {}-{}", group->id, topic->name, index); }

void ShareModel::fail(const SharePartition& partition, int64_t offset, const std::string& what) {
  breach_(fmt::format("{} offset {}: {}", partition.to_string(), offset, what));
}

bool ShareModel::may_be_replaced(const SharePartition& partition, uint64_t since_ns) const {
  return !partition.topic->synced && last_loss_ns_ != 0 && last_loss_ns_ >= since_ns;
}

bool ShareModel::may_inherit_state(const SharePartition& partition) const {
  return partition.topic->replicated && may_be_replaced(partition, 0);
}

uint64_t ShareModel::open_session() {
  alive_until_ns_.push_back(0);
  return alive_until_ns_.size() - 1;
}

// ---------------------------------------------------------------- deliveries

void ShareModel::delivered(const SharePartition& partition, int64_t offset, int16_t count, const LogRecord* record,
                           const Request& request) {
  ++deliveries_;
  last_delivery_ns_ = world_.now_ns();
  if (count < 1 || count > partition.group->delivery_limit) {
    return fail(partition, offset, fmt::format("delivery {} of at most {}", count, partition.group->delivery_limit));
  }
  if (record == nullptr && !partition.topic->shrinks) return fail(partition, offset, "acquired without its record");
  if (record == nullptr || record->control) return;
  if (record->transactional && partition.group->read_committed) {
    transactions_.ended(record->id.value().producer, true, "a read_committed share fetch");
  }
  Delivery next{.request = request,
                .received_ns = world_.now_ns(),
                .expires_ns = earliest_expiry(partition, request.sent_ns),
                .count = count,
                .id = record->id};
  Record& known = partitions_[partition].records[offset];
  if (!known.deliveries.empty() && may_be_replaced(partition, known.deliveries.back().request.sent_ns)) {
    known = {.possible_accepts = known.possible_accepts, .possible_rejects = known.possible_rejects};
  }
  check_redelivery(partition, offset, known, next);
  known.deliveries.push_back(next);
}

void ShareModel::check_redelivery(const SharePartition& partition, int64_t offset, const Record& record,
                                  const Delivery& next) {
  if (next.request.term == 0) return;
  if (record.finished_ns <= next.request.sent_ns && !may_be_replaced(partition, record.finished_ns)) {
    return fail(partition, offset,
                fmt::format("delivered again, although it was finished at {} us", record.finished_ns / kMicro));
  }
  for (const Delivery& earlier : record.deliveries) {
    bool same_term = earlier.request.term == next.request.term && earlier.received_ns <= next.request.sent_ns;
    if (earlier.count < next.count || !(same_term || earlier.released_ns <= next.request.sent_ns)) continue;
    return fail(partition, offset,
                fmt::format("delivery {} follows delivery {} at {} us", next.count, earlier.count,
                            earlier.received_ns / kMicro));
  }
}

bool ShareModel::has_delivered(const SharePartition& partition) const {
  auto found = partitions_.find(partition);
  return found != partitions_.end() && !found->second.records.empty();
}

void ShareModel::lost_fetch(const SharePartition& partition, uint64_t sent_ns) {
  partitions_[partition].lost_fetches.push_back({.sent_ns = sent_ns, .noticed_ns = world_.now_ns()});
}

void ShareModel::saw_start_offset(const SharePartition& partition, int64_t offset) {
  partitions_[partition].start_offsets.emplace_back(world_.now_ns(), offset);
}

// ---------------------------------------------------------------- acknowledgements

ShareModel::Delivery* ShareModel::last_delivery(Record& record, uint64_t session) {
  for (Delivery& delivery : std::views::reverse(record.deliveries)) {
    if (delivery.request.session == session) return &delivery;
  }
  return nullptr;
}

ShareModel::Delivery* ShareModel::held_lock(Record& record, const Request& request) const {
  Delivery* delivery = last_delivery(record, request.session);
  bool held = delivery != nullptr && request.term != 0 && delivery->request.term == request.term &&
              world_.now_ns() < delivery->expires_ns && delivery->given_up_ns >= request.sent_ns;
  return held ? delivery : nullptr;
}

void ShareModel::acknowledging(const SharePartition& partition, int64_t offset, Acknowledgement type,
                               uint64_t session) {
  Record& record = partitions_[partition].records[offset];
  if (type == Acknowledgement::kAccept) ++record.possible_accepts;
  if (type == Acknowledgement::kReject) ++record.possible_rejects;
  Delivery* delivery = last_delivery(record, session);
  if (delivery == nullptr || type == Acknowledgement::kRenew) return;
  delivery->given_up_ns = std::min(delivery->given_up_ns, world_.now_ns());
}

// An acknowledgement below the start offset succeeds and changes nothing, so success does not prove a lock.
void ShareModel::confirmed(const SharePartition& partition, int64_t offset, Acknowledgement type,
                           const Request& request) {
  Record& record = partitions_[partition].records[offset];
  Delivery* lock = held_lock(record, request);
  if (type == Acknowledgement::kAccept || type == Acknowledgement::kReject) {
    ++confirmations_;
    if (may_be_replaced(partition, request.sent_ns)) return;
    record.finished_ns = std::min(record.finished_ns, lock != nullptr ? request.sent_ns : world_.now_ns());
    if (lock != nullptr) record.outcome = type;
  } else if (lock != nullptr && type == Acknowledgement::kRelease) {
    lock->released_ns = world_.now_ns();
  } else if (lock != nullptr && type == Acknowledgement::kRenew) {
    world_.count(Fault::kRenewedLock);
    lock->expires_ns = earliest_expiry(partition, request.sent_ns);
  }
}

void ShareModel::refused(const SharePartition& partition, const std::map<int64_t, Acknowledgement>& acknowledgements,
                         const Request& request) {
  bool all_held = true;
  for (const auto& [offset, type] : acknowledgements) {
    Record& record = partitions_[partition].records[offset];
    if (type == Acknowledgement::kAccept) --record.possible_accepts;
    if (type == Acknowledgement::kReject) --record.possible_rejects;
    all_held = all_held && held_lock(record, request) != nullptr;
  }
  world_.count(Fault::kStaleAcknowledgement);
  if (!all_held || partition.topic->shrinks) return;
  fail(partition, acknowledgements.begin()->first,
       "the acknowledgement is refused, although the member holds the locks");
}

// ---------------------------------------------------------------- the end

void ShareModel::saw_dead_letter(const SharePartition& partition, int64_t offset, int16_t count,
                                 std::optional<RecordId> copy) {
  Record& record = partitions_[partition].records[offset];
  record.has_dead_letter = true;
  world_.count(record.possible_rejects > 0 ? Fault::kRejectedRecord : Fault::kExhaustedRecord);
  if (partition.topic->shrinks || may_be_replaced(partition, 0)) return;
  if (record.outcome == Acknowledgement::kAccept) return fail(partition, offset, "accepted, but has a dead letter");
  if (record.possible_rejects == 0 && count != partition.group->delivery_limit) {
    return fail(partition, offset, fmt::format("a dead letter after {} deliveries, without a rejection", count));
  }
  if (copy &&
      (!partition.group->copies_dead_letters || (!record.deliveries.empty() && copy != record.deliveries[0].id))) {
    fail(partition, offset, "the dead letter has a wrong value");
  }
}

// A lost response can contain the record only between its creation and the time when the start offset has passed it.
int ShareModel::most_deliveries(const SharePartition& partition, const LogRecord& stored) {
  Partition& known = partitions_[partition];
  uint64_t created_ns = may_inherit_state(partition) ? 0 : World::time_ns_of(stored.timestamp_ms);
  uint64_t passed_ns = kNever;
  for (const auto& [seen_ns, start_offset] : std::views::reverse(known.start_offsets)) {
    if (start_offset <= stored.offset) break;
    passed_ns = seen_ns;
  }
  int count = 0;
  for (const Delivery& delivery : known.records[stored.offset].deliveries) count = std::max<int>(count, delivery.count);
  for (const LostFetch& fetch : known.lost_fetches) {
    if (fetch.sent_ns < passed_ns && fetch.noticed_ns + kLateFetchNs > created_ns) ++count;
  }
  return count;
}

bool ShareModel::is_finished(const SharePartition& partition, const LogRecord& stored) {
  const Record& record = partitions_[partition].records[stored.offset];
  bool needs_letter = partition.group->has_dead_letters && !partition.topic->shrinks && !may_inherit_state(partition);
  bool was_seen = may_inherit_state(partition) || std::ranges::count(record.deliveries, stored.id, &Delivery::id) > 0;
  if (needs_letter && record.outcome == Acknowledgement::kReject) return record.has_dead_letter;
  if (was_seen && record.possible_accepts > 0) return true;
  if (needs_letter && !record.has_dead_letter) return false;
  return (was_seen && record.possible_rejects > 0) ||
         most_deliveries(partition, stored) >= partition.group->delivery_limit;
}

// A group also passes markers and aborted records, which leave no delivery. Its start offset stems from a lost history
// if it was above the record before that was created, or if it is above the end of the log.
bool ShareModel::was_passed_in_lost_history(const SharePartition& partition, const LogRecord& stored, int64_t log_end) {
  if (!may_inherit_state(partition)) return false;
  return std::ranges::any_of(partitions_[partition].start_offsets, [&](const auto& seen) {
    const auto [seen_ns, start_offset] = seen;
    return start_offset > log_end || (start_offset > stored.offset && seen_ns < World::time_ns_of(stored.timestamp_ms));
  });
}

// Replicas remove records independently, and a crash can undo a removal. A topic that shrinks may therefore still have
// records that the group has rightly skipped, and only its last record shows that the group has kept up.
std::string ShareModel::unfinished(const SharePartition& partition, const std::vector<LogRecord>& log) {
  for (const LogRecord& stored : log) {
    if (stored.control || !stored.id || (partition.topic->shrinks && &stored != &log.back())) continue;
    bool aborted = stored.transactional && !transactions_.is_committed(stored.id->producer);
    if ((aborted && partition.group->read_committed) || is_finished(partition, stored)) continue;
    if (was_passed_in_lost_history(partition, stored, log.back().offset + 1)) continue;
    const Record& record = partitions_[partition].records[stored.offset];
    return fmt::format("{} offset {} is skipped or lacks its dead letter ({} deliveries, {} accepts, {} rejects)",
                       partition.to_string(), stored.offset, record.deliveries.size(), record.possible_accepts,
                       record.possible_rejects);
  }
  return {};
}

void ShareModel::compare(const SharePartition& partition, const std::vector<LogRecord>& log) {
  for (const LogRecord& stored : log) {
    for (const Delivery& delivery : partitions_[partition].records[stored.offset].deliveries) {
      bool may_differ = may_be_replaced(partition, delivery.request.term == 0 ? 0 : delivery.request.sent_ns);
      if (delivery.id != stored.id && !may_differ)
        return fail(partition, stored.offset, "another record was delivered");
    }
  }
}

// The broker releases a session's locks when its connection ends, which the client learns later. So a lock is certain
// only up to the last request that the session has served, and this check has to wait for the end of the run.
void ShareModel::check_locks() {
  auto end_ns = [this](const Delivery& lock) {
    return std::min({lock.expires_ns, lock.given_up_ns, alive_until_ns_[lock.request.session]});
  };
  for (const auto& [partition, known] : partitions_) {
    for (const auto& [offset, record] : known.records) {
      for (auto later = record.deliveries.begin(); later != record.deliveries.end(); ++later) {
        auto overlaps = [&](const Delivery& earlier) {
          return earlier.request.term != 0 && earlier.request.term == later->request.term &&
                 later->received_ns < std::min(end_ns(earlier), end_ns(*later));
        };
        if (std::none_of(record.deliveries.begin(), later, overlaps)) continue;
        return fail(partition, offset, fmt::format("two members hold its lock at {} us", later->received_ns / kMicro));
      }
    }
  }
}

}  // namespace pelton::sim
