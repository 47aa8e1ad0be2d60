// Fetch: finds what the request (with its session) asks for, lets DelayedFetch read and wait, and
// answers with file ranges.

#include "proto/messages/fetch.h"

#include <algorithm>
#include <limits>
#include <list>
#include <memory>
#include <optional>
#include <utility>

#include <boost/unordered/unordered_flat_map.hpp>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/core/metadata/leader_hints.h"
#include "broker/core/request/leader_endpoints.h"
#include "broker/core/request/passes.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/data/fetch/delayed_fetch.h"
#include "broker/data/fetch/fetch_session.h"
#include "broker/data/fetch/pipelined_fetch.h"
#include "broker/data/fetch/response_shares.h"
#include "broker/data/fetch/session_watches.h"
#include "broker/network/net/connection_set.h"
#include "broker/replica/isr/isr_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "broker/security/auth/authorize.h"
#include "broker/security/quota/connection_quota.h"

namespace pelton::broker::fetch_api {
namespace {

using proto::ErrorCode;
using proto::FetchRequest;
using proto::FetchResponse;

constexpr int16_t kFirstVersionWithTopicIds = 13;
constexpr int16_t kFirstVersionWithRack = 11;
// This is enough to decode a full fetch of about 100,000 partitions.
constexpr size_t kReplicaDecodeBytes = size_t{8} << 20;
constexpr int8_t kReadCommitted = 1;
// The table of a larger session is reserved, because growing it visits all partitions at once.
constexpr size_t kMaxUnreservedPartitions = 1024;

// Finds the slot of a partition that the request names again: the last naming counts, in the first's
// place, as in Apache Kafka.
class SlotsByPartition {
 public:
  explicit SlotsByPartition(std::span<FetchSlot> slots) : slots_(slots) {}

  FetchSlot& slot_for(std::string_view topic, Uuid topic_id, int32_t index) {
    if (used_ < kFew) {
      for (size_t i = 0; i < used_; ++i) {
        FetchSlot& slot = slots_[i];
        if (slot.index == index && slot.topic_id == topic_id && slot.topic == topic) return slot;
      }
      return slots_[used_++];
    }
    if (places_.empty()) {
      places_.reserve(slots_.size());
      for (size_t i = 0; i < used_; ++i) places_.emplace(Key{slots_[i].topic, slots_[i].topic_id, slots_[i].index}, i);
    }
    auto [place, added] = places_.try_emplace(Key{topic, topic_id, index}, used_);
    if (added) ++used_;
    return slots_[place->second];
  }
  std::span<FetchSlot> used() const { return slots_.first(used_); }

 private:
  // Up to here a walk is cheaper than a table, and needs no memory.
  static constexpr size_t kFew = 32;
  using Key = FetchSession::Key;

  std::span<FetchSlot> slots_;
  size_t used_ = 0;
  boost::unordered_flat_map<Key, size_t, FetchSession::KeyHash> places_;
};

class AnswerTopics;

struct FetchState {
  const FetchRequest* asked;
  std::shared_ptr<FetchSession> session;  // null: sessionless
  bool incremental = false;               // answer only what changed
  int32_t replica = -1;                   // the broker that asks
  ReadsTo reads_to = ReadsTo::kHighWatermark;
  bool by_id = false;
  bool may_replicate = false;  // The client is a replica and is authorized as one.
  int64_t authorized_at = 0;   // The end offset of the catalog under which the slots were authorized.
  // While another shard is looked for that has the session.
  ShardId home = kNoShard;
  std::shared_ptr<FetchSession> taken;
  DelayedFetch* delayed = nullptr;
  PipelinedFetch* pipelined = nullptr;
  std::shared_ptr<SessionWatches> watches;  // It is null if the fetch visits every partition.
  int32_t most_wait_ms = std::numeric_limits<int32_t>::max();

  // The progress of the steps before and after the read.
  Passes::Position position;
  bool shares_session = false;  // Another fetch may change the session, so this one prepares in one step.
  size_t count = 0;             // The number of partitions that the current stage visits.
  std::span<FetchSlot> own_slots;
  std::span<FetchSlot*> slots;
  std::optional<SlotsByPartition> by_partition;
  std::list<SessionPartition>::iterator next_cached;
  bool has_lost = false;  // See was_lost().
  bool authorizes_again = false;
  uint64_t shared_bytes = 0;  // The slots have got this much of max_bytes, including those that were withheld since.
  uint64_t send_bytes = 0;
  size_t rows = 0;  // The number of partitions in the response.
  AnswerTopics* topics = nullptr;
};

FetchState& state_of(const Request& request) { return *static_cast<FetchState*>(request.state); }

// Starts a step before the read. Such a step ends with yield() unless its passes are complete.
Passes preparing_passes(Request& request, FetchState& fetch) {
  if (fetch.session != nullptr) fetch.session->preparing = false;
  return {request, fetch.position, fetch.shares_session ? 0 : fetch.count};
}

void yield(Request& request, const FetchState& fetch, Request::Continue next) {
  if (fetch.session != nullptr) fetch.session->preparing = true;
  request.continue_in_order(next);
}

bool ends_session(const FetchRequest& asked) {
  return asked.session_epoch == kFinalEpoch || asked.session_epoch == kInitialEpoch;
}

void refuse(FetchSlot& slot, ErrorCode error) {
  slot.shard = kNoShard;
  slot.error = error;
}

bool follows(const PartitionInfo& partition, int32_t broker) {
  return broker != partition.leader && std::ranges::find(partition.replicas, broker) != partition.replicas.end();
}

// By name, a partition that was not found has no id.
bool same_topic(const FetchState& fetch, const FetchSlot& a, const FetchSlot& b) {
  return fetch.by_id ? a.topic_id == b.topic_id : a.topic == b.topic;
}

using FoundTopic = Result<const TopicInfo*, ErrorCode>;

// The permission is checked first, so that the error does not reveal whether a forbidden topic exists.
FoundTopic find_topic(BrokerShard& here, Request& request, const FetchState& fetch, const FetchSlot& slot) {
  if (fetch.replica >= 0 && !fetch.may_replicate) return std::unexpected(ErrorCode::kTopicAuthorizationFailed);
  const TopicInfo* info = fetch.by_id ? here.catalog->find(slot.topic_id) : here.catalog->find(slot.topic);
  if (fetch.by_id && info == nullptr) return std::unexpected(ErrorCode::kUnknownTopicId);
  std::string_view name = fetch.by_id ? info->name : slot.topic;
  if (!fetch.may_replicate && !authorize(request, Operation::kRead, ResourceType::kTopic, name))
    return std::unexpected(ErrorCode::kTopicAuthorizationFailed);
  if (info == nullptr) return std::unexpected(ErrorCode::kUnknownTopicOrPartition);
  return info;
}

void locate(const BrokerShard& here, const FetchState& fetch, const FoundTopic& topic, FetchSlot& slot) {
  if (!topic) return refuse(slot, topic.error());
  const PartitionInfo* partition = (*topic)->partition(slot.index);
  if (partition == nullptr) return refuse(slot, ErrorCode::kUnknownTopicOrPartition);
  // In a cluster, the partition checks its followers.
  if (fetch.replica >= 0 && !here.config.cluster.has_other_brokers() && !follows(*partition, fetch.replica))
    return refuse(slot, ErrorCode::kNotLeaderOrFollower);
  slot.topic_id = (*topic)->id;
  slot.shard = partition->shard;
}

// Looks a topic up once for consecutive slots. It lives for one step, because the catalog may change after that.
class TopicFinder {
 public:
  TopicFinder(BrokerShard& here, Request& request) : here_(here), request_(request) {}

  const FoundTopic& of(const FetchSlot& slot) {
    const FetchState& fetch = state_of(request_);
    if (last_ == nullptr || !same_topic(fetch, *last_, slot)) topic_ = find_topic(here_, request_, fetch, slot);
    last_ = &slot;
    return topic_;
  }

 private:
  BrokerShard& here_;
  Request& request_;
  const FetchSlot* last_ = nullptr;
  FoundTopic topic_;
};

// Removes everything that was read from a slot.
void withhold(FetchSlot& slot, ErrorCode error) {
  refuse(slot, error);
  slot.high_watermark = slot.last_stable_offset = slot.log_start_offset = -1;
  slot.diverging = {};
  slot.preferred_replica = -1;
  slot.send_bytes = 0;
}

// A permission may have been revoked while the fetch waited. The records of a topic that was deleted meanwhile are
// withheld too, because a topic id without a name cannot be authorized.
void authorize_again(TopicFinder& topics, FetchSlot& slot) {
  if (slot.shard == kNoShard) return;
  const FoundTopic& topic = topics.of(slot);
  if (!topic && (topic.error() == ErrorCode::kTopicAuthorizationFailed || slot.error == ErrorCode::kNone))
    withhold(slot, topic.error());
}

void ask(const FetchRequest::FetchPartition& partition, FetchPosition& cached) {
  cached.fetch_offset = partition.fetch_offset;
  cached.max_bytes = partition.partition_max_bytes;
  cached.current_leader_epoch = partition.current_leader_epoch;
  cached.last_fetched_epoch = partition.last_fetched_epoch;
  cached.follower_log_start = partition.log_start_offset;
  cached.follower_high_watermark = partition.high_watermark;
}

void update_position(const FetchState& fetch, const FetchRequest::FetchPartition& partition, SessionPartition& cached) {
  if (fetch.pipelined != nullptr && partition.response_limit > 0 && cached.stream.active())
    return acknowledge(partition, cached);
  ask(partition, cached);
  cached.stream = fetch.pipelined != nullptr ? FetchStream::probe(partition.fetch_offset) : FetchStream();
  // The follower may have discarded the responses that told it these.
  if (fetch.pipelined != nullptr) cached.told_high_watermark = cached.told_log_start_offset = -1;
}

void update_partition(const FetchState& fetch, const FetchRequest::FetchTopic& topic,
                      const FetchRequest::FetchPartition& partition) {
  FetchSession& session = *fetch.session;
  if (auto* cached = session.find({topic.topic, topic.topic_id, partition.partition})) {
    update_position(fetch, partition, *cached);
    return session.changed(*cached);
  }
  SessionPartition added;
  added.topic = topic.topic;
  added.topic_id = topic.topic_id;
  added.index = partition.partition;
  update_position(fetch, partition, added);
  session.add(std::move(added));
}

void refuse_session(Request& request, ErrorCode error) {
  // The search for the session took time, for which request_percentage throttles the client.
  if (request.quota != nullptr) (void)request.quota->admit_fetch(request.here(), request, 0);
  FetchResponse response;
  response.error_code = static_cast<int16_t>(error);
  response.session_id = kNoSession;
  request.respond(response);
}

// What the request's partitions are and take in a session; nothing when a name is longer than a topic's can be: it
// finds nothing, and is not kept.
struct SessionNeeds {
  size_t partitions = 0;
  size_t bytes = 0;
};
std::optional<SessionNeeds> session_needs(const FetchRequest& asked) {
  SessionNeeds needs;
  for (const auto& topic : asked.topics) {
    if (!has_topic_length(topic.topic)) return std::nullopt;
    needs.partitions += topic.partitions.size();
    needs.bytes += topic.partitions.size() * session_partition_bytes(topic.topic);
  }
  return needs;
}

// Without one, when there is no room for it, the fetch goes on all the same.
void begin_session(BrokerShard& here, FetchState& fetch) {
  auto needs = session_needs(*fetch.asked);
  if (!needs || needs->partitions == 0) return;
  uint64_t now = here.shard.loop().now_ns();
  fetch.session =
      here.services->sessions.create(here.shard.io().random(), now, needs->partitions, needs->bytes,
                                     fetch.may_replicate);
  if (fetch.session == nullptr) return;
  fetch.session->uses_topic_ids = fetch.by_id;
  if (needs->partitions > kMaxUnreservedPartitions) fetch.session->reserve(needs->partitions);
}

// The client begins again, with a session of its real size if there is room, or without one.
void drop_session(BrokerShard& here, Request& request, const FetchState& fetch) {
  here.services->sessions.close(fetch.asked->session_id);
  refuse_session(request, ErrorCode::kFetchSessionIdNotFound);
}

// The session that the request means. False: it has been answered with an error.
bool enter_session(BrokerShard& here, Request& request, FetchState& fetch) {
  const FetchRequest& asked = *fetch.asked;
  if (ends_session(asked)) {
    if (asked.session_id != kNoSession) here.services->sessions.close(asked.session_id);
    if (asked.session_epoch != kFinalEpoch) begin_session(here, fetch);
    return true;
  }
  ErrorCode error = ErrorCode::kNone;
  uint64_t now = here.shard.loop().now_ns();
  fetch.session = here.services->sessions.resume(asked.session_id, asked.session_epoch, fetch.by_id, now, error);
  if (fetch.session == nullptr) {
    refuse_session(request, error);
    return false;
  }
  fetch.incremental = true;
  if (session_needs(asked)) return true;
  drop_session(here, request, fetch);
  return false;
}

// Checks the size of the updated session. False: the request has been answered with an error.
bool keep_session(BrokerShard& here, Request& request, FetchState& fetch) {
  const bool fits = here.services->sessions.resized(*fetch.session);
  if (!fetch.incremental) {
    if (!fits) fetch.session.reset();
    return true;
  }
  if (!fits) {
    drop_session(here, request, fetch);
    return false;
  }
  if (fetch.session->size() == 0) {  // all forgotten: what it would keep is nothing
    here.services->sessions.close(fetch.asked->session_id);
    fetch.session.reset();
    fetch.incremental = false;
  }
  return true;
}

void copy_session(Request& request, FetchState& fetch, Passes& passes) {
  passes.make(fetch.own_slots, fetch.count);
  std::string_view topic;
  passes.each(fetch.own_slots, [&](FetchSlot& slot) {
    const SessionPartition& cached = *fetch.next_cached++;
    if (cached.topic != topic) topic = request.arena().copy(cached.topic);
    slot.set_position(cached, topic);
  });
}

// Whether a partition that the client was told of is refused now (its topic has been deleted): news, with which nobody
// waits. Told once, it is refused as any other that was never there.
bool was_lost(const FetchSlot* slot) { return slot->shard == kNoShard && slot->told_high_watermark >= 0; }

void copy_request(FetchState& fetch, Passes& passes) {
  const auto topics = fetch.asked->topics;
  passes.make(fetch.own_slots, fetch.count);
  passes.once([&] { fetch.by_partition.emplace(fetch.own_slots); });
  const auto partitions_of = [&](size_t topic) { return topics[topic].partitions.size(); };
  passes.nested(topics.size(), partitions_of, [&](size_t topic, size_t index, size_t) {
    const auto& partition = topics[topic].partitions[index];
    FetchSlot& slot = fetch.by_partition->slot_for(topics[topic].topic, topics[topic].topic_id, partition.partition);
    slot.topic = topics[topic].topic;
    slot.topic_id = topics[topic].topic_id;
    slot.index = partition.partition;
    ask(partition, slot);
  });
  passes.once([&] {
    fetch.own_slots = fetch.by_partition->used();
    fetch.by_partition.reset();
  });
}

// Creates the slots that the fetch starts with, each with its shard or its error.
void make_slots(BrokerShard& here, Request& request, FetchState& fetch, Passes& passes) {
  TopicFinder topics(here, request);
  const auto locate_slot = [&](FetchSlot& slot) {
    locate(here, fetch, topics.of(slot), slot);
    fetch.has_lost = fetch.has_lost || was_lost(&slot);
  };
  if (fetch.watches != nullptr) {
    passes.repeat(fetch.count, [&](size_t) { locate_slot(fetch.watches->add_slot()); });
    return passes.once([&] { fetch.slots = fetch.watches->slots(); });
  }
  if (fetch.session != nullptr) {
    copy_session(request, fetch, passes);
  } else {
    copy_request(fetch, passes);
  }
  passes.once([&] { fetch.slots = request.arena().array<FetchSlot*>(fetch.own_slots.size()); });
  passes.repeat(fetch.slots.size(), [&](size_t index) {
    fetch.slots[index] = &fetch.own_slots[index];
    locate_slot(fetch.own_slots[index]);
  });
}

// An incremental answer names only the partitions of which there is news.
bool is_told(const FetchState& fetch, const FetchSlot& slot) {
  return !fetch.incremental || slot.send_bytes > 0 || slot.is_urgent() ||
         slot.told_high_watermark != slot.high_watermark || slot.told_log_start_offset != slot.log_start_offset;
}

void note_told(FetchState& fetch, const FetchSlot& slot) {
  if (fetch.session == nullptr) return;
  FetchSession::Key key{slot.topic, fetch.by_id ? slot.topic_id : Uuid{}, slot.index};
  SessionPartition* cached = fetch.session->find(key);
  if (cached == nullptr) return;
  // A follower ignores the offsets that come with a diverging epoch.
  bool adopted = slot.error == ErrorCode::kNone && (fetch.replica < 0 || slot.diverging.leader_epoch < 0);
  cached->told_high_watermark = adopted ? slot.high_watermark : -1;
  cached->told_log_start_offset = adopted ? slot.log_start_offset : -1;
  // A later fetch without pipelining may have ended the stream, and its offset is an acknowledgement.
  if (slot.send_bytes > 0 && slot.stream.active() && cached->stream.active()) {
    cached->stream.on_sent(/*knows_end=*/slot.next_offset >= 0);
    cached->fetch_offset = std::max(slot.fetch_offset, slot.next_offset);
  }
  if (slot.send_bytes > 0 && fetch.incremental) fetch.session->move_to_end(key);
}

std::span<FetchResponse::AbortedTransaction> aborted_transactions(Request& request,
                                                                  const FetchSlot& slot) {
  if (slot.send_bytes == 0) return {};
  auto told = request.arena().array<FetchResponse::AbortedTransaction>(slot.aborted.size());
  for (size_t i = 0; i < told.size(); ++i) {
    told[i].producer_id = proto::ProducerId(slot.aborted[i].producer_id);
    told[i].first_offset = slot.aborted[i].first_offset;
  }
  return told;
}

void fill(Request& request, const FetchState& fetch, const FetchSlot& slot, FetchResponse::PartitionData& data) {
  data.partition_index = slot.index;
  data.error_code = static_cast<int16_t>(slot.error);
  data.high_watermark = slot.high_watermark;
  data.last_stable_offset = slot.last_stable_offset;
  data.log_start_offset = slot.log_start_offset;
  data.diverging_epoch = {slot.diverging.leader_epoch, slot.diverging.end_offset};
  data.preferred_read_replica = proto::BrokerId(slot.preferred_replica);
  // An empty list where nothing is aborted and where the partition was refused; null, "not looked up", in
  // every other case: Apache Kafka's choice.
  bool looked_up = fetch.reads_to == ReadsTo::kLastStable && slot.error == ErrorCode::kNone;
  if (slot.shard != kNoShard && !looked_up) data.aborted_transactions = std::nullopt;
  if (looked_up) data.aborted_transactions = aborted_transactions(request, slot);
  if (slot.stream.active()) {
    data.read_offset = slot.fetch_offset;
    data.next_offset = slot.send_bytes > 0 ? slot.next_offset : slot.fetch_offset;
  }
  if (slot.send_bytes == 0) {
    // Zero bytes, not null: librdkafka sees no end of a partition otherwise.
    data.records = proto::Records::of({});
    return;
  }
  data.idle_offset = slot.idle_offset;
  auto& ranges = request.reply().ranges();
  data.records =
      proto::Records::external(slot.send_bytes, static_cast<uint32_t>(ranges.size()));
  const storage::FileSlice& slice = slot.slice;
  ranges.push_back({slice.file, slice.position, slot.send_bytes, slice.home, slice.copy.get(), slice.file_bytes});
}

// The answer's topics: consecutive partitions of one topic share an entry, as in Apache Kafka.
class AnswerTopics {
 public:
  AnswerTopics(const BrokerShard& here, Request& request, const FetchState& fetch)
      : here_(here),
        request_(request),
        fetch_(fetch),
        topics_(request.reserve_states<FetchResponse::FetchableTopicResponse>(fetch.rows)),
        data_(request.reserve_states<FetchResponse::PartitionData>(fetch.rows)) {}

  void add(const FetchSlot& slot, LeaderHints& hints) {
    fill(request_, fetch_, slot, *std::construct_at(&data_[told_]));
    if (slot.error != ErrorCode::kNone) add_hint(slot, hints, data_[told_]);
    if (last_ == nullptr || !same_topic(fetch_, *last_, slot)) {
      std::construct_at(&topics_[topic_count_]);
      // The name of a watched slot may be destroyed with the watches, before the response is encoded.
      topics_[topic_count_].topic = fetch_.watches != nullptr ? request_.arena().copy(slot.topic) : slot.topic;
      topics_[topic_count_].topic_id = slot.topic_id;
      topics_[topic_count_].partitions = data_.subspan(told_, 0);
      ++topic_count_;
    }
    auto& partitions = topics_[topic_count_ - 1].partitions;
    partitions = {partitions.data(), partitions.size() + 1};
    ++told_;
    last_ = &slot;
  }
  std::span<FetchResponse::FetchableTopicResponse> topics() const {
    return topics_.first(topic_count_);
  }
  void end_step(const LeaderHints& hints) { add_leader_endpoints(hints, request_.arena(), endpoints_); }
  std::span<FetchResponse::NodeEndpoint> endpoints() const { return endpoints_; }

 private:
  void add_hint(const FetchSlot& slot, LeaderHints& hints, FetchResponse::PartitionData& data) {
    bool moved = slot.error == ErrorCode::kNotLeaderOrFollower && here_.config.cluster.has_other_brokers();
    if (!moved && slot.error != ErrorCode::kFencedLeaderEpoch) return;
    const TopicInfo* topic = here_.catalog->find(slot.topic_id);
    if (topic != nullptr) hints.add(*topic->partition(slot.index), data.current_leader);
  }

  const BrokerShard& here_;
  Request& request_;
  const FetchState& fetch_;
  std::span<FetchResponse::NodeEndpoint> endpoints_;
  std::span<FetchResponse::FetchableTopicResponse> topics_;
  std::span<FetchResponse::PartitionData> data_;
  size_t topic_count_ = 0, told_ = 0;
  const FetchSlot* last_ = nullptr;
};

// As in Apache Kafka, the response has no partitions, and a throttled full fetch creates no session.
void respond_throttled(BrokerShard& here, Request& request, FetchState& fetch) {
  if (const auto watches = std::move(fetch.watches))
    for (FetchSlot* slot : fetch.slots) watches->return_slot(*slot, fetch.delayed->limits());
  if (fetch.session != nullptr && !fetch.incremental) here.services->sessions.close(fetch.session->id);
  FetchResponse response;
  response.session_id = fetch.incremental ? fetch.session->id : kNoSession;
  request.uses_session(response.session_id);
  request.respond(response);
}

// The response's limit may have cut a slice that another shard has read. Its records then count in proportion.
void count_sent(BrokerShard& here, const FetchState& fetch, const FetchSlot& slot) {
  if (slot.send_bytes == 0) return;
  if (fetch.replica >= 0 && here.config.cluster.has_other_brokers()) {
    here.services->isr.counters().replication_bytes_out += slot.send_bytes;
    if (slot.throttle == FetchSlot::Throttle::kNone) return;
    return here.services->isr.throttle().record(slot.send_bytes);
  }
  uint64_t records = static_cast<uint64_t>(std::max<int64_t>(slot.next_offset - slot.fetch_offset, 0));
  if (slot.send_bytes < slot.slice.length) records = records * slot.send_bytes / slot.slice.length;
  here.partitions->count_sent(slot.topic_id, slot.send_bytes, records);
}

void build_response(BrokerShard& here, Request& request) {
  FetchState& fetch = state_of(request);
  AnswerTopics& topics = *fetch.topics;
  LeaderHints hints(*here.catalog, request.connection(), here.config);
  Passes passes(request, fetch.position, fetch.slots.size());
  // What was read first, then what was refused, each in request order.
  for (bool refused : {false, true}) {
    passes.each(fetch.slots, [&](const FetchSlot* slot) {
      if ((slot->shard == kNoShard) != refused || !is_told(fetch, *slot)) return;
      note_told(fetch, *slot);
      topics.add(*slot, hints);
      count_sent(here, fetch, *slot);
    });
  }
  if (fetch.watches != nullptr)
    passes.each(fetch.slots, [&](FetchSlot* slot) { fetch.watches->return_slot(*slot, fetch.delayed->limits()); });
  topics.end_step(hints);
  if (!passes.finish()) return request.continue_later(&build_response);
  fetch.watches.reset();
  FetchResponse response;
  response.responses = topics.topics();
  response.session_id = fetch.session != nullptr ? fetch.session->id : kNoSession;
  request.uses_session(response.session_id);
  response.node_endpoints = topics.endpoints();
  if (fetch.pipelined != nullptr && fetch.session != nullptr)
    fetch.pipelined->describe(response, fetch.delayed->has_waited());
  if (passes.in_steps()) return request.respond_large(response);
  request.respond(response);
}

// Decides what may be sent, and charges the records to the client's quota.
void admit(BrokerShard& here, Request& request) {
  FetchState& fetch = state_of(request);
  TopicFinder topics(here, request);
  Passes passes(request, fetch.position, fetch.slots.size());
  passes.each(fetch.slots, [&](FetchSlot* slot) {
    if (fetch.shared_bytes == 0) request.set_subject({slot->topic_id, slot->index});
    slot->send_bytes = share_of(*slot, fetch.shared_bytes, fetch.delayed->limits().max_bytes);
    fetch.shared_bytes += slot->send_bytes;
    if (fetch.authorizes_again) authorize_again(topics, *slot);
    fetch.send_bytes += slot->send_bytes;
    if (is_told(fetch, *slot)) ++fetch.rows;
  });
  if (!passes.finish()) return request.continue_later(&admit);
  if (request.quota != nullptr && !request.quota->admit_fetch(here, request, fetch.send_bytes))
    return respond_throttled(here, request, fetch);
  fetch.topics = &request.make_state<AnswerTopics>(here, request, fetch);
  build_response(here, request);
}

void respond(BrokerShard& here, Request& request, DelayedFetch& op) {
  FetchState& fetch = state_of(request);
  fetch.slots = op.slots();
  fetch.authorizes_again = here.authorizer != nullptr && here.catalog->end_offset() != fetch.authorized_at;
  if (fetch.authorizes_again) {
    if (fetch.watches != nullptr) fetch.slots = fetch.watches->add_unauthorized(request);
    fetch.may_replicate = fetch.may_replicate && authorize_broker(request);
  }
  admit(here, request);
}

FetchState& begin(BrokerShard& here, Request& request, const FetchRequest& asked) {
  auto& fetch = request.make_state<FetchState>();
  request.state = &fetch;
  fetch.asked = &asked;
  fetch.by_id = request.version() >= kFirstVersionWithTopicIds;
  // A replica reads past the high watermark: for brokers only (CVE-2018-1288).
  fetch.replica = std::max(asked.replica_id.value, asked.replica_state.replica_id.value);
  if (asked.isolation_level == kReadCommitted) fetch.reads_to = ReadsTo::kLastStable;
  const bool repairs = asked.replica_state.replica_id.value == kDebuggingReplicaId &&
                       asked.replica_state.replica_epoch >= 0 && here.config.cluster.has_other_brokers();
  fetch.may_replicate = (fetch.replica >= 0 || repairs) && authorize_broker(request);
  if (fetch.replica >= 0 || fetch.may_replicate) fetch.reads_to = ReadsTo::kLogEnd;
  if (fetch.may_replicate && fetch.replica >= 0) {
    here.services->isr.on_contact(fetch.replica);
    Connection::of(request).note_peer(fetch.replica, asked.max_wait_ms);
  }
  if (fetch.may_replicate && request.quota != nullptr) std::exchange(request.quota, nullptr)->exempt();
  fetch.authorized_at = here.catalog->end_offset();
  fetch.home = here.shard.id();
  return fetch;
}

// The answer comes when there is enough, or after FetchState::most_wait_ms.
void read_and_wait(BrokerShard& here, Request& request) {
  FetchState& fetch = state_of(request);
  Passes passes = preparing_passes(request, fetch);
  make_slots(here, request, fetch, passes);
  if (!passes.finish()) return yield(request, fetch, &read_and_wait);
  const FetchRequest* asked = fetch.asked;
  FetchLimits limits;
  // A client that has gone is not always noticed (its pipeline may be full): nobody waits longer than an
  // idle connection lives.
  limits.max_wait_ms = std::min(asked->max_wait_ms, fetch.most_wait_ms);
  if (fetch.pipelined != nullptr) fetch.pipelined->restrict(limits);
  if (here.config.connections_max_idle_ms > 0)
    limits.max_wait_ms = std::min(limits.max_wait_ms, here.config.connections_max_idle_ms);
  // A connection that began to end between two steps could not end this wait.
  if ((fetch.incremental && fetch.has_lost) || Connection::of(request).ends()) limits.max_wait_ms = 0;
  limits.max_bytes = std::min(asked->max_bytes, here.config.fetch_max_bytes);
  if (request.quota != nullptr) limits.max_bytes = request.quota->limit_fetch(here, request, limits.max_bytes);
  limits.min_bytes = std::min(asked->min_bytes, limits.max_bytes);
  limits.reads_to = fetch.reads_to;
  limits.behind_others = !Connection::of(request).is_next(request);
  limits.reader = request.connection().id;
  limits.leader_only = fetch.replica >= 0 || request.version() < kFirstVersionWithRack;
  limits.follower = fetch.replica;
  limits.follower_epoch = asked->replica_state.replica_epoch;
  if (here.config.cluster.rack_aware_reads) limits.rack = asked->rack_id;
  limits.listener = request.connection().listener;
  fetch.delayed->start(limits, fetch.slots, fetch.watches.get());
}

size_t count_partitions(const auto& topics) {
  size_t count = 0;
  for (const auto& topic : topics) count += topic.partitions.size();
  return count;
}

// The session, if there is one, has all changes of the request.
void choose_partitions(BrokerShard& here, Request& request) {
  FetchState& fetch = state_of(request);
  const FetchShard& own = here.services->fetch_shards[here.shard.id()];
  if (fetch.incremental) fetch.watches = own.sessions.watches_of(fetch.session, own.subscriptions);
  if (fetch.watches != nullptr) {
    const int64_t epoch = fetch.asked->replica_state.replica_epoch;
    fetch.count = fetch.watches->begin_fetch(request, {fetch.reads_to, fetch.replica, fetch.may_replicate, epoch});
  } else if (fetch.session != nullptr) {
    fetch.count = fetch.session->size();
    fetch.next_cached = fetch.session->partitions().begin();
  } else {
    fetch.count = count_partitions(fetch.asked->topics);
  }
  fetch.delayed = &request.make_state<DelayedFetch>(here, here.services->fetch_shards, request, &respond);
  read_and_wait(here, request);
}

void update_session(BrokerShard& here, Request& request) {
  FetchState& fetch = state_of(request);
  const auto named = fetch.asked->topics;
  const auto forgotten = fetch.asked->forgotten_topics_data;
  Passes passes = preparing_passes(request, fetch);
  passes.nested(
      named.size(), [&](size_t topic) { return named[topic].partitions.size(); },
      [&](size_t topic, size_t index, size_t) {
        update_partition(fetch, named[topic], named[topic].partitions[index]);
      });
  passes.nested(
      forgotten.size(), [&](size_t topic) { return forgotten[topic].partitions.size(); },
      [&](size_t topic, size_t index, size_t) {
        fetch.session->forget({forgotten[topic].topic, forgotten[topic].topic_id, forgotten[topic].partitions[index]});
      });
  if (!passes.finish()) return yield(request, fetch, &update_session);
  if (keep_session(here, request, fetch)) choose_partitions(here, request);
}

void resume(BrokerShard& here, Request& request, std::shared_ptr<FetchSession> session, bool incremental) {
  auto* asked = request.decode<FetchRequest>();
  if (asked == nullptr) return;
  FetchState& fetch = begin(here, request, *asked);
  fetch.session = std::move(session);
  fetch.incremental = incremental;
  fetch.shares_session = true;
  fetch.most_wait_ms = 0;
  choose_partitions(here, request);
}

void shelve(BrokerShard& here, Request& request) {
  FetchState& fetch = state_of(request);
  if (fetch.delayed == nullptr || fetch.replica >= 0 || !ShelvedFetch::takes(request)) return;
  if (auto wait = fetch.delayed->take_wait())
    ShelvedFetch::shelve(here, request, *wait, fetch.session, fetch.incremental, &resume);
}

void read(BrokerShard& here, Request& request) {
  FetchState& fetch = state_of(request);
  if (!enter_session(here, request, fetch)) return;
  request.set_shelve(&shelve);
  if (fetch.session == nullptr) return choose_partitions(here, request);
  fetch.shares_session = fetch.session.use_count() > 2;  // The shard's table and this fetch hold one reference each.
  fetch.count = count_partitions(fetch.asked->topics) + count_partitions(fetch.asked->forgotten_topics_data);
  update_session(here, request);
}

ShardId next_of(BrokerShard& here) {
  return static_cast<ShardId>((here.shard.id() + 1) % here.shard.count());
}

// From shard to shard until one has the session, and home with it. A client that comes back by another connection
// ends its old session so, before it waits for its eviction.
void look_for_session(BrokerShard& here, Request& request) {
  FetchState& fetch = state_of(request);
  if (here.shard.id() == fetch.home) {
    here.services->sessions.put(std::move(fetch.taken), here.shard.loop().now_ns());
    return read(here, request);
  }
  int32_t id = fetch.asked->session_id;
  if (!ends_session(*fetch.asked)) fetch.taken = here.services->sessions.take(id);
  bool found = fetch.taken != nullptr || (ends_session(*fetch.asked) && here.services->sessions.close(id));
  request.hop(found ? fetch.home : next_of(here), &look_for_session);
}

void serve(BrokerShard& here, Request& request) {
  const int32_t id = state_of(request).asked->session_id;
  bool elsewhere = id != kNoSession && !here.services->sessions.contains(id);
  if (elsewhere && here.shard.count() > 1) return request.hop(next_of(here), &look_for_session);
  read(here, request);
}

bool pipelines(const BrokerShard& here, const FetchState& fetch) {
  const ClusterConfig& cluster = here.config.cluster;
  return fetch.asked->pipeline_depth > 0 && fetch.replica >= 0 && fetch.may_replicate && cluster.pipelines_fetches &&
         cluster.has_other_brokers();
}

// Produce requests that wait for followers may hold all request memory. Only decoding shows whether a fetch comes from
// a follower, so every fetch on their listener may overdraw the budget, up to twice its size.
void allow_overdraft(BrokerShard& here, Request& request) {
  const RequestMemory& memory = here.services->connections.memory();
  size_t needed = std::min(proto::Arena::limit_for(request.body().size()), kReplicaDecodeBytes);
  if (memory.left() >= needed || memory.used_bytes() >= 2 * memory.limit_bytes()) return;
  if (request.connection().listener != here.config.inter_broker_listener) return;
  request.arena().set_limit(request.arena().reserved() + needed);
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  if (here.config.cluster.has_other_brokers()) allow_overdraft(here, request);
  auto* asked = request.decode<FetchRequest>();
  if (asked == nullptr) return;
  FetchState& fetch = begin(here, request, *asked);
  // Who ends its session goes: a fetch of its own that still waits in front of this would only keep it.
  if (asked->session_id != kNoSession && asked->session_epoch == kFinalEpoch) Connection::of(request).end_waits();
  if (!pipelines(here, fetch)) {
    // Pipelining may just have been turned off, and this acknowledgement must not wait behind the earlier fetches.
    if (asked->pipeline_depth > 0) Connection::of(request).end_waits();
    return serve(here, request);
  }
  fetch.pipelined = &request.make_state<PipelinedFetch>(here, here.services->fetch_shards, request, *asked);
  fetch.pipelined->start(&serve);
}

}  // namespace pelton::broker::fetch_api
