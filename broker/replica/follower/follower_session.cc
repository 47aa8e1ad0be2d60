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
  // A leader that pipelines repeats it after every new position.
  if (!member.in_session_ && forgotten_.contains({member.topic_id_, member.index_})) {
    member.in_session_ = pipelined_ && forgotten_.erase({member.topic_id_, member.index_}) > 0;
    needs_full_ = needs_full_ || !pipelined_;
  }
  if (!member.offered()) offered_.push_back(member);
  if (!member.has_news()) changed_.push_back(member);
}

void FollowerSession::withdraw(SessionMember& member) {
  member.set_aside_ = false;
  member.ListHook<OfferedMemberTag>::unlink();
  member.ListHook<ChangedMemberTag>::unlink();
  if (std::exchange(member.in_session_, false)) forgotten_.emplace(member.topic_id_, member.index_);
}

void FollowerSession::set_aside(SessionMember& member) {
  const bool has_taken_row = member.set_aside_ || (member.in_session_ && !member.offered());
  withdraw(member);
  member.set_aside_ = has_taken_row;
}

bool FollowerSession::take(SessionMember& member, uint64_t sequence) {
  if (!member.offered() || sequence < member.changed_in_ || (member.has_news() && !member.streams())) return false;
  member.ListHook<OfferedMemberTag>::unlink();
  return true;
}

bool FollowerSession::continue_stream(SessionMember& member) {
  if (!pipelined_ || !member.in_session_) return false;
  offered_.push_back(member);
  return true;
}

// The acknowledgement of a stream that has ended would be sent as a position.
void FollowerSession::end_row(SessionMember& member) {
  if (!member.offered()) member.ListHook<ChangedMemberTag>::unlink();
}

FollowerSession::Built FollowerSession::build(proto::FetchRequest& request, proto::Arena& arena) {
  Built built{.sequence = ++sequence_};
  using Fetch = proto::FetchRequest;
  const auto topic_of = std::mem_fn(&SessionMember::topic_id);
  const auto fill = [&](SessionMember& member, Fetch::FetchTopic& topic, Fetch::FetchPartition& row) {
    topic.topic_id = member.topic_id_;
    row.partition = member.index_;
    member.describe(row);
    member.in_session_ = true;
    if (member.streams()) return;
    member.changed_in_ = sequence_;
    built.has_probes = true;
  };
  if (!pipelined_ && (needs_full_ || !confirmed_ || id_ == 0)) {
    epoch_ = offered_.empty() ? -1 : 0;  // With the old id, both close the old session. The first opens no new one.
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
  return built;
}

std::vector<SessionMember*> FollowerSession::lose() {
  std::vector<SessionMember*> streams;
  confirmed_ = false;
  if (!std::exchange(pipelined_, false)) return streams;
  for (SessionMember& member : offered_) {
    if (member.streams()) streams.push_back(&member);
  }
  return streams;
}

bool FollowerSession::confirm(int32_t session_id, bool pipelined) {
  id_ = session_id;
  if (!sent_full_request() && pipelined != pipelined_) return false;
  confirmed_ = true;
  pipelined_ = pipelined && session_id != 0;
  // A member was withdrawn and offered again while the full request was in flight.
  if (!pipelined_ || !std::exchange(needs_full_, false)) return true;
  for (SessionMember& member : changed_) {
    if (forgotten_.erase({member.topic_id_, member.index_}) > 0) member.in_session_ = true;
  }
  return true;
}

}  // namespace pelton::broker
