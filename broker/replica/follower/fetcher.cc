#include "broker/replica/follower/fetcher.h"

#include <algorithm>
#include <functional>
#include <limits>
#include <map>
#include <string_view>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/isr/replication_throttle.h"
#include "reactor/base/duration.h"
#include "storage/log/append_queue.h"

namespace pelton::broker {
namespace {

constexpr int64_t kListLatest = -1;
constexpr int64_t kListEarliest = -2;
constexpr int64_t kListEarliestLocal = -4;
constexpr int64_t kListLastTiered = -5;
constexpr int16_t kFirstVersionWithReplicaState = 15;

// The other partitions wait this long for one that writes or syncs.
constexpr int64_t kSlowStoreMs = 25;
// While a partition is expected, a fetch waits for this share of the time that it has been expected.
constexpr uint64_t kExpectedWaitDivisor = 4;
constexpr uint64_t kMinFetchWaitMs = 2;
constexpr uint64_t kMaxExpectationMs = 2000;
// A fetch that may wait longer than this is abandoned for a new partition, unless it returns within the grace period.
constexpr int64_t kMaxJoinDelayMs = 50;
constexpr int64_t kInterruptGraceMs = 5;
// A throttled partition notices a new rate after this time.
constexpr int64_t kMaxThrottlePauseMs = 1000;
constexpr int64_t kFetcherBackoffStepMs = 20;
constexpr uint32_t kFailuresToReport = 20;
// A response with more rows is copied and applied as long work.
constexpr size_t kMaxRowsAppliedInline = 64;
constexpr size_t kRowCost = 2;
constexpr size_t kRecordBytesPerUnit = 2048;
// This is the size of a ListOffsets or OffsetForLeaderEpoch request, whose response is applied at once.
constexpr size_t kMaxListedPartitions = 1000;

}  // namespace

Fetcher::Fetcher(FollowerShard& shard, int32_t leader)
    : shard_(shard), here_(shard.here_), loop_(here_.shard.loop()), leader_(leader) {
  for (auto& response : responses_) response = std::make_shared<HeldResponse>();
  connect();
}

void Fetcher::connect() {
  const ClusterConfig& config = here_.config.cluster;
  const int64_t timeout_ms = int64_t{config.replica_socket_timeout_ms} + config.replica_fetch_wait_max_ms;
  peer_ = std::make_unique<Peer>(shard_.peers_, leader_,
                                 std::min<int64_t>(timeout_ms, std::numeric_limits<int32_t>::max()));
}

void Fetcher::join() {
  ++members_;
  retry_ns_ = 0;
  expect_partition();
  if (poll_ends_ns_ > loop_.now_ns() + ns_of_ms(kMaxJoinDelayMs) && !interrupt_.active()) {
    loop_.timers().start(interrupt_, loop_.now_ns() + ns_of_ms(kInterruptGraceMs));
  }
}

// A leader serves the requests of a connection one by one, so only a new connection gets past a waiting fetch.
void Fetcher::interrupt() {
  connect();
  in_flight_ = false;
  poll_ends_ns_ = 0;
  advance();
}

void Fetcher::leave(FollowedPartition& partition) {
  withdraw(partition);
  if (--members_ == 0) shard_.collect_soon();
}

bool Fetcher::failing() const { return failures_ >= kFailuresToReport; }

void Fetcher::expect_partition() { expecting_since_ns_ = loop_.now_ns(); }

bool Fetcher::has_spare_buffers() const { return std::ranges::count(responses_, size_t{0}, &HeldResponse::users) >= 2; }

void Fetcher::offer(FollowedPartition& partition) {
  session_.offer(partition);
  update_throttle(partition);
  loop_.at_turn_end(advance_);
}

void Fetcher::update_throttle(FollowedPartition& partition) {
  if (!partition.offered()) return;
  partition.ListHook<Fetcher>::unlink();
  if (partition.obeys_throttle()) (pausing_.pending() ? to_pause_ : throttled_).push_back(partition);
}

void Fetcher::withdraw(FollowedPartition& partition) {
  session_.withdraw(partition);
  partition.ListHook<Fetcher>::unlink();
  loop_.at_turn_end(advance_);
}

void Fetcher::set_aside(FollowedPartition& partition) {
  session_.set_aside(partition);
  partition.ListHook<Fetcher>::unlink();
  expect_partition();
  loop_.at_turn_end(advance_);
}

void Fetcher::list_offsets(FollowedPartition& partition) {
  withdraw(partition);
  need_end_.push_back(partition);
}

void Fetcher::list_start(FollowedPartition& partition) {
  withdraw(partition);
  need_start_.push_back(partition);
}

void Fetcher::list_remote(FollowedPartition& partition, bool last_tiered) {
  withdraw(partition);
  (last_tiered ? need_last_tiered_ : need_local_start_).push_back(partition);
}

void Fetcher::request_epoch_end(FollowedPartition& partition) {
  withdraw(partition);
  need_epoch_end_.push_back(partition);
}

void Fetcher::advance() {
  if (in_flight_ || pausing_.pending()) return;
  const uint64_t now_ns = loop_.now_ns();
  loop_.timers().cancel(wake_);
  if (now_ns < retry_ns_) return loop_.timers().start(wake_, retry_ns_);
  if (!need_epoch_end_.empty()) return send_epoch_request();
  if (!need_end_.empty()) return send_list_offsets(need_end_, kListLatest);
  if (!need_start_.empty()) return send_list_offsets(need_start_, kListEarliest);
  if (!need_local_start_.empty()) return send_list_offsets(need_local_start_, kListEarliestLocal);
  if (!need_last_tiered_.empty()) return send_list_offsets(need_last_tiered_, kListLastTiered);
  if (throttled_.empty() || shard_.throttle_.delay_ns(ThrottlePriority::kAdding) == 0) return fetch_when_ready();
  to_pause_.splice(to_pause_.end(), throttled_);
  pause_throttled();
}

void Fetcher::pause_throttled() {
  for (WorkStep step(loop_.budget()); !to_pause_.empty();) {
    if (step.must_yield()) return loop_.budget().defer(pausing_);
    FollowedPartition& partition = to_pause_.front();
    throttled_.splice(throttled_.end(), to_pause_, to_pause_.begin());
    const uint64_t delay_ns = shard_.throttle_.delay_ns(partition.priority());
    if (delay_ns > 0) partition.pause(std::min(delay_ns, ns_of_ms(kMaxThrottlePauseMs)));
  }
  // Between the steps, partitions may have left the session to wait for another request, and advance() did nothing.
  if (session_.empty() && throttled_.empty()) return loop_.at_turn_end(advance_);
  fetch_when_ready();
}

void Fetcher::fetch_when_ready() {
  const uint64_t now_ns = loop_.now_ns();
  if (session_.empty()) return;
  const uint64_t slow_ns = fetched_ns_ + ns_of_ms(kSlowStoreMs);
  if (!storing_.empty() && now_ns < slow_ns) return loop_.timers().start(wake_, slow_ns);
  auto* const unused = std::ranges::find(responses_, size_t{0}, &HeldResponse::users);
  if (unused == responses_.end()) return loop_.timers().start(wake_, now_ns + ns_of_ms(kSlowStoreMs));
  std::swap(*unused, responses_.front());
  send_fetch();
}

void Fetcher::send_fetch() {
  in_flight_ = peer_->call<proto::FetchRequest, proto::FetchResponse>(std::bind_front(&Fetcher::build_fetch, this),
                                                                      std::bind_front(&Fetcher::on_fetched, this));
}

void Fetcher::build_fetch(proto::FetchRequest& request, proto::Arena& arena, int16_t version) {
  // The leader would send the same batches again for a partition that stayed in the session.
  if (!storing_.empty()) expecting_since_ns_ = std::max(expecting_since_ns_, fetched_ns_);
  while (!storing_.empty()) withdraw(storing_.front());

  const ClusterConfig& config = here_.config.cluster;
  if (version >= kFirstVersionWithReplicaState) {
    request.replica_state = {proto::BrokerId{here_.config.node_id}, here_.broker_epoch};
  } else {
    request.replica_id = proto::BrokerId{here_.config.node_id};
  }
  const uint64_t expected_ms = (loop_.now_ns() - expecting_since_ns_) / ns_of_ms(1);
  request.max_wait_ms = config.replica_fetch_wait_max_ms;
  if (expected_ms < kMaxExpectationMs) {
    const auto short_ms = static_cast<int32_t>(std::max(expected_ms / kExpectedWaitDivisor, kMinFetchWaitMs));
    request.max_wait_ms = std::min(request.max_wait_ms, short_ms);
  }
  request.min_bytes = config.replica_fetch_min_bytes;
  request.max_bytes = config.replica_fetch_response_max_bytes;
  session_.build(request, arena);
  poll_ends_ns_ = loop_.now_ns() + ns_of_ms(request.max_wait_ms);
  requested_ms_ = loop_.wall_ms();
  ++shard_.counters_.fetches;
}

void Fetcher::on_fetched(PeerResult<proto::FetchResponse>& result) {
  poll_ends_ns_ = 0;
  loop_.timers().cancel(interrupt_);
  end_fetch();
  if (result.error) return back_off();
  if (const auto error = static_cast<proto::ErrorCode>(result.message.error_code); error != proto::ErrorCode::kNone) {
    // The leader may have evicted the session, and a full request follows at once.
    if (!session_.sent_full_request()) return;
    if (failures_ == 0) {
      shard_.failures_.tell("Broker {} rejects this broker's fetches: {}. Retrying", leader_, proto::name(error));
    }
    return back_off();
  }
  failures_ = 0;
  session_.confirm(result.message.session_id);
  HeldResponse& response = *responses_.front();
  size_t rows = 0;
  for (const auto& topic : result.message.responses) rows += topic.partitions.size();
  if (rows <= loop_.budget().inline_limit(kMaxRowsAppliedInline)) {
    for (const auto& topic : result.message.responses) {
      for (const auto& row : topic.partitions) apply_row(topic.topic_id, row);
    }
    confirmed_ms_ = requested_ms_;
    if (response.users > 0) response.buffer = result.response->retain();
    return;
  }
  kept_rows_.reserve(rows);
  for (const auto& topic : result.message.responses) {
    for (const auto& row : topic.partitions) kept_rows_.push_back({topic.topic_id, row});
  }
  ++response.users;
  response.buffer = result.response->retain();
  in_flight_ = true;
  apply_kept_rows();
}

void Fetcher::apply_row(Uuid topic_id, const proto::FetchResponse::PartitionData& row) {
  FollowedPartition* partition = shard_.find(topic_id, row.partition_index);
  if (partition == nullptr || partition->fetcher() != this || !FollowerSession::take(*partition)) return;
  partition->ListHook<Fetcher>::unlink();
  storing_.push_back(*partition);
  partition->on_fetched(row, responses_.front());
}

// For each partition, this is the same as a response that arrives a little later.
void Fetcher::apply_kept_rows() {
  const storage::AppendQueue::Bulk bulk(*here_.storage.appends);
  WorkStep step(loop_.budget());
  for (; next_row_ < kept_rows_.size(); ++next_row_) {
    const FetchedRow& row = kept_rows_[next_row_];
    const size_t cost = kRowCost + (row.data.records.bytes.size() / kRecordBytesPerUnit);
    if (step.must_yield(cost)) return loop_.budget().defer(applying_);
    apply_row(row.topic_id, row.data);
  }
  kept_rows_.clear();
  next_row_ = 0;
  confirmed_ms_ = requested_ms_;
  HeldResponse& response = *responses_.front();
  if (--response.users == 0) response.buffer.reset();
  end_fetch();
}

void Fetcher::end_fetch() {
  in_flight_ = false;
  fetched_ns_ = loop_.now_ns();
  loop_.at_turn_end(advance_);
}

void Fetcher::back_off() {
  const int64_t longest_ms = here_.config.cluster.replica_fetch_backoff_ms;
  retry_ns_ = loop_.now_ns() + ns_of_ms(std::min(failures_++ * kFetcherBackoffStepMs, longest_ms));
}

void Fetcher::begin_listing(Queue& partitions) {
  for (size_t count = 0; count < kMaxListedPartitions && !partitions.empty(); ++count) {
    listing_.splice(listing_.end(), partitions, partitions.begin());
  }
}

void Fetcher::send_list_offsets(Queue& partitions, int64_t timestamp) {
  using Listing = proto::ListOffsetsRequest;
  begin_listing(partitions);
  const auto build = [this, timestamp](Listing& request, proto::Arena& arena, int16_t /*version*/) {
    request.replica_id = proto::BrokerId{here_.config.node_id};
    request.topics = group_by_topic<Listing::ListOffsetsTopic>(
        arena, listing_, std::mem_fn(&SessionMember::topic_id),
        [&](FollowedPartition& partition, Listing::ListOffsetsTopic& topic, Listing::ListOffsetsPartition& row) {
          topic.name = partition.topic();
          row = {partition.index(), partition.leader_epoch(), timestamp};
        });
  };
  in_flight_ = peer_->call<Listing, proto::ListOffsetsResponse>(
      build, [this, timestamp](const auto& result) { on_listed(result.message, timestamp); });
}

// The response is empty if the request has failed.
void Fetcher::on_listed(const proto::ListOffsetsResponse& response, int64_t timestamp) {
  in_flight_ = false;
  loop_.at_turn_end(advance_);
  std::map<std::pair<std::string_view, int32_t>, storage::TimestampOffset> offsets;
  for (const auto& topic : response.topics) {
    for (const auto& row : topic.partitions) {
      const bool valid = row.error_code == 0 && row.offset >= 0 && row.offset < (int64_t{1} << 62);
      if (valid) offsets[{topic.name, row.partition_index}] = {timestamp, row.offset, row.leader_epoch};
    }
  }
  while (!listing_.empty()) {
    FollowedPartition& partition = listing_.front();
    listing_.pop_front();
    const auto found = offsets.find({partition.topic(), partition.index()});
    if (found == offsets.end()) {
      partition.back_off(proto::ErrorCode::kOffsetOutOfRange);
    } else if (timestamp == kListEarliest) {
      partition.on_leader_start(found->second.offset);
    } else if (timestamp != kListLatest) {
      const int64_t remote = found->second.offset - (timestamp == kListEarliestLocal ? 1 : 0);
      partition.on_remote_offset(remote, found->second.leader_epoch);
    } else if (partition.on_leader_end(found->second.offset)) {
      need_start_.push_back(partition);
    }
  }
}

void Fetcher::send_epoch_request() {
  using Query = proto::OffsetForLeaderEpochRequest;
  begin_listing(need_epoch_end_);
  const auto build = [this](Query& request, proto::Arena& arena, int16_t /*version*/) {
    request.replica_id = proto::BrokerId{here_.config.node_id};
    request.topics = group_by_topic<Query::OffsetForLeaderTopic>(
        arena, listing_, std::mem_fn(&SessionMember::topic_id),
        [](FollowedPartition& partition, Query::OffsetForLeaderTopic& topic, Query::OffsetForLeaderPartition& row) {
          topic.topic = partition.topic();
          row = {partition.index(), partition.leader_epoch(), partition.leader_epoch()};
        });
  };
  in_flight_ = peer_->call<Query, proto::OffsetForLeaderEpochResponse>(
      build, [this](const auto& result) { on_epoch_ends(result.message); });
}

// The response is empty if the request has failed.
void Fetcher::on_epoch_ends(const proto::OffsetForLeaderEpochResponse& response) {
  in_flight_ = false;
  loop_.at_turn_end(advance_);
  std::map<std::pair<std::string_view, int32_t>, proto::OffsetForLeaderEpochResponse::EpochEndOffset> rows;
  for (const auto& topic : response.topics) {
    for (const auto& row : topic.partitions) rows[{topic.topic, row.partition}] = row;
  }
  while (!listing_.empty()) {
    FollowedPartition& partition = listing_.front();
    listing_.pop_front();
    const auto found = rows.find({partition.topic(), partition.index()});
    if (found == rows.end()) {
      partition.back_off(proto::ErrorCode::kNetworkException);
    } else if (found->second.error_code != 0) {
      partition.back_off(static_cast<proto::ErrorCode>(found->second.error_code));
    } else {
      partition.on_epoch_end(found->second.end_offset);
    }
  }
}

}  // namespace pelton::broker
