#include "broker/network/net/large_answers.h"

#include <algorithm>

#include "broker/core/common/answer_limit.h"
#include "broker/core/common/limit_log.h"
#include "broker/core/config/resources.h"
#include "broker/core/config/shared_budgets.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/connection.h"
#include "broker/network/net/connection_set.h"

namespace pelton::broker {
namespace {

// An answer may grow to that without standing in line; when there is no memory, to the other.
constexpr size_t kSmallAnswer = size_t{1} << 20;
constexpr size_t kSmallInNeed = size_t{64} << 10;
// While others wait for its memory, a client reads so much of its answer in each of these times.
constexpr uint64_t kPatienceNs = 5'000'000'000;
constexpr uint64_t kLeastRead = uint64_t{1} << 20;
constexpr size_t kUnscaledBytes = kMaxAnswerBytes + kMaxEncodedBytes;
constexpr size_t kMaxScale = 8;  // The largest response must fit into Request::kStateLimit.

LargeAnswers& line_of(const Request& request) {
  return Connection::of(request).set().large_answers();
}

bool is_short_of_memory(const Request& request) {
  return Connection::of(request).set().memory().is_short();
}

size_t max_response_bytes(const Request& request, size_t free_bytes) {
  if (free_bytes >= kUnscaledBytes) return std::min(free_bytes / kUnscaledBytes, kMaxScale) * kUnscaledBytes;
  const BrokerShard& here = Connection::of(request).broker_shard();
  return memory_budgets(here.config, std::min<size_t>(here.shard.count(), kMaxEqualShares)).large_response;
}

}  // namespace

double response_scale(const Request& request) {
  const LargeAnswers& line = line_of(request);
  return line.making_ == &request ? line.begun_.back().scale() : 1;
}

LargeAnswer::LargeAnswer(Request& request)
    : request_(request), small_bytes_(is_short_of_memory(request) ? kSmallInNeed : kSmallAnswer) {
  Connection::of(request).wait_for(request);
}

LargeAnswer::~LargeAnswer() {
  if (!begun_) return;
  unlink();
  line_of(request_).on_gone();
}

void LargeAnswer::begin(Request::Continue next) {
  next_ = next;
  handlers_state_ = std::exchange(request_.state, this);
  request_.hop(request_.home(), &stand_in_line);
}

void LargeAnswer::stand_in_line(BrokerShard&, Request& request) {
  auto& answer = *static_cast<LargeAnswer*>(request.state);
  request.state = answer.handlers_state_;
  if (Connection::of(request).closed()) return request.respond_nothing();
  request.charge();
  request.set_on_end_wait(&answer, &on_end_wait);
  request.begin_wait({WaitCause::kMemory});
  line_of(request).wait(answer);
}

void LargeAnswer::on_end_wait(void* self) {
  auto& answer = *static_cast<LargeAnswer*>(self);
  if (answer.begun_ || !answer.is_linked() || !Connection::of(answer.request_).closed()) return;
  answer.unlink();
  answer.request_.respond_nothing();
}

bool LargeAnswer::has_room(size_t bytes) const {
  if (bytes_ + bytes <= scale_ * kMaxEncodedBytes && request_.arena().used() + bytes <= scale_ * kMaxAnswerBytes)
    return true;
  log_limit(Limit::kResponseSize, request_.connection().client.host);
  return false;
}

void LargeAnswers::wait(LargeAnswer& answer) {
  waiting_.push_back(answer);
  loop_.at_turn_end(look_);
}

void LargeAnswers::on_answered(const Request& request) {
  if (making_ != &request) return;
  making_ = nullptr;
  loop_.at_turn_end(look_);
}

void LargeAnswers::on_gone() { loop_.at_turn_end(look_); }

bool LargeAnswers::has_memory(size_t freed) const {
  return memory_.used_bytes() + kMaxAnswerBytes + kMaxEncodedBytes <= memory_.limit_bytes() + freed;
}

bool LargeAnswers::has_room() const { return begun_.empty() || (making_ == nullptr && has_memory()); }

void LargeAnswers::look() {
  if (making_ == nullptr) account_.set_used(begun_.empty() ? 0 : std::min(account_.used(), memory_.used_bytes()));
  while (!waiting_.empty() && has_room()) {
    LargeAnswer& next = waiting_.front();
    waiting_.pop_front();
    // One that closed its half alone gets its answer, unless that is at the cost of others.
    if (!waiting_.empty() && Connection::of(next.request_).peer_has_finished()) {
      next.request_.close_connection("client disconnected while other requests were waiting for large responses",
                                     CloseReason::kClient);
      continue;
    }
    next.begun_ = true;
    account_.set_used(max_response_bytes(next.request_, memory_.left()));
    next.scale_ = static_cast<double>(std::min(account_.used(), account_.limit())) / kUnscaledBytes;
    begun_.push_back(next);
    making_ = &next.request_;
    next.request_.begin_wait({});
    next.request_.hop(next.request_.home(), next.next_);
  }
  if (!waiting_.empty() && !patience_.active()) loop_.timers().start(patience_, loop_.now_ns() + kPatienceNs);
}

void LargeAnswers::on_patience_end() {
  for (size_t freed = 0; !waiting_.empty() && !has_memory(freed);) {
    LargeAnswer* unread = find_unread();
    if (unread == nullptr) break;
    Request& request = unread->request_;
    freed += request.arena().reserved() + request.reply().bytes().size();
    Connection::of(request).close(CloseReason::kIdle,
                                  "the client is not reading a large response whose memory other requests need; if the "
                                  "client is only slow, raise queued.max.request.bytes");
  }
  for (LargeAnswer& each : begun_) {
    if (each.request_.answered()) each.sent_bytes_ = Connection::of(each.request_).sent_bytes();
  }
  if (!waiting_.empty()) loop_.timers().start(patience_, loop_.now_ns() + kPatienceNs);
}

// Returns the response whose client has read the least, if that is too little.
LargeAnswer* LargeAnswers::find_unread() {
  LargeAnswer* slowest = nullptr;
  uint64_t least = kLeastRead;
  for (LargeAnswer& each : begun_) {
    const Connection& connection = Connection::of(each.request_);
    if (connection.closed() || !each.sent_bytes_ || connection.sent_bytes() - *each.sent_bytes_ >= least) continue;
    least = connection.sent_bytes() - *each.sent_bytes_;
    slowest = &each;
  }
  return slowest;
}

}  // namespace pelton::broker
