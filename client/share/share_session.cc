#include "client/share/share_session.h"

#include <algorithm>
#include <span>
#include <utility>

namespace pelton::client::detail {
namespace {

// Adds a partition to a two-level array. `partitions` has enough capacity, and the ids arrive in order.
template <class Topic, class Partition>
void add_share_partition(std::vector<Topic>& topics, std::vector<Partition>& partitions, const Uuid& topic_id,
                         const Partition& partition) {
  partitions.push_back(partition);
  if (topics.empty() || topics.back().topic_id != topic_id) topics.push_back({.topic_id = topic_id});
  topics.back().partitions = std::span(partitions).last(topics.back().partitions.size() + 1);
}

// A broker requires ascending ranges without overlap. An offset occurs twice if it was renewed or delivered twice.
template <class Topic, class Partition, class Batch>
std::span<Topic> encode_queue(ShareSession::Queue& queue, ShareSession::Arrays<Topic, Partition, Batch>& arrays) {
  arrays.partitions.reserve(queue.size());
  for (auto& [id, entry] : queue) {
    std::vector<Batch>& batches = arrays.batches.emplace_back();
    int64_t next = 0;
    for (const AcknowledgedRange& range : entry.ranges) {
      if (range.last < next) continue;
      int8_t type = std::to_underlying(range.type);
      if (!batches.empty() && range.first <= next && arrays.types.back() == type) {
        batches.back().last_offset = range.last;
      } else {
        batches.push_back({std::max(range.first, next), range.last, {&arrays.types.emplace_back(type), 1}});
      }
      next = range.last + 1;
    }
    add_share_partition(arrays.topics, arrays.partitions, id.topic_id, Partition{id.index, batches});
  }
  return arrays.topics;
}

}  // namespace

void ShareSession::set_wanted(Partitions partitions) {
  wanted_ = std::move(partitions);
  differs_ = true;
}

void ShareSession::add(const Acknowledgement& acknowledgement) {
  Queue& queue = acknowledgement.range.type == AcknowledgeType::kRenew ? renewals : queued;
  PartitionAcknowledgements& entry =
      (acknowledgement.automatic ? automatic_renewals : queue)[acknowledgement.source->id];
  if (!acknowledgement.automatic) ++entry.count;
  if (entry.ranges.empty()) entry.partition = acknowledgement.source->partition;
  // The ranges stay sorted, and those with the same first offset stay in the order of their arrival.
  const auto place = std::ranges::upper_bound(entry.ranges, acknowledgement.range.first, {}, &AcknowledgedRange::first);
  entry.ranges.insert(place, acknowledgement.range);
}

bool ShareSession::can_piggyback() const {
  return !has_renewals() && !overtaken_ &&
         std::ranges::all_of(queued, [this](const auto& entry) { return wanted_.contains(entry.first); });
}

void ShareSession::build(int32_t broker, Fetch& request, FetchArrays& arrays) {
  if (!token_) token_ = std::make_shared<SessionToken>(broker);
  request.share_session_epoch = next_epoch();
  sent = std::exchange(queued, {});
  if (std::exchange(differs_, false)) {
    // A new partition is listed without acknowledgements.
    for (const auto& entry : wanted_) {
      if (!cached_.contains(entry.first)) sent.try_emplace(entry.first);
    }
    arrays.forgotten.reserve(cached_.size());
    for (const auto& [id, partition] : cached_) {
      if (!wanted_.contains(id)) add_share_partition(arrays.forgotten_topics, arrays.forgotten, id.topic_id, id.index);
    }
    request.forgotten_topics_data = arrays.forgotten_topics;
    cached_ = wanted_;
  }
  request.topics = encode_queue(sent, arrays);
  std::erase_if(sent, [](const auto& entry) { return entry.second.count == 0; });
}

void ShareSession::build(bool close, Acknowledge& request, AcknowledgeArrays& arrays) {
  request.is_renew_ack = has_renewals();
  request.share_session_epoch = close && !request.is_renew_ack && !overtaken_ ? -1 : next_epoch();
  Queue& next_renewals = renewals.empty() ? automatic_renewals : renewals;
  sent = std::exchange(request.is_renew_ack ? next_renewals : queued, {});
  overtaken_ = has_queued();
  request.topics = encode_queue(sent, arrays);
}

void ShareSession::end() {
  if (token_) std::exchange(token_, nullptr)->ended = true;
  epoch_ = 0;
  overtaken_ = false;
  cached_.clear();
  differs_ = true;
}

int32_t ShareSession::next_epoch() { return std::exchange(epoch_, epoch_ == INT32_MAX ? 1 : epoch_ + 1); }

}  // namespace pelton::client::detail
