#include "broker/data/produce/refused_batches.h"

#include <algorithm>
#include <boost/container_hash/hash.hpp>
#include <functional>
#include <utility>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "proto/records/batch.h"

namespace pelton::broker {
namespace {

constexpr size_t kMaxRefusedNameBytes = 249;  // No topic has a longer name.

// Sequences wrap from 2^31-1 to 0.
bool is_later_sequence(int32_t sequence, int32_t than) {
  const uint32_t distance = (static_cast<uint32_t>(sequence) - static_cast<uint32_t>(than)) & 0x7fff'ffffU;
  return distance > 0 && distance < (1U << 30U);
}

// A refusal matters most while the producer's next batches are in flight, so a flood must not displace the newest.
template <class Entries>
void drop_oldest_refusals(Entries& entries) {
  std::vector<typename Entries::iterator> all;
  all.reserve(entries.size());
  for (auto at = entries.begin(); at != entries.end(); ++at) all.push_back(at);
  const auto end = all.begin() + std::ssize(all) / 4;
  std::ranges::nth_element(all, end, {}, [](const auto& at) { return at->second.until_ns; });
  std::for_each(all.begin(), end, [&](const auto& at) { entries.erase(at); });
}

}  // namespace

std::optional<SequencedBatch> SequencedBatch::of(Uuid topic_id, std::string_view topic, int32_t index, Bytes bytes) {
  auto size = proto::peek_batch_size(bytes);
  if (!size || *size > bytes.size()) return std::nullopt;
  const proto::BatchView batch(bytes.first(*size));
  if (!batch.has_producer_id() || batch.base_sequence() < 0) return std::nullopt;
  return SequencedBatch{.topic_id = topic_id,
                        .topic = topic,
                        .index = index,
                        .producer_id = batch.producer_id(),
                        .epoch = batch.producer_epoch(),
                        .sequence = batch.base_sequence()};
}

bool is_sent_again(proto::ErrorCode error) {
  switch (error) {
    case proto::ErrorCode::kUnknownTopicOrPartition:
    case proto::ErrorCode::kUnknownTopicId:
    case proto::ErrorCode::kNotLeaderOrFollower:
    case proto::ErrorCode::kKafkaStorageError:
    case proto::ErrorCode::kNotEnoughReplicas:
    case proto::ErrorCode::kRequestTimedOut:
    case proto::ErrorCode::kConcurrentTransactions:
    case proto::ErrorCode::kCorruptMessage:
    case proto::ErrorCode::kMessageTooLarge:  // The Java client splits the batch.
      return true;
    default:
      return false;
  }
}

template <class Topic>
size_t RefusedBatches::KeyHash::operator()(const Key<Topic>& key) const noexcept {
  size_t hash = std::hash<Topic>{}(std::get<0>(key));
  boost::hash_combine(hash, std::get<1>(key));
  boost::hash_combine(hash, std::get<2>(key));
  return hash;
}

template <class Topic>
void RefusedBatches::add(Entries<Topic>& entries, Key<Topic> key, const Entry& entry, uint64_t muted_ns) {
  if (entries.size() >= kMaxEntries && !entries.contains(key)) drop_oldest_refusals(entries);
  Entry& first = entries.try_emplace(std::move(key), entry).first->second;
  if (first.until_ns <= loop_.now_ns() || entry.epoch > first.epoch) {
    first = entry;
  } else if (entry.epoch == first.epoch && !is_later_sequence(entry.sequence, first.sequence)) {
    const uint64_t until_ns = std::max(first.until_ns, entry.until_ns);
    first = entry;
    first.until_ns = until_ns;
  } else if (entry.epoch == first.epoch) {
    first.until_ns += muted_ns;  // The retry of the first batch is not read while a later one mutes the connection.
  }
  if (!expiry_.active()) loop_.timers().start(expiry_, loop_.now_ns() + kLifetimeNs);
}

void RefusedBatches::remember(const SequencedBatch& batch, uint64_t muted_ns, int64_t catalog_offset) {
  const Entry entry{.epoch = batch.epoch,
                    .sequence = batch.sequence,
                    .until_ns = loop_.now_ns() + muted_ns + kLifetimeNs,
                    .catalog_offset = catalog_offset};
  if (!batch.topic_id.is_zero()) {
    add<Uuid>(by_id_, {batch.topic_id, batch.index, batch.producer_id}, entry, muted_ns);
  } else if (batch.topic.size() <= kMaxRefusedNameBytes) {
    add<std::string>(by_name_, {std::string(batch.topic), batch.index, batch.producer_id}, entry, muted_ns);
  }
}

bool RefusedBatches::overtakes(const SequencedBatch& batch) const {
  auto found_in = [&](const auto& entries, const auto& key) {
    auto found = entries.find(key);
    return found != entries.end() && found->second.until_ns > loop_.now_ns() && found->second.epoch == batch.epoch &&
           is_later_sequence(batch.sequence, found->second.sequence);
  };
  return found_in(by_id_, Key<Uuid>(batch.topic_id, batch.index, batch.producer_id)) ||
         (!by_name_.empty() && found_in(by_name_, Key<std::string>(batch.topic, batch.index, batch.producer_id)));
}

void RefusedBatches::forget(const SequencedBatch& batch) {
  by_id_.erase(Key<Uuid>(batch.topic_id, batch.index, batch.producer_id));
  if (!by_name_.empty()) by_name_.erase(Key<std::string>(batch.topic, batch.index, batch.producer_id));
}

void RefusedBatches::on_catalog_applied(BrokerShard& here) {
  for (auto at = by_name_.begin(); at != by_name_.end();) {
    const auto current = at++;
    const auto& [name, index, producer_id] = current->first;
    // This shard may be behind the one that refused the batch, and still have a deleted topic of that name.
    if (here.catalog->end_offset() <= current->second.catalog_offset) continue;
    const TopicInfo* topic = here.catalog->find(std::string_view(name));
    if (topic == nullptr) continue;
    add<Uuid>(by_id_, {topic->id, index, producer_id}, current->second);
    by_name_.erase(current);
  }
}

void RefusedBatches::expire() {
  auto has_expired = [this](const auto& each) { return each.second.until_ns <= loop_.now_ns(); };
  boost::unordered::erase_if(by_id_, has_expired);
  boost::unordered::erase_if(by_name_, has_expired);
  if (!empty()) loop_.timers().start(expiry_, loop_.now_ns() + kLifetimeNs);
}

}  // namespace pelton::broker
