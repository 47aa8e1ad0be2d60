// OffsetFetch: the committed offsets of one group (before version 8) or several, each visited on the shard
// that coordinates it. It returns only offsets whose records are committed, and never waits for other groups.

#include "proto/messages/offset_fetch.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/coordinator/group/group_walk.h"
#include "broker/core/common/answer_limit.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::offset_fetch_api {
namespace {

using proto::ErrorCode;
using proto::OffsetFetchRequest;
using proto::OffsetFetchResponse;
using RequestGroup = OffsetFetchRequest::OffsetFetchRequestGroup;
using RequestTopic = OffsetFetchRequest::OffsetFetchRequestTopics;
using ResponseGroup = OffsetFetchResponse::OffsetFetchResponseGroup;
using ResponseTopic = OffsetFetchResponse::OffsetFetchResponseTopics;
using ResponsePartition = OffsetFetchResponse::OffsetFetchResponsePartitions;

constexpr int16_t kGroupErrorFrom = 2;
constexpr int16_t kSeveralGroupsFrom = 8;
constexpr int16_t kTopicIdsFrom = 10;

// What one takes of the answer's room, metadata aside: less on the wire, but time.
constexpr size_t kBytesEach = sizeof(ResponsePartition);

// A fetch of all offsets of a group passes over them twice: to size the response, and to fill it.
struct AllOffsets {
  // Returns true for the first offset of each topic in a pass.
  bool enters_topic(std::string_view name) {
    if (topic == name) return false;
    topic = name;
    return true;
  }

  group::OffsetCursor cursor;
  std::optional<std::string> topic;
  size_t bytes = 0;
  size_t topic_count = 0;
  size_t row_count = 0;
  bool sized = false;
  std::span<ResponseTopic> topics;
  std::span<ResponsePartition> rows;
  size_t used_topics = 0;
  size_t used_rows = 0;
  // These three refer to `topic`.
  Uuid present_id;  // It is zero if the topic does not exist.
  bool visible = false;
  bool listed = false;
};

class Fetching final : public group::GroupWalk {
 public:
  Fetching(Request& its_request, const OffsetFetchRequest& its_asked)
      : GroupWalk(its_request), asked(its_asked) {
    may_be_large();
  }

  const OffsetFetchRequest& asked;
  std::span<ResponseGroup> answers;
  void set_error(ResponseGroup& answer, ErrorCode error);

 private:
  Step visit(BrokerShard& here, Item& item, WorkStep& step) override;
  void finish() override;
  // Returns true if the item waits for earlier requests or records of its group. It may set `error` otherwise.
  bool waits_to_read(const group::GroupShard::Found& found, Item& item, ErrorCode& error);
  Step fetch_asked(BrokerShard& here, const group::CommittedOffsets& offsets, ResponseGroup& answer, WorkStep& step);
  Step fetch_all(BrokerShard& here, const group::CommittedOffsets& offsets, ResponseGroup& answer, WorkStep& step);
  // Returns the next row of a fetch of all offsets, or null if the offset is not shown.
  ResponsePartition* add_row(BrokerShard& here, std::string_view topic, const group::CommittedOffset& offset);
  void fill_row(const group::CommittedOffsets& offsets, std::string_view group_id, std::string_view topic,
                const group::CommittedOffset* offset, ResponsePartition& answer);

  // All steps of a group read from one snapshot, so the response never shows a part of a commit.
  group::CommittedOffsets::Snapshot snapshot_;
  bool reading_ = false;
  AllOffsets all_;
  size_t topic_at_ = 0;      // in the group that is being visited
  size_t partition_at_ = 0;
  const Item* waited_for_ = nullptr;  // Only the first visit of a group waits.
};

void fill(ResponsePartition& answer, const group::CommittedOffset* offset, proto::Arena& arena) {
  answer.committed_offset = -1;
  answer.committed_leader_epoch = -1;
  answer.metadata = "";
  if (offset == nullptr) return;
  answer.committed_offset = offset->offset;
  answer.committed_leader_epoch = offset->leader_epoch;
  answer.metadata = arena.copy(std::string_view(offset->metadata));
}

// A topic that is not answered with offsets.
void set_topic_error(ResponseTopic& answer, ErrorCode error) {
  for (ResponsePartition& partition : answer.partitions) {
    partition.committed_offset = -1;
    partition.committed_leader_epoch = -1;
    partition.metadata = "";
    partition.error_code = proto::wire(error);
  }
}

// Offsets of a topic that was since deleted and made again under its name are not this topic's. Either id
// may be zero: not known.
bool same_topic(Uuid committed, Uuid present) {
  return committed.is_zero() || present.is_zero() || committed == present;
}

bool has_error(const ResponseTopic& topic) {
  return !topic.partitions.empty() && topic.partitions.front().error_code != 0;
}

void Fetching::set_error(ResponseGroup& answer, ErrorCode error) {
  answer.error_code = proto::wire(error);
  // Old versions have no place for it but the partitions.
  if (request().version() < kGroupErrorFrom) {
    for (ResponseTopic& topic : answer.topics) set_topic_error(topic, error);
  } else {
    answer.topics = {};
  }
}

void Fetching::fill_row(const group::CommittedOffsets& offsets, std::string_view group_id, std::string_view topic,
                        const group::CommittedOffset* offset, ResponsePartition& answer) {
  size_t bytes = kBytesEach + (offset == nullptr ? 0 : offset->metadata.size());
  if (its_answer().has_room(bytes)) {
    fill(answer, offset, request().arena());
    grow(bytes);
  } else {
    fill(answer, nullptr, request().arena());
    answer.error_code = proto::wire(ErrorCode::kInvalidRequest);
  }
  if (!asked.require_stable || !offsets.is_unstable(group_id, topic, answer.partition_index, &snapshot_)) return;
  fill(answer, nullptr, request().arena());
  answer.error_code = proto::wire(ErrorCode::kUnstableOffsetCommit);
}

Fetching::Step Fetching::fetch_asked(BrokerShard& here, const group::CommittedOffsets& offsets,
                                     ResponseGroup& answer, WorkStep& step) {
  for (; topic_at_ < answer.topics.size(); ++topic_at_, partition_at_ = 0) {
    ResponseTopic& topic = answer.topics[topic_at_];
    if (partition_at_ == 0 && has_error(topic)) continue;  // Later, the first row may have an error of its own.
    const TopicInfo* present = here.catalog->find(topic.name);
    Uuid topic_id = present == nullptr ? topic.topic_id : present->id;
    for (; partition_at_ < topic.partitions.size(); ++partition_at_) {
      if (step.must_yield()) return Step::kAgain;
      if (its_answer().must_begin(0)) return Step::kTooLarge;
      ResponsePartition& row = topic.partitions[partition_at_];
      const group::CommittedOffset* offset = offsets.find(answer.group_id, topic.name, row.partition_index, &snapshot_);
      if (offset != nullptr && !same_topic(offset->topic_id, topic_id)) offset = nullptr;
      fill_row(offsets, answer.group_id, topic.name, offset, row);
    }
  }
  return Step::kDone;
}

ResponsePartition* Fetching::add_row(BrokerShard& here, std::string_view topic, const group::CommittedOffset& offset) {
  const bool uses_ids = request().version() >= kTopicIdsFrom;
  if (all_.enters_topic(topic)) {
    const TopicInfo* present = here.catalog->find(topic);
    all_.present_id = present != nullptr ? present->id : Uuid();
    // Without an id, the topic cannot be named.
    all_.visible = (present != nullptr || !uses_ids) &&
                   authorize_quietly(request(), Operation::kDescribe, ResourceType::kTopic, topic);
    all_.listed = false;
  }
  if (!all_.visible || !same_topic(offset.topic_id, all_.present_id)) return nullptr;
  CHECK(all_.used_rows < all_.rows.size(), "both passes read the same snapshot");
  ResponsePartition* row = &all_.rows[all_.used_rows++];
  if (!std::exchange(all_.listed, true)) {
    ResponseTopic& added = all_.topics[all_.used_topics++];
    added.name = request().arena().copy(topic);
    if (uses_ids) added.topic_id = all_.present_id;
    added.partitions = {row, row};
  }
  std::span<ResponsePartition>& partitions = all_.topics[all_.used_topics - 1].partitions;
  partitions = {partitions.data(), partitions.size() + 1};
  return row;
}

Fetching::Step Fetching::fetch_all(BrokerShard& here, const group::CommittedOffsets& offsets, ResponseGroup& answer,
                                   WorkStep& step) {
  auto count = [&](std::string_view topic, int32_t, const group::CommittedOffset& offset) {
    if (all_.enters_topic(topic)) {
      ++all_.topic_count;
      all_.bytes += sizeof(ResponseTopic) + topic.size();
    }
    ++all_.row_count;
    all_.bytes += sizeof(ResponsePartition) + offset.metadata.size();
  };
  auto copy = [&](std::string_view topic, int32_t partition, const group::CommittedOffset& offset) {
    ResponsePartition* row = add_row(here, topic, offset);
    if (row == nullptr) return;
    row->partition_index = partition;
    fill_row(offsets, answer.group_id, topic, &offset, *row);
  };
  if (!all_.sized) {
    if (!offsets.visit(answer.group_id, &snapshot_, all_.cursor, step, count)) return Step::kAgain;
    if (all_.row_count == 0) return Step::kDone;
    if (its_answer().must_begin(all_.bytes)) return Step::kTooLarge;
    if (!its_answer().has_room(all_.bytes)) {
      set_error(answer, ErrorCode::kInvalidRequest);
      return Step::kDone;
    }
    all_ = {.sized = true,
            .topics = request().arena().array<ResponseTopic>(all_.topic_count),
            .rows = request().arena().array<ResponsePartition>(all_.row_count)};
  }
  if (!offsets.visit(answer.group_id, &snapshot_, all_.cursor, step, copy)) return Step::kAgain;
  answer.topics = all_.topics.first(all_.used_topics);
  return Step::kDone;
}

size_t answer_bytes(std::span<const RequestTopic> topics) {
  size_t bytes = 0;
  for (const RequestTopic& topic : topics)
    bytes += sizeof(ResponseTopic) + topic.partition_indexes.size() * sizeof(ResponsePartition);
  return bytes;
}

// The shape of the answer for topics that were asked for, with the errors that need no coordinator.
ErrorCode prepare_topic(BrokerShard& here, Request& request, const RequestTopic& asked, bool group_allowed,
                        ResponseTopic& answer) {
  answer.name = asked.name;
  answer.topic_id = asked.topic_id;
  answer.partitions = request.arena().array<ResponsePartition>(asked.partition_indexes.size());
  for (size_t i = 0; i < answer.partitions.size(); ++i)
    answer.partitions[i].partition_index = asked.partition_indexes[i];
  if (!group_allowed) return ErrorCode::kGroupAuthorizationFailed;
  if (request.version() >= kTopicIdsFrom) {
    const TopicInfo* topic = here.catalog->find(asked.topic_id);
    if (topic == nullptr) return ErrorCode::kUnknownTopicId;
    answer.name = request.arena().copy(std::string_view(topic->name));
  }
  bool allowed = authorize(request, Operation::kDescribe, ResourceType::kTopic, answer.name);
  return allowed ? ErrorCode::kNone : ErrorCode::kTopicAuthorizationFailed;
}

bool Fetching::waits_to_read(const group::GroupShard::Found& found, Item& item, ErrorCode& error) {
  const RequestGroup& requested = asked.groups[item.index()];
  if (waits_for_group(found.coordinator->tasks(), requested.group_id, item)) return true;
  if (auto group = found.coordinator->find_group(requested.group_id))
    error = group->validate_offset_fetch(requested.member_id, requested.member_epoch);
  // An uncommitted change of the group is no reason to reject a member.
  int64_t position = error != ErrorCode::kNone ? found.coordinator->last_group_change(requested.group_id) : -1;
  if (position >= 0) error = ErrorCode::kNone;
  // The client may have sent a commit directly before this request, and must then see it.
  position = std::max(position, found.coordinator->committed_offsets().last_position(requested.group_id));
  if (std::exchange(waited_for_, &item) == &item || position < 0 || found.writer->stalled()) return false;
  found.writer->after_commit(position, item.wait());
  return true;
}

Fetching::Step Fetching::visit(BrokerShard& here, Item& item, WorkStep& step) {
  ResponseGroup& answer = answers[item.index()];
  auto found = here.services->groups.find_loaded(answer.group_id);
  ErrorCode error = found.error;
  if (error == ErrorCode::kNone && !reading_) {
    if (waits_to_read(found, item, error)) return Step::kWait;
    found.coordinator->committed_offsets().open(snapshot_);
  }
  // The coordinator has been loaded again since the previous step.
  if (error == ErrorCode::kNone && !snapshot_.is_open()) error = ErrorCode::kCoordinatorLoadInProgress;

  Step next = Step::kDone;
  if (error != ErrorCode::kNone) {
    set_error(answer, error);
  } else if (asked.groups[item.index()].topics) {
    next = fetch_asked(here, found.coordinator->committed_offsets(), answer, step);
  } else {
    next = fetch_all(here, found.coordinator->committed_offsets(), answer, step);
  }
  reading_ = next == Step::kAgain;
  if (reading_) return next;
  snapshot_.close();
  all_ = {};
  if (next == Step::kDone) topic_at_ = partition_at_ = 0;
  return next;
}

void Fetching::finish() {
  OffsetFetchResponse response;
  if (request().version() >= kSeveralGroupsFrom) {
    response.groups = answers;
    return request().respond_large(response);
  }
  proto::Arena& arena = request().arena();
  const ResponseGroup& only = answers.front();
  response.error_code = only.error_code;
  response.topics = arena.array<OffsetFetchResponse::OffsetFetchResponseTopic>(only.topics.size());
  for (size_t i = 0; i < only.topics.size(); ++i) {
    auto& topic = response.topics[i];
    topic.name = only.topics[i].name;
    topic.partitions = arena.array<OffsetFetchResponse::OffsetFetchResponsePartition>(
        only.topics[i].partitions.size());
    for (size_t j = 0; j < topic.partitions.size(); ++j) {
      const ResponsePartition& from = only.topics[i].partitions[j];
      topic.partitions[j] = {.partition_index = from.partition_index,
                             .committed_offset = from.committed_offset,
                             .committed_leader_epoch = from.committed_leader_epoch,
                             .metadata = from.metadata,
                             .error_code = from.error_code};
    }
  }
  request().respond_large(response);
}

void prepare_topics(BrokerShard& here, Request& request, std::span<const RequestTopic> asked, bool group_allowed,
                    ResponseGroup& answer) {
  answer.topics = request.arena().array<ResponseTopic>(asked.size());
  // As in Apache Kafka, the topics with an error come last. Both parts keep the order of the request.
  auto accepted = answer.topics.begin();
  auto rejected = answer.topics.end();
  for (const RequestTopic& topic : asked) {
    ResponseTopic prepared;
    ErrorCode error = prepare_topic(here, request, topic, group_allowed, prepared);
    if (error != ErrorCode::kNone) set_topic_error(prepared, error);
    *(error == ErrorCode::kNone ? accepted++ : --rejected) = prepared;
  }
  std::reverse(rejected, answer.topics.end());
}

// Before version 8: one group, and topics of another type.
void make_group(Request& request, OffsetFetchRequest& asked) {
  asked.groups = request.arena().array<RequestGroup>(1);
  RequestGroup& group = asked.groups[0];
  group.group_id = asked.group_id;
  if (!asked.topics) {
    group.topics = std::nullopt;
    return;
  }
  auto topics = request.arena().array<RequestTopic>(asked.topics->size());
  for (size_t i = 0; i < topics.size(); ++i) {
    topics[i].name = (*asked.topics)[i].name;
    topics[i].partition_indexes = (*asked.topics)[i].partition_indexes;
  }
  group.topics = topics;
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* asked = request.decode<OffsetFetchRequest>();
  if (asked == nullptr) return;
  if (request.version() < kSeveralGroupsFrom) make_group(request, *asked);
  if (!answer_has_room(request.arena(), asked->groups.size() * sizeof(ResponseGroup)))
    return request.close_connection("too many groups in one request");
  auto& fetching = request.make_state<Fetching>(request, *asked);
  fetching.answers = request.arena().array<ResponseGroup>(asked->groups.size());
  fetching.expect(asked->groups.size());
  for (size_t i = 0; i < asked->groups.size(); ++i) {
    const RequestGroup& group = asked->groups[i];
    ResponseGroup& answer = fetching.answers[i];
    answer.group_id = group.group_id;
    bool has_room = !group.topics || answer_has_room(request.arena(), answer_bytes(*group.topics));
    bool allowed = authorize(request, Operation::kDescribe, ResourceType::kGroup, group.group_id);
    if (has_room && group.topics) prepare_topics(here, request, *group.topics, allowed, answer);
    if (!allowed) {
      fetching.set_error(answer, ErrorCode::kGroupAuthorizationFailed);
    } else if (!has_room) {
      fetching.set_error(answer, ErrorCode::kInvalidRequest);
    } else if (!fetching.add(here, i, group.group_id)) {
      fetching.set_error(answer, ErrorCode::kNotCoordinator);
    }
  }
  fetching.start(here);
}

}  // namespace pelton::broker::offset_fetch_api
