#include "broker/data/partition_client/local_leader.h"

#include <memory>
#include <utility>

#include "broker/data/partition_client/source_reader.h"
#include "broker/data/produce/warm_append.h"
#include "broker/replica/partition/earlier_writes.h"
#include "broker/replica/partition/leader_check.h"
#include "broker/replica/partition/log_opener.h"

namespace pelton::broker {
namespace {

proto::ErrorCode check_readable(Partition* partition) {
  if (const proto::ErrorCode error = check_leader(partition); error != proto::ErrorCode::kNone) return error;
  return is_end_uncertain(*partition) ? proto::ErrorCode::kOffsetNotAvailable : proto::ErrorCode::kNone;
}

}  // namespace

struct LocalLeader::Append {
  Append(LocalLeader& leader, ReplicaKey key, CallReply<Outcome> its_reply)
      : owner(leader), reply(its_reply), here(&leader.here_), topic_id(key.topic_id), index(key.index) {}

  LocalLeader& owner;
  CallReply<Outcome> reply;
  std::list<Append>::iterator position;
  std::vector<uint8_t> batch;
  // WarmAppend uses the remaining members.
  BrokerShard* here;
  Uuid topic_id;
  int32_t index;
  Partition* partition = nullptr;
  std::unique_ptr<storage::ColdRead> cold;
  CommitWaiter waiter;
  proto::ErrorCode error = proto::ErrorCode::kNone;
};

struct LocalLeader::Read {
  Read(BrokerShard& here, ReplicaKey key) : reader(here, nullptr, key.topic_id, key.index) {}

  SourceReader reader;
  bool finished = false;
};

LocalLeader::LocalLeader(BrokerShard& here) : here_(here) {}

LocalLeader::~LocalLeader() = default;

// An unopened log gives a retriable error, and is open when the caller tries again.
Partition* LocalLeader::find_and_start_opening(ReplicaKey key) {
  LogOpener& opener = here_.partitions->opener();
  if (opener.must_wait(key.topic_id, key.index)) opener.when_open(key.topic_id, key.index, [] {});
  return here_.partitions->find(key.topic_id, key.index);
}

void LocalLeader::produce(ReplicaKey key, std::vector<uint8_t> batch, CallReply<Outcome> reply) {
  Partition* partition = find_and_start_opening(key);
  if (const proto::ErrorCode error = check_leader(partition); error != proto::ErrorCode::kNone) return reply({error});
  Append& pending = appends_.emplace_front(*this, key, reply);
  pending.position = appends_.begin();
  pending.batch = std::move(batch);
  if (WarmAppend<Append, &append, &finish_append>::start(pending, *partition)) finish_append(pending);
}

// Returns whether the append has failed. Otherwise its waiter finishes it.
bool LocalLeader::append(Append& pending, Partition& partition) {
  if (partition.under_min_isr()) {
    pending.error = proto::ErrorCode::kNotEnoughReplicas;
    return true;
  }
  const storage::AppendResult appended =
      partition.append(pending.batch, storage::AppendOrigin::kClient, pending.here->shard.loop().wall_ms());
  pending.error = appended.error;
  if (pending.error != proto::ErrorCode::kNone) return true;
  pending.waiter.offset = appended.last_offset + 1;
  pending.waiter.done = [](void* owner, proto::ErrorCode error) {
    auto& committed = *static_cast<Append*>(owner);
    committed.error = error;
    finish_append(committed);
  };
  partition.wait_committed(pending.waiter);
  return false;
}

void LocalLeader::finish_append(Append& pending) {
  pending.reply({pending.error});
  pending.owner.appends_.erase(pending.position);
}

void LocalLeader::read(ReplicaKey key, int64_t offset, int32_t max_bytes, CallReply<Outcome> reply) {
  using proto::ErrorCode;
  reads_.remove_if([](const Read& each) { return each.finished; });
  if (here_.stopping) return reply({ErrorCode::kNotLeaderOrFollower});
  Partition* partition = find_and_start_opening(key);
  if (const ErrorCode error = check_readable(partition); error != ErrorCode::kNone) return reply({error});
  if (offset < partition->log().log_start_offset()) return reply({ErrorCode::kOffsetOutOfRange});
  Read& pending = reads_.emplace_back(here_, key);
  auto on_read = [&pending, reply](ErrorCode error, std::vector<uint8_t> batches) {
    pending.finished = true;
    reply({.error = error, .batches = std::move(batches)});
  };
  pending.reader.read(offset, static_cast<uint32_t>(max_bytes), on_read);
}

void LocalLeader::list_offset(ReplicaKey key, PartitionClient::OffsetQuery query, CallReply<Outcome> reply) {
  LogOpener& opener = here_.partitions->opener();
  if (!query.wait_until_open || !opener.must_wait(key.topic_id, key.index))
    return report_after_earlier_writes(key, query.position, reply);
  opener.when_open(key.topic_id, key.index,
                   [this, key, query, reply] { report_after_earlier_writes(key, query.position, reply); });
}

// Another broker would wait in the same way, because it gets the query as a consumer's ListOffsets.
void LocalLeader::report_after_earlier_writes(ReplicaKey key, PartitionClient::Position position,
                                              CallReply<Outcome> reply) {
  Partition* partition = find_and_start_opening(key);
  if (position == PartitionClient::Position::kLogStart || partition == nullptr ||
      !EarlierWrites::are_pending(here_, *partition))
    return report_offset(key, position, reply);
  const auto wait = offset_waits_.emplace(offset_waits_.end());
  *wait = std::make_unique<EarlierWrites>(here_, *partition, [this, wait, key, position, reply](int64_t) {
    offset_waits_.erase(wait);
    report_offset(key, position, reply);
  });
}

void LocalLeader::report_offset(ReplicaKey key, PartitionClient::Position position, CallReply<Outcome> reply) {
  Partition* partition = here_.partitions->find(key.topic_id, key.index);
  if (const proto::ErrorCode error = check_readable(partition); error != proto::ErrorCode::kNone) return reply({error});
  const bool start = position == PartitionClient::Position::kLogStart;
  reply({.offset = start ? partition->log().log_start_offset() : partition->high_watermark().offset});
}

}  // namespace pelton::broker
