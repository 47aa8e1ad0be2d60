// ShareFetch: updates the session, runs the acknowledgements and the fetch side by side, and responds with file ranges.

#include "proto/messages/share_fetch.h"

#include <algorithm>
#include <utility>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/api/share/share_request.h"
#include "broker/data/share/delayed_share_fetch.h"
#include "broker/security/auth/authorize.h"
#include "broker/security/quota/connection_quota.h"
#include "reactor/base/duration.h"

namespace pelton::broker::share_fetch_api {
namespace {

using proto::ErrorCode;
using proto::ShareFetchRequest;
using proto::ShareFetchResponse;
using share::PartitionId;
using share::ShareSlot;

constexpr int8_t kRecordLimitMode = 1;

struct FetchState : share::ShareRequest {
  static FetchState& of(Request& request) { return static_cast<FetchState&>(ShareRequest::of(request)); }

  const ShareFetchRequest* asked = nullptr;
  std::span<ShareSlot> slots;  // They are sorted by partition.
  size_t first_slot = 0;
  int64_t authorized_at = 0;  // It is the end offset of the catalog under which the slots were authorized.
  int unfinished = 0;         // It counts the acknowledgements and the fetch.
  bool started = false;
};

// Delays SHARE_SESSION_LIMIT_REACHED, because clients repeat the request at once.
class DelayedRefusal {
 public:
  DelayedRefusal(BrokerShard& here, Request& request, int32_t wait_ms) : request_(request) {
    constexpr int32_t kMaxDelayMs = 1'000;  // Shutdown waits for the response.
    request.begin_wait({WaitCause::kIntended});
    here.start_timer(timer_, ns_of_ms(std::min(wait_ms, kMaxDelayMs)));
  }

 private:
  void respond() { request_.respond_error<ShareFetchResponse>(ErrorCode::kShareSessionLimitReached); }

  Request& request_;
  Timer timer_ = Timer::bind<&DelayedRefusal::respond>(this);
};

bool has_acknowledgements(const ShareFetchRequest& asked) {
  return std::ranges::any_of(asked.topics, [](const auto& topic) {
    return std::ranges::any_of(topic.partitions,
                               [](const auto& each) { return !each.acknowledgement_batches.empty(); });
  });
}

bool is_valid(const ShareFetchRequest& asked) {
  if (asked.share_session_epoch == share::kOpenSessionEpoch && has_acknowledgements(asked)) return false;
  if (asked.share_acquire_mode != 0 && asked.share_acquire_mode != kRecordLimitMode) return false;
  return !asked.is_renew_ack ||
         (asked.max_bytes == 0 && asked.min_bytes == 0 && asked.max_records == 0 && asked.max_wait_ms == 0);
}

template <class Topics, class IndexOf>
std::span<PartitionId> list_partitions(Request& request, const Topics& topics, IndexOf index_of) {
  size_t count = 0;
  for (const auto& topic : topics) count += topic.partitions.size();
  const auto ids = request.arena().array<PartitionId>(count);
  auto id = ids.begin();
  for (const auto& topic : topics) {
    for (const auto& partition : topic.partitions) *id++ = {topic.topic_id, index_of(partition)};
  }
  return ids;
}

// Runs on the session's shard, and copies the session's partitions into the slots.
void use_session(BrokerShard& here, Request& request) {
  FetchState& fetch = FetchState::of(request);
  share::ShareSession& session = *fetch.session;
  share::ShareShard& shard = here.services->shares;
  const auto added = list_partitions(request, fetch.asked->topics, [](auto& each) { return each.partition_index; });
  const auto forgotten = list_partitions(request, fetch.asked->forgotten_topics_data, std::identity{});
  if (!shard.sessions().update(session, added, forgotten)) {
    fetch.session_error = ErrorCode::kShareSessionLimitReached;
    shard.sessions().end(session);
    return shard.release_locks(session);
  }
  ++session.users;
  if (fetch.asked->max_records <= 0) return;
  fetch.first_slot = session.fetches++;
  fetch.slots = request.make_states<ShareSlot>(session.partitions.size());
  for (size_t i = 0; i < fetch.slots.size(); ++i) {
    fetch.slots[i].id = session.partitions[i].id;
    fetch.slots[i].is_new = std::exchange(session.partitions[i].is_new, false);
  }
}

// The member keeps the locks of the session that this one replaces.
void open_session(BrokerShard& here, Request& request, FetchState& fetch) {
  share::ShareSessions& sessions = here.services->shares.sessions();
  const share::LockOwner owner = fetch.session ? fetch.session->owner : 0;
  fetch.session = sessions.open(Connection::of(request), fetch.group_id, fetch.member_id, owner);
  if (!fetch.session) {
    fetch.session_error = ErrorCode::kShareSessionLimitReached;
    return;
  }
  fetch.lock_duration_ms = sessions.lock_duration_ms(*fetch.session);
  use_session(here, request);
}

// Removes the records from the response, and makes them available again.
void withhold(BrokerShard& here, const FetchState& fetch, ShareSlot& slot) {
  if (slot.records == 0) return;
  here.services->shares.undo(slot.shard, fetch.session, slot.id, std::exchange(slot.acquired, {}));
  slot.slice = {};
  slot.records = 0;
}

// A permission may have been revoked while the fetch waited.
void authorize_again(BrokerShard& here, Request& request, const FetchState& fetch) {
  const bool may_use_group = authorize(request, Operation::kRead, ResourceType::kGroup, fetch.group_id);
  share::PartitionLocator locator(here, request);
  for (ShareSlot& slot : fetch.slots) {
    if (slot.records == 0) continue;
    const auto shard = locator.locate(slot.id);
    if (!shard) slot.error = shard.error();
    if (!shard || !may_use_group) withhold(here, fetch, slot);
  }
}

// Returns whether the records will reach a member that can acknowledge them, and charges them to its quota.
bool admit(BrokerShard& here, Request& request, const FetchState& fetch) {
  if (fetch.session->ended || Connection::of(request).closed()) return false;
  uint64_t bytes = 0;
  for (const ShareSlot& slot : fetch.slots) bytes += slot.slice.length;
  return request.quota == nullptr || request.quota->admit_fetch(here, request, bytes);
}

bool has_news(const ShareSlot& slot) {
  return slot.records > 0 || slot.error != ErrorCode::kNone || (slot.is_new && slot.loaded);
}

void add_records(BrokerShard& here, Request& request, const ShareSlot& slot, ShareFetchResponse::PartitionData& data) {
  data.acquired_records = request.arena().array<ShareFetchResponse::AcquiredRecords>(slot.acquired.size());
  std::ranges::transform(slot.acquired, data.acquired_records.begin(), [](const share::AcquiredRange& range) {
    return ShareFetchResponse::AcquiredRecords{range.first_offset, range.last_offset, range.delivery_count};
  });
  request.set_subject({slot.id.topic_id, slot.id.index});
  const storage::FileSlice& slice = slot.slice;
  auto& ranges = request.reply().ranges();
  data.records = proto::Records::external(slice.length, static_cast<uint32_t>(ranges.size()));
  ranges.push_back({slice.file, slice.position, slice.length, slice.home, slice.copy.get(), slice.file_bytes});
  here.partitions->count_sent(slot.id.topic_id, slice.length, static_cast<uint64_t>(slot.records));
}

// Merges the results of the fetch and of the acknowledgements, which are both sorted.
void respond(BrokerShard& here, Request& request, const FetchState& fetch) {
  const auto count = static_cast<size_t>(std::ranges::count_if(fetch.slots, has_news));
  share::ResponseTopics<ShareFetchResponse> topics(here, request, count + fetch.acknowledged.size());
  auto slot = fetch.slots.begin();
  auto acknowledged = fetch.acknowledged.begin();
  while (true) {
    slot = std::find_if(slot, fetch.slots.end(), has_news);
    const bool has_slot = slot != fetch.slots.end();
    const bool has_acknowledged = acknowledged != fetch.acknowledged.end();
    if (!has_slot && !has_acknowledged) break;
    const PartitionId id =
        has_slot && (!has_acknowledged || slot->id < acknowledged->id()) ? slot->id : acknowledged->id();
    auto& data = topics.add(id);
    data.records = proto::Records::of({});
    if (has_slot && slot->id == id) {
      data.error_code = proto::wire(slot->error);
      topics.add_leader(id, slot->error, data);
      if (slot->records > 0) add_records(here, request, *slot, data);
      ++slot;
    }
    if (has_acknowledged && acknowledged->id() == id) {
      data.acknowledge_error_code = proto::wire(acknowledged->error);
      data.acknowledge_error_message = share::acknowledge_error_message(acknowledged->error);
      topics.add_leader(id, acknowledged->error, data);
      ++acknowledged;
    }
  }
  topics.respond();
}

void finish_step(BrokerShard& here, Request& request) {
  FetchState& fetch = FetchState::of(request);
  if (--fetch.unfinished > 0) return;
  if (here.authorizer != nullptr && here.catalog->end_offset() != fetch.authorized_at)
    authorize_again(here, request, fetch);
  if (!admit(here, request, fetch)) {
    for (ShareSlot& slot : fetch.slots) withhold(here, fetch, slot);
  }
  if (fetch.epoch == share::kCloseSessionEpoch) {
    share::finish_closing(here, request);
  } else if (--fetch.session->users == 0) {
    here.services->shares.release_locks(*fetch.session);
  }
  respond(here, request, fetch);
}

void start_fetch(BrokerShard& here, Request& request) {
  FetchState& fetch = FetchState::of(request);
  if (std::exchange(fetch.started, true)) return;
  share::PartitionLocator locator(here, request);
  for (ShareSlot& slot : fetch.slots) {
    const auto shard = locator.locate(slot.id);
    slot.shard = shard.value_or(kNoShard);
    if (!shard) slot.error = shard.error();
  }
  const ShareFetchRequest& asked = *fetch.asked;
  share::DelayedShareFetch::Limits limits{.group_id = fetch.group_id,
                                          .acquire = {.owner = fetch.session->owner,
                                                      .max_records = asked.max_records,
                                                      .batch_size = asked.batch_size,
                                                      .record_limit = asked.share_acquire_mode == kRecordLimitMode},
                                          .max_wait_ms = asked.max_wait_ms,
                                          .max_bytes = std::min(asked.max_bytes, here.config.fetch_max_bytes),
                                          .behind_others = !Connection::of(request).is_next(request)};
  if (here.config.connections_max_idle_ms > 0)
    limits.max_wait_ms = std::min(limits.max_wait_ms, here.config.connections_max_idle_ms);
  // The client may have gone, or closed the session, while the request was on other shards.
  if (Connection::of(request).ends() || fetch.session->ended) limits.max_wait_ms = 0;
  if (request.quota != nullptr) limits.max_bytes = request.quota->limit_fetch(here, request, limits.max_bytes);
  limits.min_bytes = std::min(asked.min_bytes, limits.max_bytes);
  request.make_state<share::DelayedShareFetch>(here.services->shares, request, limits, &finish_step)
      .start(fetch.slots, fetch.first_slot);
}

void after_acknowledgements(BrokerShard& here, Request& request) {
  start_fetch(here, request);
  finish_step(here, request);
}

// The fetch starts when the acknowledgements have been applied, without waiting for their write. It can then use the
// room that they make, and a stale acknowledgement cannot reach a record that the same request acquires.
void after_session(BrokerShard& here, Request& request) {
  FetchState& fetch = FetchState::of(request);
  if (fetch.epoch == share::kOpenSessionEpoch) open_session(here, request, fetch);
  if (fetch.session_error == ErrorCode::kShareSessionLimitReached) {
    request.make_state<DelayedRefusal>(here, request, fetch.asked->max_wait_ms);
    return;
  }
  if (fetch.session_error != ErrorCode::kNone) return request.respond_error<ShareFetchResponse>(fetch.session_error);
  fetch.authorized_at = here.catalog->end_offset();
  fetch.unfinished = 1;
  if (!has_acknowledgements(*fetch.asked)) return start_fetch(here, request);
  ++fetch.unfinished;
  share::read_acknowledgements(request, *fetch.asked);
  share::acknowledge(here, request, &after_acknowledgements, &start_fetch);
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* asked = request.decode<ShareFetchRequest>();
  if (asked == nullptr) return;
  auto& fetch = request.make_state<FetchState>();
  fetch.asked = asked;
  ErrorCode error = share::begin_share_request(here, request, *asked, fetch);
  if (error == ErrorCode::kNone && !is_valid(*asked)) error = ErrorCode::kInvalidRequest;
  if (error != ErrorCode::kNone) return request.respond_error<ShareFetchResponse>(error);
  share::enter_session(here, request, &use_session, &after_session);
}

}  // namespace pelton::broker::share_fetch_api
