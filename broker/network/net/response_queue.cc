#include "broker/network/net/response_queue.h"

#include <algorithm>

#include "broker/core/request/slow_requests.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/disk_failure_listener.h"
#include "broker/network/net/connection_set.h"
#include "reactor/base/duration.h"
#include "storage/log/write/append_queue.h"

namespace pelton::broker {
namespace {

// A client that sends requests and does not read the responses holds at most this many.
constexpr int kMaxSending = 64;
// While the receive pool is crowded, a connection with this much Produce data in flight is not read. The producers of a
// slow disk therefore leave receive buffers for other clients.
constexpr size_t kCrowdedProduceBytes = size_t{64} << 10;
// While half of the request memory is in use, a connection is not read if it has this many Produce requests in flight,
// or one that is late. The producers of a stalled partition therefore leave the other half to other clients.
constexpr int kCrowdedProduceCount = 5;

}  // namespace

void ResponseQueue::add(Request& request) {
  in_flight_.push_back(request);
  ++in_flight_count_;
  count_produce(request, true);
  ++here_.counters.requests;
  ++here_.requests_in_flight;
}

void ResponseQueue::replace(Request& request, InFlight& instead) {
  in_flight_.insert(in_flight_.iterator_to(request), instead);
  request.unlink();
  count_produce(request, false);
  request.give_up();
  set_.give_back(request);
}

void ResponseQueue::restore(InFlight& place, Request& request) {
  in_flight_.insert(in_flight_.iterator_to(place), request);
  place.unlink();
  count_produce(request, true);
}

void ResponseQueue::count_produce(const Request& request, bool added) {
  if (request.api_key() != proto::ApiKey::kProduce) return;
  produce_bytes_ = added ? produce_bytes_ + request.body().size() : produce_bytes_ - request.body().size();
  produce_count_ += added ? 1 : -1;
  if (request.frame_released()) late_count_ += added ? 1 : -1;
}

void ResponseQueue::release_frame(Request& request) {
  count_produce(request, false);
  request.release_frame();
  count_produce(request, true);
}

void ResponseQueue::release_answered_frames() {
  for (InFlight& each : in_flight_) {
    if (each.answered()) release_frame(static_cast<Request&>(each));
  }
  for (Request& request : sending_) request.release_frame();
}

void ResponseQueue::end_waits() {
  // An entry may replace itself, so the iterator advances first.
  for (auto at = in_flight_.begin(); at != in_flight_.end();) (at++)->end_wait();
}

void ResponseQueue::end_first_wait() {
  if (!in_flight_.empty()) in_flight_.front().end_wait();
}

void ResponseQueue::continue_postponed() {
  if (sending_count_ > 0) return;
  for (PostponedRequest& place : postponed_) {
    if (!is_first(*place.request)) continue;
    place.unlink();
    return place.next(here_, *place.request);
  }
}

void ResponseQueue::on_answered(Request& request) {
  request.charge();
  unsent_bytes_ += request.reply().bytes().size();
  here_.unsent_bytes += request.reply().bytes().size();
}

std::optional<ResponseQueue::Cut> ResponseQueue::send_ready() {
  std::optional<Cut> cut;
  while (!in_flight_.empty() && in_flight_.front().answered()) {
    auto& request = static_cast<Request&>(in_flight_.front());
    remove_in_flight(request);
    count_wait_behind_others(request);
    if (!is_cut_ && request.close_reason() != nullptr) {
      is_cut_ = true;
      cut = Cut{.reason = request.close_category(), .why = request.close_reason()};
    }
    if (is_cut_ || request.reply().empty()) {
      release(request);
    } else {
      send(request);
    }
  }
  return cut;
}

void ResponseQueue::drop_ready() {
  for (auto at = in_flight_.begin(); at != in_flight_.end();) {
    InFlight& next = *at++;
    if (!next.answered()) continue;
    auto& request = static_cast<Request&>(next);
    remove_in_flight(request);
    // The response may have waited behind a request of any kind, and no client waits for it any more.
    request.times().excused_ns = time_between(request.times().answered, here_.shard.loop().now_ns());
    request.waits().add_intended(request.times().excused_ns);
    release(request);
  }
}

// A response that waits behind a long poll or a rebalance is late on purpose too.
void ResponseQueue::count_wait_behind_others(Request& request) {
  RequestTimes& times = request.times();
  const uint64_t own_intended_ns = request.waits().intended_ns();
  times.excused_ns = time_between(times.answered, intended_until_ns_);
  times.behind_others_ns = time_between(times.answered + times.excused_ns, answered_until_ns_);
  request.waits().add_intended(times.excused_ns);
  if (own_intended_ns > 0) intended_until_ns_ = std::max(intended_until_ns_, times.begun + own_intended_ns);
  answered_until_ns_ = std::max(answered_until_ns_, times.answered);
}

void ResponseQueue::remove_in_flight(Request& request) {
  request.unlink();
  --in_flight_count_;
  count_produce(request, false);
}

void ResponseQueue::send(Request& request) {
  sending_.push_back(request);
  ++sending_count_;
  request.times().queued = here_.shard.io().now_ns();
  Reply& reply = request.reply();
  here_.counters.bytes_out += reply.total_bytes();
  const Bytes bytes = reply.bytes();
  SendQueue& sender = sender_.use(set_.recent_senders());
  // on_sent() subtracts these from the counters.
  request.times().send_file_ns = sender.counters().file_wait_ns;
  request.times().send_buffer_ns = sender.counters().buffer_wait_ns;
  size_t at = 0;
  for (const auto& hole : reply.holes()) {
    sender.push(bytes.subspan(at, hole.at - at));
    at = hole.at;
    const ReplyRange& range = reply.ranges()[hole.token];
    here_.counters.bytes_from_files += range.length;
    const uint32_t in_file = range.copy != nullptr ? std::min(range.file_bytes, range.length) : range.length;
    if (in_file > 0) sender.push(range.file, range.position, in_file);
    if (in_file < range.length) sender.push(Bytes(range.copy, range.length - in_file));
  }
  sender.push(bytes.subspan(at));
  sender.end_reply(request.sending());
}

void ResponseQueue::on_sent(Request& request, SendEnd end) {
  if (end == SendEnd::kDiskFailed) report_disk_failure(request.reply());
  const SendCounters& counters = sender_.get().counters();
  request.times().send_file_ns = counters.file_wait_ns - request.times().send_file_ns;
  request.times().send_buffer_ns = counters.buffer_wait_ns - request.times().send_buffer_ns;
  request.unlink();
  --sending_count_;
  release(request);
}

void ResponseQueue::release(Request& request) {
  --here_.requests_in_flight;
  unsent_bytes_ -= request.reply().bytes().size();
  here_.unsent_bytes -= request.reply().bytes().size();
  const uint64_t now_ns = here_.shard.io().now_ns();
  // Nothing was queued if the request has no response (acks=0) or the connection is ending.
  if (request.times().queued == 0) request.times().queued = now_ns;
  here_.request_metrics.record(request.api_key(), request.times(), now_ns);
  if (request.logged() != nullptr) log_request(request, *request.logged(), now_ns);
  if (counted_time_ns(request, now_ns) > here_.slow_request_ns()) report_slow_request(here_, request, now_ns);
  set_.give_back(request);
}

// A range that lies beyond the end of its file is no failure of the disk.
void ResponseQueue::report_disk_failure(Reply& reply) {
  const ReadFault& fault = sender_.get().read_fault();
  auto unread = std::ranges::find(reply.ranges(), fault.file, &ReplyRange::file);
  if (unread == reply.ranges().end() || unread->home == nullptr) return;
  const SysError error{fault.error};
  if (!storage::says_disk_failed(error)) return;
  const bool repairable = error.code == EIO && here_.config.cluster.can_refill_logs();
  if (!repairable && here_.disk_failures.report(here_, *unread->home, error)) return;
  here_.disk_failures.report_unreadable(here_, fault.file);
}

uint64_t ResponseQueue::max_unsent_bytes() const {
  return static_cast<uint64_t>(here_.config.max_unsent_bytes_per_connection);
}

bool ResponseQueue::is_full() const {
  return in_flight_count_ >= here_.config.max_in_flight_per_connection || sending_count_ >= kMaxSending ||
         sender_.queued_bytes() >= max_unsent_bytes() || has_too_many_bytes() ||
         ((produce_count_ >= kCrowdedProduceCount || late_count_ > 0) && !set_.memory().has_plenty()) ||
         (produce_bytes_ >= kCrowdedProduceBytes &&
          set_.receive_pool().is_crowded(here_.storage.appends->workers().congested()));
}

size_t ResponseQueue::held_bytes() {
  size_t bytes = unsent_bytes_;
  for (Request& request : sending_) bytes += request.arena().reserved();
  return bytes;
}

HeldFrames ResponseQueue::held_frames() const {
  HeldFrames held;
  bool late = false;
  const FrameBlock* counted = nullptr;
  for (const InFlight& each : in_flight_) {
    if (!each.is_request()) continue;
    const auto& request = static_cast<const Request&>(each);
    const bool old = here_.shard.loop().now_ns() - request.times().received >= kOverdueNs;
    late = late || old;
    const FrameBlock* block = request.frame_block();
    if (block == nullptr || block == counted) continue;
    counted = block;
    held.overdue = held.overdue || old;
    if (!block->is_lease()) held.bytes += block->capacity;
  }
  held.parked = late && counted == nullptr;
  return held;
}

}  // namespace pelton::broker
