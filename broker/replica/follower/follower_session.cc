#include "broker/replica/follower/follower_session.h"

#include <functional>
#include <limits>

namespace pelton::broker {

void FollowerSession::offer(SessionMember& member) {
  if (std::exchange(member.set_aside_, false) && forgotten_.erase({member.topic_id_, member.index_}) > 0) {
    member.in_session_ = true;
  }
  // One request cannot both remove and add a partition. A mere update would not make the leader repeat a high watermark
  // that it has sent in a discarded row.
  if (!member.in_session_ && forgotten_.contains({member.topic_id_, member.index_})) needs_full_ = true;
  if (!member.offered()) offered_.push_back(member);
  if (!member.ListHook<ChangedMemberTag>::is_linked()) changed_.push_back(member);
}

void FollowerSession::withdraw(SessionMember& member) {
  member.set_aside_ = false;
  member.ListHook<OfferedMemberTag>::unlink();
  member.ListHook<ChangedMemberTag>::unlink();
  if (std::exchange(member.in_session_, false)) forgotten_.emplace(member.topic_id_, member.index_);
}

void FollowerSession::set_aside(SessionMember& member) {
  const bool has_taken_row = member.in_session_ && !member.offered();
  withdraw(member);
  member.set_aside_ = has_taken_row;
}

bool FollowerSession::take(SessionMember& member) {
  if (!member.offered() || member.ListHook<ChangedMemberTag>::is_linked()) return false;
  member.ListHook<OfferedMemberTag>::unlink();
  return true;
}

void FollowerSession::build(proto::FetchRequest& request, proto::Arena& arena) {
  using Fetch = proto::FetchRequest;
  const auto topic_of = std::mem_fn(&SessionMember::topic_id);
  const auto fill = [](SessionMember& member, Fetch::FetchTopic& topic, Fetch::FetchPartition& row) {
    topic.topic_id = member.topic_id_;
    row.partition = member.index_;
    member.describe(row);
    member.in_session_ = true;
  };
  if (needs_full_ || !confirmed_ || id_ == 0) {
    epoch_ = 0;  // With the old id, this epoch also closes the old session.
    request.topics = group_by_topic<Fetch::FetchTopic>(arena, offered_, topic_of, fill);
  } else {
    epoch_ = (epoch_ % std::numeric_limits<int32_t>::max()) + 1;
    request.topics = group_by_topic<Fetch::FetchTopic>(arena, changed_, topic_of, fill);
    request.forgotten_topics_data = group_by_topic<Fetch::ForgottenTopic>(
        arena, forgotten_, [](const auto& key) { return key.first; },
        [](const auto& key, Fetch::ForgottenTopic& topic, int32_t& index) {
          topic.topic_id = key.first;
          index = key.second;
        });
  }
  request.session_id = id_;
  request.session_epoch = epoch_;
  changed_.clear();
  forgotten_.clear();
  needs_full_ = confirmed_ = false;
}

void FollowerSession::confirm(int32_t session_id) {
  id_ = session_id;
  confirmed_ = true;
}

}  // namespace pelton::broker
