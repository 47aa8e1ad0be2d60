#include "broker/replica/follower/fetcher.h"

#include <algorithm>
#include <functional>
#include <limits>
#include <optional>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/isr/replication_throttle.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "reactor/base/duration.h"
#include "storage/log/write/append_queue.h"

namespace pelton::broker {
namespace {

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
constexpr int64_t kSmallResponseBytes = 16 << 10;
constexpr size_t kRowCost = 2;
constexpr size_t kRecordBytesPerUnit = 2048;

}  // namespace

Fetcher::Fetcher(FollowerShard& shard, int32_t leader, FetchLane lane, const FetchWindow& window)
    : shard_(shard),
      here_(shard.here_),
      loop_(here_.shard.loop()),
      leader_(leader),
      lane_(lane),
      window_(window),
      offsets_(here_.config.node_id, [this] { advance_soon(); }) {
  connect();
}

void Fetcher::connect() {
  const ClusterConfig& config = here_.config.cluster;
  const int64_t timeout_ms = int64_t{config.replica_socket_timeout_ms} + config.replica_fetch_wait_max_ms;
  peer_ = std::make_unique<Peer>(shard_.peers_, leader_,
                                 std::min<int64_t>(timeout_ms, std::numeric_limits<int32_t>::max()));
  peer_->set_max_in_flight(kMaxFetchesInFlight);
}

void Fetcher::join() {
  ++members_;
  retry_ns_ = 0;
  expect_partition();
  if (lane_ != FetchLane::kCopy && poll_ends_ns_ > loop_.now_ns() + ns_of_ms(kMaxJoinDelayMs) && !interrupt_.active()) {
    loop_.timers().start(interrupt_, loop_.now_ns() + ns_of_ms(kInterruptGraceMs));
  }
}

// A leader serves the requests of a connection one by one, so only a new connection gets past a waiting fetch.
void Fetcher::interrupt() {
  lose_session();
  advance();
}

// The responses in flight are dropped with their connection, and the next request is a full one.
void Fetcher::lose_session() {
  if (!calls_.empty()) connect();
  calls_.clear();
  built_calls_ = 0;
  poll_ends_ns_ = 0;
  loop_.timers().cancel(interrupt_);
  must_drop_ = !leaving_.empty();
  for (SessionMember* stream : session_.lose()) static_cast<FollowedPartition*>(stream)->restart();
}

void Fetcher::leave() {
  if (--members_ > 0) return;
  must_drop_ = session_.is_open();
  advance_soon();
}

void Fetcher::release(FollowedPartition& partition) {
  session_.release(partition);
  leaving_.push_back(partition);
  must_drop_ = true;
}

void Fetcher::hand_over() {
  for (WorkStep step(loop_.budget()); !leaving_.empty() && FollowerSession::is_dropped(leaving_.front(), answered_);) {
    if (step.must_yield()) return loop_.budget().defer(handing_over_);
    FollowedPartition& partition = leaving_.front();
    leaving_.pop_front();
    partition.on_released();
  }
}

bool Fetcher::is_finished() const { return members_ == 0 && (failures_ > 0 || (!must_drop_ && calls_.empty())); }

bool Fetcher::failing() const { return failures_ >= kFailuresToReport; }

void Fetcher::expect_partition() { expecting_since_ns_ = loop_.now_ns(); }

bool Fetcher::has_spare_buffers() const { return std::cmp_less(held_.size() + 1, kResponsesInBudget); }

void Fetcher::offer(FollowedPartition& partition) {
  session_.offer(partition);
  update_throttle(partition);
  advance_soon();
}

void Fetcher::update_throttle(FollowedPartition& partition) {
  if (!partition.offered()) return;
  partition.ListHook<Fetcher>::unlink();
  if (partition.obeys_throttle()) (pausing_.pending() ? to_pause_ : throttled_).push_back(partition);
}

void Fetcher::withdraw(FollowedPartition& partition) {
  session_.withdraw(partition);
  partition.ListHook<Fetcher>::unlink();
  advance_soon();
}

void Fetcher::set_aside(FollowedPartition& partition) {
  if (!partition.streams()) session_.set_aside(partition);
  partition.ListHook<Fetcher>::unlink();
  expect_partition();
  advance_soon();
}

void Fetcher::advance() {
  if (is_finished()) return shard_.collect_soon();
  if (session_.is_pipelined() && !here_.config.cluster.pipelines_fetches) lose_session();
  if (offsets_.in_flight() || !kept_rows_.empty() || pausing_.pending()) return;
  if (!calls_.empty() && !session_.is_pipelined()) return;
  loop_.timers().cancel(wake_);
  if (loop_.now_ns() < retry_ns_) return loop_.timers().start(wake_, retry_ns_);
  if (offsets_.has_queued()) return request_offsets();
  if (throttled_.empty() || shard_.throttle_.delay_ns(ThrottlePriority::kAdding) == 0) return send_fetches();
  to_pause_.splice(to_pause_.end(), throttled_);
  pause_throttled();
}

// Their results must not overtake a fetch, so the pipeline is emptied first.
void Fetcher::request_offsets() {
  if (calls_.empty()) return offsets_.send(*peer_);
  if (calls_.back().ends_waits) return;
  PipelineFacts facts = pipeline_facts();
  facts.has_news = true;
  if (const std::optional<FetchSize> size = next_fetch(facts)) send_fetch(*size, /*ends_waits=*/true);
}

void Fetcher::pause_throttled() {
  for (WorkStep step(loop_.budget()); !to_pause_.empty();) {
    if (step.must_yield()) return loop_.budget().defer(pausing_);
    FollowedPartition& partition = to_pause_.front();
    throttled_.splice(throttled_.end(), to_pause_, to_pause_.begin());
    // Its one response may be on its way, and would be discarded.
    if (!calls_.empty() && !partition.has_news()) continue;
    const uint64_t delay_ns = shard_.throttle_.delay_ns(partition.priority());
    if (delay_ns > 0) partition.pause(std::min(delay_ns, ns_of_ms(kMaxThrottlePauseMs)));
  }
  // Between the steps, partitions may have left the session to wait for another request, and advance() did nothing.
  if (session_.empty() && throttled_.empty()) return advance_soon();
  send_fetches();
}

// An acknowledgement replaces the fetch that brought its records, so a response costs one request.
void Fetcher::send_fetches() {
  if (session_.empty() && !must_drop_) return;
  const uint64_t slow_ns = fetched_ns_ + ns_of_ms(kSlowStoreMs);
  bool refills = storing_.empty() || loop_.now_ns() >= slow_ns;
  if (!refills) loop_.timers().start(wake_, slow_ns);
  while (refills && !storing_.empty()) {
    FollowedPartition& slow = storing_.front();
    storing_.pop_front();
    // The leader would send it the same batches again, and an error in its rows would end every fetch at once.
    if (!slow.offered()) session_.set_aside(slow);
    expecting_since_ns_ = std::max(expecting_since_ns_, fetched_ns_);
  }
  for (PipelineFacts facts = pipeline_facts();; facts = pipeline_facts()) {
    refills = refills || (facts.pipelined && facts.has_news);
    facts.refills = refills && (!session_.empty() || facts.has_news);
    const std::optional<FetchSize> size = next_fetch(facts);
    if (!size) break;
    send_fetch(*size, /*ends_waits=*/false);
  }
  // Memory that other fetchers or former partitions release comes without notice.
  if (calls_.empty() && refills) loop_.timers().start(wake_, loop_.now_ns() + ns_of_ms(kSlowStoreMs));
}

PipelineFacts Fetcher::pipeline_facts() const {
  const FetchMemory& memory = shard_.memory_;
  const bool copies = lane_ == FetchLane::kCopy;
  PipelineFacts facts{.pipelined = session_.is_pipelined(),
                      .in_flight = calls_.size(),
                      .max_response_bytes = here_.config.cluster.replica_fetch_response_max_bytes,
                      .own_bytes = memory.own_bytes(copies, shard_.fetcher_counts_[copies ? 1 : 0]),
                      .pool_bytes = memory.pool_bytes(),
                      .last_response_bytes = last_response_bytes_,
                      .window = allowed_depth(),
                      .partition_limit = window_.partition_limit(),
                      .has_news = built_calls_ == calls_.size() && (session_.has_news() || must_drop_),
                      .drops = must_drop_};
  for (const Call& call : calls_) facts.used_bytes += call.response->record_bytes;
  // What a hung disk holds cannot grow any more, and must not stop the partitions of the other disks.
  const bool skips_old = shard_.has_hung_disk();
  for (const HeldResponse& response : held_) {
    if (skips_old && response.received_ns + storage::patience::kFollower.silent_ns() < loop_.now_ns()) continue;
    ++facts.held;
    facts.used_bytes += response.record_bytes;
  }
  return facts;
}

// No acknowledgement can be sent between the end of a SASL session and the last response.
int Fetcher::allowed_depth() const {
  const uint64_t drained_ns = loop_.now_ns() + ns_of_ms(here_.config.cluster.replica_fetch_wait_max_ms);
  return drained_ns < peer_->reauthentication_ns() ? window_.size() : 1;
}

void Fetcher::send_fetch(FetchSize size, bool ends_waits) {
  calls_.push_back({shard_.memory_.take(), ends_waits});
  HeldResponse& response = *calls_.back().response;
  response.record_bytes = size.max_bytes;
  shard_.memory_.lend(response, size.borrowed ? size.max_bytes : 0);
  peer_->call<proto::FetchRequest, proto::FetchResponse>(std::bind_front(&Fetcher::build_fetch, this),
                                                         std::bind_front(&Fetcher::on_fetched, this));
}

void Fetcher::build_fetch(proto::FetchRequest& request, proto::Arena& arena, int16_t version) {
  const bool pipelined = session_.is_pipelined();
  const ClusterConfig& config = here_.config.cluster;
  if (version >= kFirstVersionWithReplicaState) {
    request.replica_state = {proto::BrokerId{here_.config.node_id}, here_.broker_epoch};
    const bool offers = config.pipelines_fetches && window_.may_pipeline();
    if (pipelined || offers) request.pipeline_depth = static_cast<int8_t>(allowed_depth());
  } else {
    request.replica_id = proto::BrokerId{here_.config.node_id};
  }
  Call& call = calls_[built_calls_];
  const FollowerSession::Built built = session_.build(request, arena);
  // A probe takes effect only when it is the request's turn.
  call.ends_waits = std::exchange(must_drop_, false) || call.ends_waits || (built.has_probes && built_calls_ > 0);
  call.sent_ns = loop_.now_ns();
  call.response->sequence = built.sequence;
  call.response->requested_ms = loop_.wall_ms();
  ++built_calls_;
  request.max_wait_ms = call.ends_waits ? 0 : max_wait_ms();
  request.min_bytes = config.replica_fetch_min_bytes;
  request.max_bytes = static_cast<int32_t>(call.response->record_bytes);
  poll_ends_ns_ = pipelined ? 0 : loop_.now_ns() + ns_of_ms(request.max_wait_ms);
  ++shard_.counters_.fetches;
}

int32_t Fetcher::max_wait_ms() const {
  int32_t longest_ms = here_.config.cluster.replica_fetch_wait_max_ms;
  // A copy that ends would otherwise replace this connection.
  if (!session_.is_pipelined() && lane_ != FetchLane::kCopy && shard_.fetchers_.contains({leader_, FetchLane::kCopy})) {
    longest_ms = std::min<int32_t>(longest_ms, kMaxJoinDelayMs);
  }
  const uint64_t expected_ms = (loop_.now_ns() - expecting_since_ns_) / ns_of_ms(1);
  if (expected_ms >= kMaxExpectationMs || pipeline_depth() > 1) return longest_ms;
  return std::min(longest_ms, static_cast<int32_t>(std::max(expected_ms / kExpectedWaitDivisor, kMinFetchWaitMs)));
}

void Fetcher::on_fetched(PeerResult<proto::FetchResponse>& result) {
  const Call call = std::move(calls_.front());
  calls_.erase(calls_.begin());
  if (built_calls_ > 0) --built_calls_;
  poll_ends_ns_ = 0;
  loop_.timers().cancel(interrupt_);
  fetched_ns_ = loop_.now_ns();
  advance_soon();
  const ResponseRef& response = call.response;
  if (!result.error && result.message.error_code == 0) answered_ = response->sequence;
  if (!confirm_session(result)) {
    hand_over();
    return lose_session();
  }

  size_t rows = 0;
  last_response_bytes_ = 0;
  for (const auto& topic : result.message.responses) {
    rows += topic.partitions.size();
    for (const auto& row : topic.partitions) last_response_bytes_ += std::ssize(row.records.bytes);
  }
  response->is_full = 2 * last_response_bytes_ >= response->record_bytes;
  response->record_bytes = last_response_bytes_;
  response->received_ns = fetched_ns_;
  shard_.memory_.lend(*response, response->borrowed_bytes > 0 ? last_response_bytes_ : 0);
  held_.push_back(*response);
  adapt_window(call, result.message);
  hand_over();
  const bool is_first = kept_rows_.empty();
  const bool at_once = is_first && rows <= loop_.budget().inline_limit(kMaxRowsAppliedInline);
  for (const auto& topic : result.message.responses) {
    for (const auto& row : topic.partitions) {
      if (at_once) apply_row(topic.topic_id, row, response);
      if (!at_once) kept_rows_.push_back({topic.topic_id, row, response});
    }
  }
  if (response->users > 1) response->buffer = result.response->retain();
  if (at_once) confirmed_ms_ = response->requested_ms;
  if (!at_once && is_first) apply_kept_rows();
}

// Returns whether the response continues the session.
bool Fetcher::confirm_session(const PeerResult<proto::FetchResponse>& result) {
  if (result.error) {
    back_off();
    return false;
  }
  if (const auto error = static_cast<proto::ErrorCode>(result.message.error_code); error != proto::ErrorCode::kNone) {
    // The leader may have evicted the session, and a full request follows at once.
    if (!session_.sent_full_request()) return false;
    if (failures_ == 0) {
      shard_.failures_.tell("Broker {} rejects this broker's fetches: {}. Retrying", leader_, proto::name(error));
    }
    back_off();
    return false;
  }
  failures_ = 0;
  return session_.confirm(result.message.session_id, /*pipelined=*/result.message.held_us >= 0);
}

void Fetcher::adapt_window(const Call& call, const proto::FetchResponse& message) {
  using enum FetchWindow::Use;
  const uint64_t took_ns = loop_.now_ns() - call.sent_ns;
  if (!session_.is_pipelined()) {
    if (2 * last_response_bytes_ >= here_.config.cluster.replica_fetch_max_bytes) window_.on_sole_response(took_ns);
    return;
  }
  const bool was_ended = call.ends_waits || std::ranges::any_of(calls_, &Call::ends_waits);
  FetchWindow::Use use = message.responses.empty() && !was_ended ? kUnused : kInTime;
  if (message.arrived_late && last_response_bytes_ > 0) use = kLate;
  const uint64_t trip_ns = took_ns - std::min(took_ns, static_cast<uint64_t>(message.held_us) * 1000);
  window_.on_response(use, trip_ns);
  if (last_response_bytes_ <= kSmallResponseBytes) round_trip_ns_ = std::min(round_trip_ns_.value_or(trip_ns), trip_ns);
}

void Fetcher::apply_row(Uuid topic_id, const proto::FetchResponse::PartitionData& row, const ResponseRef& response) {
  FollowedPartition* partition = shard_.find(topic_id, row.partition_index);
  if (partition == nullptr || partition->fetcher() != this) return;
  if (!FollowerSession::take(*partition, response->sequence)) return;
  partition->ListHook<Fetcher>::unlink();
  storing_.push_back(*partition);
  partition->on_fetched(row, response);
  FollowerSession::end_row(*partition);
}

// For each partition, this is the same as a response that arrives a little later.
void Fetcher::apply_kept_rows() {
  const storage::AppendQueue::Bulk bulk(*here_.storage.appends);
  WorkStep step(loop_.budget());
  for (; next_row_ < kept_rows_.size(); ++next_row_) {
    FetchedRow& row = kept_rows_[next_row_];
    const size_t cost = kRowCost + (row.data.records.bytes.size() / kRecordBytesPerUnit);
    if (step.must_yield(cost)) return loop_.budget().defer(applying_);
    apply_row(row.topic_id, row.data, row.response);
    const bool ends_response = next_row_ + 1 == kept_rows_.size() || kept_rows_[next_row_ + 1].response != row.response;
    if (ends_response) confirmed_ms_ = row.response->requested_ms;
    row.response.reset();
  }
  kept_rows_.clear();
  next_row_ = 0;
  fetched_ns_ = loop_.now_ns();
  advance_soon();
}

void Fetcher::back_off() {
  here_.partitions->replica_shard().note_failed_fetch(leader_, loop_.now_ns());
  const int64_t longest_ms = here_.config.cluster.replica_fetch_backoff_ms;
  retry_ns_ = loop_.now_ns() + ns_of_ms(std::min(failures_++ * kFetcherBackoffStepMs, longest_ms));
}

}  // namespace pelton::broker
