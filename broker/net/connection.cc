#include "broker/net/connection.h"

#include <algorithm>
#include <utility>

#include "broker/net/connection_set.h"
#include "broker/shard/broker_shard.h"
#include "broker/shard/disk_failure_listener.h"
#include "proto/messages/frame.h"
#include "reactor/linux/posix_sockets.h"

namespace pelton::broker {
namespace {

// A client that sends requests and does not read answers holds at most this many.
constexpr int kMaxSending = 64;
// What requests of one connection may take of the shard in a turn, but for the last of them.
constexpr uint64_t kMostOfTurnNs = 2'000'000;
// A request that takes so long can wait for the next turn when this one is long already.
constexpr uint64_t kLongNs = 500'000;

}  // namespace

Connection::Connection(ConnectionSet& set, BrokerShard& here, SocketFd socket, std::unique_ptr<ByteStream> stream,
                       ConnectionInfo info, Admission& admission, bool is_new)
    : set_(set),
      here_(here),
      info_(std::move(info)),
      socket_(socket),
      admission_(admission),
      stream_(std::move(stream)),
      reader_(here.shard.io(), *stream_, set.receive_pool(), set.receive_turns(), *this,
              static_cast<uint32_t>(here.config.socket_request_max_bytes)),
      sender_(stream_->sender()),
      flush_(TurnEnd::bind<&Connection::flush>(this, kPhaseSend)),
      end_(Completion::bind<&Connection::on_end>(this)),
      next_turn_(Completion::bind<&Connection::on_next_turn>(this)),
      turn_time_(kMostOfTurnNs),
      usual_ns_(kLongNs),  // nothing is known of it
      move_timer_(Timer::bind<&Connection::on_move_timer>(this)),
      idle_timer_(Timer::bind<&Connection::on_idle_timer>(this)),
      end_timer_(Timer::bind<&Connection::on_end_timer>(this)),
      deadline_(Timer::bind<&Connection::on_deadline>(this)),
      memory_waiter_(Completion::bind<&Connection::on_memory>(this)),
      has_request_(!is_new) {}

Connection::~Connection() {
  CHECK(in_flight_.empty() && sending_.empty() && reader_.idle());
  set_work(Request::Work::kPartitions);
}

void Connection::start(Bytes begun) {
  started_ns_ = last_active_ns_ = here_.shard.loop().now_ns();
  if (here_.config.connections_max_idle_ms > 0)
    here_.shard.loop().timers().start(idle_timer_, last_active_ns_ + idle_ns());
  if (!has_request_) {
    start_deadline(here_.config.connection_setup_timeout_ms);
    progress_ = {.bytes = 0, .time_ns = last_active_ns_};
  }
  reader_.start(begun);
}

// ---------------------------------------------------------------- requests

void Connection::on_frame(const FrameHold& hold, MutableBytes frame) {
  last_active_ns_ = here_.shard.loop().now_ns();
  if (!std::exchange(has_request_, true)) ListHook<NewConnectionTag>::unlink();
  progress_.reset();
  report_buffer_progress();
  buffer_wait_.reset();
  if (requests() == 0) pooled_frames_ = 0;
  if (hold && !hold->is_lease()) pooled_frames_ += frame.size();
  if (deadline_.active()) here_.shard.loop().timers().cancel(deadline_);
  here_.counters.bytes_in += proto::kFrameSizeBytes + frame.size();
  auto head = proto::read_request_head(frame);
  if (!head) return end_at_bad_request("invalid request header: not a Kafka client?");
  const ApiHandler* handler = set_.find_handler(head->api_key, info_.controller);
  bool api_versions = head->api_key == static_cast<int16_t>(proto::ApiKey::kApiVersions);
  if (handler == nullptr) return end_at_bad_request("request for an API that this listener does not support");
  // An unknown version of ApiVersions is answered (in version 0): it is how clients find out.
  if (!api_versions && (head->api_version < handler->min_version ||
                        head->api_version > handler->highest_version(here_.config)))
    return end_at_bad_request("unsupported request version");

  Request& request = set_.take_request();
  request.begin(*this, hold, frame, *head);
  in_flight_.push_back(request);
  ++in_flight_count_;
  ++here_.counters.requests;
  ++here_.requests_in_flight;
  update_reading();
  Io& io = here_.shard.io();
  request.times().received = here_.shard.loop().now_ns();
  request.times().begun = io.now_ns();
  handler->handle(here_, request);
  request.times().returned = io.now_ns();
  count_in_turn(request.times().returned - request.times().begun);
  request.charge();
  if (here_.requests_in_flight > here_.config.shelve_fetches_above) request.shelve();
}

void Connection::before_frames() {
  // Nothing is in flight, so that it need not be deaf while a long poll ends.
  if (moves_with_next_ && requests() == 0) begin_move(Pace::kSeldom);
  if (usual_ns_ >= kLongNs && set_.turn_time().is_spent(here_.shard.loop().now_ns())) go_on_next_turn();
}

void Connection::count_in_turn(uint64_t took_ns) {
  uint64_t turn = here_.shard.loop().now_ns();
  usual_ns_ = std::max(took_ns, usual_ns_ - usual_ns_ / 8);
  set_.turn_time().add(turn, took_ns);
  turn_time_.add(turn, took_ns);
  if (!turn_time_.is_spent(turn)) return;
  // Those that are put off in this turn are in line for the next before it: see flush().
  reader_.pause();
  had_its_turn_ = true;
  here_.shard.loop().at_turn_end(flush_);
}

void Connection::go_on_next_turn() {
  reader_.pause();
  if (!next_turn_.pending()) here_.shard.loop().post(next_turn_);
}

void Connection::on_next_turn(int32_t) { update_reading(); }

void Connection::put_in_place_of(Request& request, InFlight& instead) {
  in_flight_.insert(in_flight_.iterator_to(request), instead);
  request.unlink();
  request.give_up();
  set_.give_back(request);
}

Request& Connection::take_up_again(InFlight& place, MutableBytes frame, const proto::RequestHead& head) {
  Request& request = set_.take_request();
  request.begin(*this, {}, frame, head);
  in_flight_.insert(in_flight_.iterator_to(place), request);
  place.unlink();
  return request;
}

void Connection::on_part_of_frame() {
  last_active_ns_ = here_.shard.loop().now_ns();
  report_buffer_progress();
  if (has_request_ && !deadline_.active()) start_deadline(here_.config.request_receive_timeout_ms);
}

void Connection::on_answered(Request& request) {
  request.charge();
  if (waits_for_ == &request) {
    waits_for_ = nullptr;
    here_.shard.loop().at_turn_end(flush_);  // which looks whether reading may go on
    set_.large_answers().on_answered(request);
  }
  unsent_bytes_ += request.reply().bytes().size();
  here_.unsent_bytes += request.reply().bytes().size();
  if (unsent_bytes_ >= most_unsent()) reader_.pause();  // flush() looks whether it may go on
  // Answers leave in request order; only the first of the line can set it moving, but for those that do not leave.
  if (closed_ || &request == &in_flight_.front()) here_.shard.loop().at_turn_end(flush_);
}

void Connection::wait_for(const Request& request) {
  waits_for_ = &request;
  reader_.pause();
}

bool Connection::peer_has_finished() const { return posix::peer_has_finished(socket_); }

void Connection::flush() {
  if (std::exchange(had_its_turn_, false)) go_on_next_turn();
  if (closed_) {
    drop_answers();
  } else {
    while (!in_flight_.empty() && in_flight_.front().answered()) take_answer(in_flight_.front());
    sender_.flush();
  }
  update_reading();
  move_if_ready();
  end_if_done();
}

void Connection::take_answer(InFlight& answered) {
  auto& request = static_cast<Request&>(answered);
  request.unlink();
  --in_flight_count_;
  if (!send(request)) count_and_give_back(request);
}

// They hold memory and files, and what is before them may be away for long (a group that rebalances).
void Connection::drop_answers() {
  for (auto at = in_flight_.begin(); at != in_flight_.end();) {
    InFlight& next = *at++;
    if (next.answered()) take_answer(next);
  }
}

bool Connection::send(Request& request) {
  if (closed_ || cut_) return false;
  if (request.close_reason() != nullptr) {
    cut_at(request);
    return false;
  }
  if (request.reply().empty()) return false;
  sending_.push_back(request);
  ++sending_count_;
  request.times().queued = here_.shard.io().now_ns();
  here_.counters.bytes_out += request.reply().total_bytes();
  push_pieces(request);
  return true;
}

void Connection::count_and_give_back(Request& request) {
  --here_.requests_in_flight;
  unsent_bytes_ -= request.reply().bytes().size();
  here_.unsent_bytes -= request.reply().bytes().size();
  uint64_t now_ns = here_.shard.io().now_ns();
  // Without an answer (acks=0, or the connection ends) nothing was sent.
  if (request.times().queued == 0) request.times().queued = now_ns;
  here_.request_metrics.record(request.api_key(), request.times(), now_ns);
  if (request.logged() != nullptr) log_request(request, *request.logged(), now_ns);
  set_.give_back(request);
}

void Connection::push_pieces(Request& request) {
  Reply& reply = request.reply();
  Bytes bytes = reply.bytes();
  size_t at = 0;
  for (const auto& hole : reply.holes()) {
    sender_.push(bytes.subspan(at, hole.at - at));
    at = hole.at;
    const ReplyRange& range = reply.ranges()[hole.token];
    here_.counters.bytes_from_files += range.length;
    if (range.copy != nullptr) {
      sender_.push(Bytes(range.copy, range.length));
    } else {
      sender_.push(range.file, range.position, range.length);
    }
  }
  sender_.push(bytes.subspan(at));
  sender_.end_reply(request.sending());
}

// The peer had no part in it, unlike in other failures; a range that the file does not have is no fault of the disk.
void Connection::blame_disk(Reply& reply) {
  const ReadFault& fault = sender_.read_fault();
  auto unread = std::ranges::find(reply.ranges(), fault.file, &ReplyRange::file);
  if (unread == reply.ranges().end() || unread->home == nullptr) return;
  SysError error{fault.error};
  if (storage::says_disk_failed(error)) here_.log_dir_failures->report(here_, *unread->home, error);
}

void Connection::on_sent(Request& request, SendEnd end) {
  last_active_ns_ = here_.shard.loop().now_ns();
  // A response that leaves is no progress of the request that the client is still sending.
  if (!reader_.mid_frame() || reader_.paused()) progress_.reset();
  if (end == SendEnd::kDiskFailed) blame_disk(request.reply());
  request.unlink();
  --sending_count_;
  count_and_give_back(request);
  if (closed_) return end_if_done();
  if (end == SendEnd::kDiskFailed) return close(CloseReason::kDiskFailed, "response data could not be read from disk");
  if (end != SendEnd::kSent) return close(CloseReason::kSendFailed);
  update_reading();
  move_if_ready();
  end_if_done();
}

uint64_t Connection::most_unsent() const {
  return static_cast<uint64_t>(here_.config.max_unsent_bytes_per_connection);
}

void Connection::update_reading() {
  if (ending_ || closed_) return;
  bool full = moving_ || waits_for_ != nullptr || had_its_turn_ || next_turn_.pending() ||
              in_flight_count_ >= here_.config.max_in_flight_per_connection || sending_count_ >= kMaxSending ||
              sender_.queued_bytes() >= most_unsent() || unsent_bytes_ >= most_unsent();
  // Who has nothing under way is always served: what it waits for would not free the memory.
  if (set_.memory().is_short() && requests() > 0) {
    full = true;
    set_.memory_shedding().on_shortage();
    if (!memory_waiter_.is_linked() && !memory_waiter_.retry.pending()) set_.memory().wait(memory_waiter_);
  }
  if (full && !reader_.paused()) reader_.pause();
  if (full || !reader_.paused()) return;
  // The pause was not the client's fault. A client that does not read stays as suspect as it was.
  if (sending_count_ == 0) progress_.reset();
  reader_.resume();
}

void Connection::on_memory(int32_t) { update_reading(); }

}  // namespace pelton::broker
