#include "broker/core/request/request.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <utility>

#include "broker/core/metadata/snapshot.h"
#include "broker/core/request/request_memory.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/delay_history.h"

namespace pelton::broker {
namespace {

// Frames up to this size are copied, so that a request that waits does not keep a receive buffer.
constexpr size_t kCopiedFrame = 2 * 1024;
// While receive buffers are scarce, so are frames up to this size.
constexpr size_t kCopiedFrameInShortage = 64 * 1024;
constexpr size_t kFirstArenaLimit = 64 * 1024;

// A JoinGroup or Fetch request of a few KiB would otherwise hold a whole receive buffer for as long as it waits.
bool is_copied(Io& io, proto::ApiKey key, size_t frame_bytes) {
  if (frame_bytes <= kCopiedFrame) return true;
  using enum proto::ApiKey;
  // Batches are written from the receive buffer, and the arena of a login is too small for a copy.
  if (key == kProduce || key == kApiVersions || key == kSaslHandshake || key == kSaslAuthenticate) return false;
  return frame_bytes <= kCopiedFrameInShortage && io.leases_are_scarce();
}

// A request may name every topic and partition of the broker twice, as a Fetch that replaces its partitions does.
size_t max_elements(const std::shared_ptr<const CatalogSnapshot>& catalog, size_t frame_bytes) {
  if (frame_bytes <= Request::kMostElements || catalog == nullptr) return Request::kMostElements;
  return std::max(Request::kMostElements, 2 * (catalog->topics().size() + catalog->partition_count()));
}

}  // namespace

Request::Request(ShardId home, RequestMemory& memory)
    : home_(home),
      memory_(memory),
      arena_(kFirstArenaLimit),
      message_(Message::bind<&Request::arrived>(this)),
      sending_(SendReply::bind<&Request::on_sent>(this)) {
  is_request_ = true;
}

Request::~Request() { CHECK(phase_ == Phase::kFree); }

void Request::begin(RequestOrigin& connection, FrameHold hold, MutableBytes frame,
                    const proto::RequestHead& head) {
  CHECK(phase_ == Phase::kFree);
  phase_ = Phase::kRunning;
  times_ = {};
  home_with_answer_ = false;
  connection_ = &connection;
  info_ = &connection.info();
  here_ = &connection.broker_shard();
  waits_ = Waits({}, here_->shard.loop().recent_ns());
  explain_wait_ = nullptr;
  subject_.index = -1;
  api_key_ = static_cast<proto::ApiKey>(head.api_key);
  version_ = head.api_version;
  correlation_id_ = head.correlation_id;
  close_reason_ = nullptr;
  set_on_end_wait(nullptr, nullptr);
  shelve_ = nullptr;
  state = nullptr;
  quota = nullptr;
  throttle_ms_ = 0;
  frame_released_ = false;
  size_t elements = max_elements(here_->catalog, frame.size());
  size_t decode_limit = std::min(proto::Arena::limit_for(frame.size()), kMostDecoded * elements / kMostElements);
  size_t left = memory_.left();
  little_memory_ = left < decode_limit;
  const bool copied = is_copied(here_->shard.io(), api_key_, frame.size());
  arena_.reset(std::min(left, decode_limit) + kCopiedFrame + std::max(kCopiedFrame, copied ? frame.size() : 0));
  arena_.set_element_limit(elements);
  std::string_view client = head.client_id.value_or(std::string_view());
  size_t body_at = static_cast<size_t>(head.body.data() - frame.data());
  if (copied) {
    auto copy = arena_.array<uint8_t>(frame.size());
    std::ranges::copy(frame, copy.begin());
    if (!client.empty()) {
      size_t client_at = static_cast<size_t>(as_bytes(client).data() - frame.data());
      client = as_text(Bytes(copy).subspan(client_at, client.size()));
    }
    body_ = copy.subspan(body_at);
  } else {
    hold_ = std::move(hold);
    body_ = frame.subspan(body_at);
  }
  client_id_ = client;
}

void Request::end() {
  CHECK(phase_ == Phase::kAnswered);
  reply_.reset();
  logged_.reset();
  for (StateEnd* each = state_ends_; each != nullptr; each = each->next) each->destroy(each->first, each->count);
  state_ends_ = nullptr;
  hold_.reset();
  time_meter.reset();
  memory_.charge(charged_, 0);
  connection_ = nullptr;
}

void Request::free_memory() {
  for (StateArray* each = state_arrays_; each != nullptr; each = each->next) each->destroy(each->first, each->count);
  state_arrays_ = nullptr;
  arena_.reset(kFirstArenaLimit);  // now: it may be long until the request is used again, and nobody counts it
  phase_ = Phase::kFree;
}

bool Request::free_some_memory(WorkStep& step) {
  for (; state_arrays_ != nullptr; state_arrays_ = state_arrays_->next) {
    StateArray& array = *state_arrays_;
    while (array.count > 0) {
      if (step.must_yield()) return false;
      --array.count;
      array.destroy(static_cast<std::byte*>(array.first) + (array.count * array.element_bytes), 1);
    }
  }
  while (arena_.shrink())
    if (step.must_yield(WorkBudget::kExpensive)) return false;
  free_memory();
  return true;
}

void Request::release_frame() {
  // After the response, only the request log needs the whole client id.
  if (hold_) client_id_ = arena_.copy(answered() && !logged_ ? client_id_.substr(0, kKeptClientIdBytes) : client_id_);
  hold_.reset();
  body_ = {};
  frame_released_ = true;
  charge();
}

void Request::give_up() {
  CHECK(phase_ == Phase::kRunning && !away_);
  phase_ = Phase::kAnswered;
}

void Request::respond_encoded(Bytes body) {
  struct Encoded {
    Bytes bytes;
    size_t size(int16_t) const { return bytes.size(); }
    void encode(proto::WireWriter& out, int16_t) const { out.write_raw(bytes); }
  };
  reply_.encode(Encoded{body}, static_cast<int16_t>(api_key_), version_, correlation_id_);
  finish();
}

void Request::respond_raw(Bytes token) {
  reply_.encode_raw(token);
  finish();
}

void Request::respond_nothing() { finish(); }

void Request::close_connection(const char* why, CloseReason reason) {
  close_reason_ = why;
  close_category_ = reason;
  finish();
}

bool Request::decoded(proto::DecodeError error) {
  arena_.set_limit(kStateLimit);
  charge();  // now, as it may go to another shard next and stay there
  if (error == proto::DecodeError::kNone) return true;
  if (error == proto::DecodeError::kTooLarge && little_memory_) {
    close_connection("the request does not fit in the remaining request memory (queued.max.request.bytes)",
                     CloseReason::kMemory);
  } else if (error == proto::DecodeError::kTooLarge) {
    close_connection("the request has too many array elements; the client must split it into several requests");
  } else {
    close_connection("malformed request");
  }
  return false;
}

void Request::charge() {
  if (away_) return;
  size_t bytes = sizeof(Request) + arena_.reserved() + (home_with_answer_ ? reply_.bytes().size() : 0);
  memory_.charge(charged_, bytes);
}

void Request::works_on(ShardId shard, Work work) { connection_->note_target(shard, work); }

void Request::uses_session(int32_t session_id) { connection_->note_session(session_id); }

void Request::begin_wait(const Wait& wait) { begin_wait(wait, nullptr); }

void Request::begin_wait(const Wait& wait, ExplainWait explain) {
  const uint64_t now_ns = here_->shard.loop().recent_ns();
  count_wait(now_ns);
  waits_.begin(wait, now_ns);
  explain_wait_ = explain;
}

void Request::count_wait(uint64_t now_ns) {
  if (explain_wait_ == nullptr || !here_->is_worth_explaining(time_between(waits_.since_ns(), now_ns)))
    return waits_.count_as(waits_.current(), now_ns);
  Wait wait = waits_.current();
  explain_wait_(*here_, wait, waits_.since_ns());
  waits_.count_as(wait, now_ns);
}

void Request::hop(ShardId to, Continue next) {
  CHECK(phase_ == Phase::kRunning && next_ == nullptr);
  next_ = next;
  if (here_->shard.id() == home_ && to != home_) away_ = true;
  if (to != here_->shard.id()) ++here_->counters.requests_hopped;
  count_wait(here_->shard.loop().recent_ns());
  here_->shard.send(to, message_);
}

void Request::continue_later(Continue next) {
  CHECK(phase_ == Phase::kRunning && next_ == nullptr);
  next_ = next;
  if (here_->shard.id() == home_) charge();
  const WaitCause cause = waits_.current().cause;
  if (cause == WaitCause::kOther || cause == WaitCause::kIntended) begin_wait({WaitCause::kShard, here_->shard.id()});
  here_->shard.loop().budget().defer(deferred_);
}

void Request::continue_in_order(Continue next) {
  CHECK(here_->shard.id() == home_);
  holds_connection_ = true;
  connection_->hold_requests();
  continue_later(next);
}

void Request::finish() {
  CHECK(phase_ == Phase::kRunning, "a request is answered once");
  if (when_encoded_ != nullptr) std::exchange(when_encoded_, nullptr)(*here_, *this);
  phase_ = Phase::kAnswered;
  times_.answered = here_->shard.io().now_ns();
  count_wait(times_.answered);
  if (here_->shard.id() == home_) {
    home_with_answer_ = true;
    connection_->on_answered(*this);
  } else {
    here_->shard.send(home_, message_);
  }
}

void Request::on_sent(SendEnd end) { connection_->on_sent(*this, end); }

void Request::arrived(Shard& shard) {
  here_ = &shard.context<BrokerShard>();
  if (shard.id() == home_) away_ = false;
  if (phase_ == Phase::kAnswered) {
    home_with_answer_ = true;
    return connection_->on_answered(*this);
  }
  waits_.count_as({WaitCause::kShard, shard.id()}, shard.loop().recent_ns());
  run_next();
}

void Request::run_next() {
  const MeteredScope metered(here_->shard.io(), time_meter);
  if (std::exchange(holds_connection_, false)) connection_->release_requests();
  Continue next = std::exchange(next_, nullptr);
  next(*here_, *this);
}

}  // namespace pelton::broker
