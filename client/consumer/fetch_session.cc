#include "client/consumer/fetch_session.h"

#include <iterator>
#include <utility>

#include "proto/messages/error_code.h"

namespace pelton::client::detail {
namespace {

constexpr int16_t kFirstFetchWithTopicIds = 13;

// Appends a partition to the last topic of a request, or to a new one. `partitions` must have spare capacity, because
// the topics point into it.
template <class Topic, class Partition>
void append_to_topic(std::vector<Topic>& topics, std::vector<Partition>& partitions, std::string_view name,
                     const Uuid& id, const Partition& partition) {
  partitions.push_back(partition);
  if (topics.empty() || topics.back().topic != name || topics.back().topic_id != id) {
    topics.push_back({name, id, {&partitions.back(), 1}});
  } else {
    topics.back().partitions = {topics.back().partitions.data(), topics.back().partitions.size() + 1};
  }
}

}  // namespace

void FetchSession::set(const TopicPartition& partition, const FetchTarget& target, bool needs_end_offset) {
  Entry& entry = entries_[partition];
  if (entry.wanted == target) return;
  if (!entry.wanted) ++wanted_;
  if (entry.wanted && entry.wanted->topic_id.is_zero()) --wanted_without_id_;
  if (target.topic_id.is_zero()) ++wanted_without_id_;
  if (entry.sent && entry.sent->topic_id != target.topic_id) needs_full_request_ = true;
  if (needs_end_offset && entry.sent && (!entry.wanted || entry.sent->generation != target.generation)) {
    needs_full_request_ = true;
  }
  entry.wanted = target;
  changed_.insert(partition);
}

void FetchSession::remove(const TopicPartition& partition) {
  auto found = entries_.find(partition);
  if (found == entries_.end() || !found->second.wanted) return;
  --wanted_;
  if (found->second.wanted->topic_id.is_zero()) --wanted_without_id_;
  found->second.wanted.reset();
  if (found->second.sent) {
    changed_.insert(partition);
  } else {
    changed_.erase(partition);
    entries_.erase(found);
  }
}

int16_t FetchSession::max_version() const {
  return wanted_without_id_ > 0 ? kFirstFetchWithTopicIds - 1 : proto::FetchRequest::kMaxVersion;
}

void FetchSession::build(proto::FetchRequest& request, int16_t version, int32_t partition_max_bytes) {
  if (std::exchange(needs_full_request_, false) || version != version_) reset();
  version_ = version;
  topics_.clear();
  partitions_.clear();
  forgotten_topics_.clear();
  forgotten_partitions_.clear();
  built_ = std::exchange(changed_, {});
  if (epoch_ == 0) {
    add_all(partition_max_bytes);
  } else {
    add_changes(partition_max_bytes);
  }
  request.session_id = id_;
  request.session_epoch = epoch_;
  request.topics = topics_;
  request.forgotten_topics_data = forgotten_topics_;
}

void FetchSession::add_all(int32_t max_bytes) {
  std::erase_if(entries_, [](const auto& entry) { return !entry.second.wanted; });
  names_.clear();
  partitions_.reserve(entries_.size());
  auto first = entries_.upper_bound(last_served_);
  for (auto entry = first; entry != entries_.end(); ++entry) add(*entry, max_bytes);
  for (auto entry = entries_.begin(); entry != first; ++entry) add(*entry, max_bytes);
}

void FetchSession::add_changes(int32_t max_bytes) {
  partitions_.reserve(built_.size());
  forgotten_partitions_.reserve(built_.size());
  for (const TopicPartition& partition : built_) {
    auto entry = entries_.find(partition);
    if (entry->second.wanted) {
      if (entry->second.wanted != entry->second.sent) add(*entry, max_bytes);
    } else {
      append_to_topic(forgotten_topics_, forgotten_partitions_, partition.topic, entry->second.sent->topic_id,
                      partition.partition);
      forget(entry);
    }
  }
}

void FetchSession::add(Entries::value_type& entry, int32_t max_bytes) {
  const FetchTarget& target = entry.second.sent.emplace(*entry.second.wanted);
  if (std::cmp_less(target.max_bytes, max_bytes)) max_bytes = static_cast<int32_t>(target.max_bytes);
  append_to_topic(topics_, partitions_, entry.first.topic, target.topic_id,
                  {.partition = entry.first.partition,
                   .current_leader_epoch = target.leader_epoch,
                   .fetch_offset = target.position.offset,
                   .last_fetched_epoch = target.position.epoch,
                   .partition_max_bytes = max_bytes});
  names_.try_emplace(target.topic_id, entry.first.topic);
}

void FetchSession::forget(Entries::iterator entry) {
  auto same_topic = [&](Entries::iterator other) { return other->first.topic == entry->first.topic; };
  bool topic_remains = (entry != entries_.begin() && same_topic(std::prev(entry))) ||
                       (std::next(entry) != entries_.end() && same_topic(std::next(entry)));
  if (!topic_remains) names_.erase(entry->second.sent->topic_id);
  entries_.erase(entry);
}

bool FetchSession::on_response(int16_t error_code, int32_t session_id) {
  if (error_code != 0) {
    if (error_code == proto::wire(proto::ErrorCode::kFetchSessionIdNotFound)) id_ = 0;
    reset();
    return false;
  }
  // Without an id, the broker has declined to create a session or has closed it, or has throttled the request. The old
  // id is kept after an incremental request, so that the next request closes whatever remains of the session.
  if (epoch_ == 0) id_ = session_id;
  if (session_id == 0 || session_id != id_) {
    reset();
  } else {
    epoch_ = epoch_ == INT32_MAX ? 1 : epoch_ + 1;
  }
  return true;
}

std::optional<FetchSession::Sent> FetchSession::find(std::string_view topic, const Uuid& topic_id,
                                                     int32_t partition) const {
  bool by_id = version_ >= kFirstFetchWithTopicIds;
  if (by_id) {
    auto name = names_.find(topic_id);
    if (name == names_.end()) return std::nullopt;
    topic = name->second;
  }
  auto entry = entries_.find({std::string(topic), partition});
  if (entry == entries_.end() || !entry->second.sent) return std::nullopt;
  if (by_id && entry->second.sent->topic_id != topic_id) return std::nullopt;
  return Sent{entry->first, *entry->second.sent};
}

}  // namespace pelton::client::detail
