#include "client/consumer/assignment.h"

#include <string>
#include <utility>

#include "client/call/queries.h"

namespace pelton::client::detail {

void Assignment::assign(const std::vector<TopicPartition>& wanted) {
  std::map<TopicPartition, PartitionPtr> previous = std::exchange(partitions_, {});
  for (const TopicPartition& id : wanted) {
    if (auto kept = previous.extract(id)) {
      partitions_.insert(std::move(kept));
    } else {
      add(id);
    }
  }
  for (auto& [id, partition] : previous) {
    partition->assigned = false;
    drop_chunks(*partition);
  }
}

AssignedPartition& Assignment::add(const TopicPartition& id) {
  PartitionPtr& partition = partitions_[id];
  if (partition) return *partition;
  partition = std::make_shared<AssignedPartition>();
  partition->id = std::make_shared<const TopicPartition>(id);
  drop_chunks(*partition);
  return *partition;
}

void Assignment::seek(AssignedPartition& partition, Lookup lookup, Position position) {
  drop_chunks(partition);
  partition.must_back_off = false;
  partition.stored = {};
  partition.request.reset();
  jump(partition, lookup, position);
}

void Assignment::set_paused(AssignedPartition& partition, bool paused) {
  if (std::exchange(partition.paused, paused) == paused) return;
  update_ready(partition);
  note_change(partition);
}

void Assignment::advance(AssignedPartition& partition) {
  std::list<Chunk>& chunks = partition.chunks;
  partition.position = chunks.front().reader.position();
  if (chunks.front().reader.finished() && !chunks.front().error) pop_chunk(partition);
  while (!chunks.empty() && !chunks.front().response && !chunks.front().error) {
    partition.position = chunks.front().reader.position();
    pop_chunk(partition);
  }
  update_ready(partition);
}

Error Assignment::take_error(AssignedPartition& partition) {
  Error error = std::exchange(partition.chunks.front().error, {});
  if (error.code() == ErrorCode::kPartitionEof) {
    advance(partition);
    return error;
  }
  refetch(partition);
  partition.must_back_off = true;
  return error;
}

void Assignment::evict_paused() {
  if (!ready_.empty() || has_room()) return;
  for (auto& [id, partition] : partitions_) {
    if (!partition->chunks.empty()) refetch(*partition);
  }
}

std::vector<Assignment::PartitionPtr> Assignment::take_changed() {
  for (const PartitionPtr& partition : changed_) partition->changed = false;
  return std::exchange(changed_, {});
}

void Assignment::append(AssignedPartition& partition, Chunk chunk) {
  if (chunk.response && chunk.response->chunks++ == 0) {
    ++responses_;
    buffered_bytes_ += chunk.response->bytes;
  }
  partition.chunks.push_back(std::move(chunk));
  if (partition.chunks.size() == 1) update_ready(partition);
}

void Assignment::append_error(AssignedPartition& partition, Error error) {
  if (std::exchange(partition.failed, true)) return;
  append(partition, {.reader = {{}, {}, {}}, .error = std::move(error)});
}

void Assignment::append_eof_if_due(AssignedPartition& partition) {
  int64_t offset = partition.fetch_position.offset;
  if (partition.failed || partition.end_offset < 0 || offset < partition.end_offset) return;
  if (std::exchange(partition.eof_offset, offset) == offset) return;
  Error event(ErrorCode::kPartitionEof,
              "reached the end of " + partition_name(*partition.id) + " at offset " + std::to_string(offset));
  append(partition, {.reader = {{}, partition.fetch_position, {}}, .error = std::move(event)});
}

void Assignment::jump(AssignedPartition& partition, Lookup lookup, Position position) {
  partition.lookup = lookup;
  partition.fetch_position = position;
  partition.topic_id = {};
  partition.epoch_wait_end_ns = 0;
  partition.eof_offset = -1;
  partition.generation = ++generation_;
  if (partition.chunks.empty()) {
    partition.position = position;
    return;
  }
  // Only the last of consecutive jumps matters, so a broker cannot make the queue grow with them.
  while (partition.chunks.size() > 1) {
    const Chunk& last = partition.chunks.back();
    if (last.response || (last.error && !last.is_eof())) break;
    partition.chunks.pop_back();
  }
  append(partition, {.reader = {{}, position, {}}});
}

void Assignment::note_change(AssignedPartition& partition) {
  if (!std::exchange(partition.changed, true)) changed_.push_back(partition.shared_from_this());
}

void Assignment::update_ready(AssignedPartition& partition) {
  partition.unlink();
  if (!partition.paused && !partition.chunks.empty()) ready_.push_back(partition);
}

void Assignment::pop_chunk(AssignedPartition& partition) {
  const std::shared_ptr<Prefetched>& response = partition.chunks.front().response;
  if (response && --response->chunks == 0) {
    --responses_;
    buffered_bytes_ -= response->bytes;
  }
  partition.chunks.pop_front();
}

void Assignment::drop_chunks(AssignedPartition& partition) {
  while (!partition.chunks.empty()) pop_chunk(partition);
  partition.unlink();
  partition.failed = false;
  partition.eof_offset = -1;
  partition.replaced = {};
  partition.generation = ++generation_;
  note_change(partition);
}

void Assignment::refetch(AssignedPartition& partition) {
  if (partition.chunks.front().response) partition.topic_id = partition.chunks.front().topic_id;
  drop_chunks(partition);
  if (partition.position.offset < 0) return;
  partition.lookup = Lookup::kNone;
  partition.fetch_position = partition.position;
}

}  // namespace pelton::client::detail
