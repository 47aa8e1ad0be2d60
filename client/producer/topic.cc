#include "client/producer/topic.h"

#include <bit>
#include <utility>

namespace pelton::client::detail::produce {

void Partition::count_outcome(const Batch& batch) {
  std::lock_guard lock(mutex);
  (batch.progress.error ? totals.failed_records : totals.delivered_records) += static_cast<uint64_t>(batch.count());
  if (!batch.progress.error) totals.delivered_bytes += batch.size();
}

std::shared_ptr<const TopicLayout> Topic::layout() const {
  std::lock_guard lock(mutex);
  return layout_;
}

void Topic::add_statistics(Statistics& statistics) const {
  std::shared_ptr<const TopicLayout> current = layout();
  for (size_t index = 0; current && index < current->partitions.size(); ++index) {
    Partition& source = partition(static_cast<int32_t>(index));
    std::unique_lock lock(source.mutex);
    const Partition::Totals totals = source.totals;
    uint64_t accepted = totals.taken_records;
    for (const Batch& batch : source.queue) accepted += static_cast<uint64_t>(batch.count());
    lock.unlock();
    if (accepted == 0) continue;
    PartitionStatistics& entry = statistics.partitions[{name, source.index}];
    entry.leader = current->partitions[index].leader;
    entry.records = totals.delivered_records;
    entry.bytes = totals.delivered_bytes;
    entry.failed_records = totals.failed_records;
    entry.pending_records = accepted - totals.delivered_records - totals.failed_records;
  }
}

int32_t Topic::partition_count() const { return known ? static_cast<int32_t>(layout_->partitions.size()) : 0; }

void Topic::publish() {
  if (parked_records == 0) overflowed = false;
  open_partitions.store(parked_records == 0 ? partition_count() : 0, std::memory_order_release);
  changed.notify_all();
}

void Topic::set_partitions(const std::vector<PartitionInfo>& infos) {
  if (tables_.empty() || tables_.back().size() < infos.size()) {
    std::vector<Partition*>& table = tables_.emplace_back(std::bit_ceil(infos.size()));
    for (const auto& existing : partitions_) table[static_cast<size_t>(existing->index)] = existing.get();
    table_.store(table.data(), std::memory_order_release);
  }
  for (size_t index = partitions_.size(); index < infos.size(); ++index) {
    partitions_.push_back(std::make_unique<Partition>(*this, static_cast<int32_t>(index)));
    tables_.back()[index] = partitions_.back().get();
  }
  auto next = std::make_shared<TopicLayout>();
  next->partitions = infos;
  for (size_t index = 0; index < infos.size(); ++index) {
    if (infos[index].leader >= 0) next->with_leader.push_back(static_cast<int32_t>(index));
  }
  std::lock_guard lock(mutex);
  layout_ = std::move(next);
  known = true;
  if (const Partition* current = sticky.load()) {
    auto index = static_cast<size_t>(current->index);
    if (index >= infos.size() || infos[index].leader < 0) sticky.store(nullptr);
  }
}

TopicTable::TopicTable() {
  tables_.push_back(std::make_unique<Slots>(16));
  slots_.store(tables_.back().get());
}

Topic& TopicTable::find_or_add(std::string_view name) {
  std::lock_guard lock(mutex_);
  if (Topic* topic = find(name)) return *topic;
  if (2 * (topics_.size() + 1) > tables_.back()->size()) {
    tables_.push_back(std::make_unique<Slots>(2 * tables_.back()->size()));
    for (const auto& topic : topics_) insert(*tables_.back(), *topic);
    slots_.store(tables_.back().get(), std::memory_order_release);
  }
  topics_.push_back(std::make_unique<Topic>(name, topics_.size()));
  insert(*tables_.back(), *topics_.back());
  return *topics_.back();
}

std::vector<Topic*> TopicTable::all() const {
  std::lock_guard lock(mutex_);
  std::vector<Topic*> topics;
  topics.reserve(topics_.size());
  for (const auto& topic : topics_) topics.push_back(topic.get());
  return topics;
}

void TopicTable::insert(Slots& slots, Topic& topic) {
  size_t at = hash_name(topic.name);
  while (slots[at & (slots.size() - 1)].load() != nullptr) ++at;
  slots[at & (slots.size() - 1)].store(&topic, std::memory_order_release);
}

}  // namespace pelton::client::detail::produce
