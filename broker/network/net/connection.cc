#include "broker/network/net/connection.h"

#include <algorithm>
#include <utility>

#include "broker/core/request/rejection_reason.h"
#include "broker/core/request/request_events.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/stall_reporter.h"
#include "broker/network/net/connection_set.h"
#include "broker/network/net/socket_growth.h"
#include "broker/network/net/socket_wait.h"
#include "proto/messages/frame.h"
#include "reactor/linux/posix_sockets.h"

namespace pelton::broker {
namespace {

// What requests of one connection may take of the shard in a turn, but for the last of them.
constexpr uint64_t kMostOfTurnNs = 500'000;
// A request that takes so long can wait for the next turn when this one is long already.
constexpr uint64_t kLongNs = 500'000;

}  // namespace

Connection::Connection(ConnectionSet& set, BrokerShard& here, SocketFd socket, std::unique_ptr<ByteStream> stream,
                       ConnectionInfo info, Admission& admission, const std::optional<SaslSession>& migrated)
    : set_(set),
      here_(here),
      info_(std::move(info)),
      details_(here.shard.loop().now_ns()),
      socket_(socket),
      admission_(admission),
      stream_(std::move(stream)),
      reader_(here.shard.io(), *stream_, set.receive_pool(), set.receive_turns(), *this,
              static_cast<uint32_t>(here.config.socket_request_max_bytes)),
      responses_(set, here, *stream_),
      deadlines_(*this, here, reader_, responses_, migrated.has_value()),
      affinity_(here, set, info_.tls != nullptr),
      flush_(TurnEnd::bind<&Connection::flush>(this, kPhaseSend)),
      next_turn_(Completion::bind<&Connection::on_may_read>(this)),
      turn_time_(kMostOfTurnNs),
      usual_ns_(kLongNs),  // Its requests count as long until they prove to be short.
      end_(Completion::bind<&Connection::on_end>(this)) {
  if (here.config.cluster.has_other_brokers() && info_.listener == here.config.inter_broker_listener)
    reader_.allow_reserve();
  if (!info_.sasl) return;
  authenticator_ = std::make_unique<Authenticator>(*this, here, info_, migrated.value_or(SaslSession{}));
  limit_for_login();
}

Connection::~Connection() { CHECK(reader_.idle()); }

Connection::RarePauses::RarePauses(Connection* owner)
    : move_timer(Timer::bind<&Connection::update_reading>(owner)),
      mute_timer(Timer::bind<&Connection::on_mute_timer>(owner)),
      memory_waiter(Completion::bind<&Connection::on_may_read>(owner)) {}

Connection::RarePauses& Connection::rare() {
  if (!rare_) rare_ = std::make_unique<RarePauses>(this);
  return *rare_;
}

void Connection::start(Bytes begun) {
  deadlines_.start();
  if (!deadlines_.has_request()) progress_ = {.bytes = 0, .time_ns = started_ns()};
  reader_.start(begun);
}

// ---------------------------------------------------------------- requests

void Connection::on_frame(const FrameHold& hold, MutableBytes frame) {
  count_frame(frame.size());
  if (authenticator_ && authenticator_->expects_raw_token()) {
    return start_login_request(hold, frame,
                               {.api_key = static_cast<int16_t>(proto::ApiKey::kSaslAuthenticate), .body = frame});
  }
  auto head = proto::read_request_head(frame);
  if (!head && head.error() == proto::DecodeError::kUnknownApi) log_unsupported_request(info_, frame);
  if (!head) return end_at_bad_request(explain_invalid_header(frame, awaits_login()).c_str());
  if (authenticator_) {
    const Authenticator::Verdict verdict = authenticator_->admit(proto::ApiKey{head->api_key});
    if (verdict == Authenticator::Verdict::kLogin) return start_login_request(hold, frame, *head);
    if (verdict == Authenticator::Verdict::kRefused) return reader_.pause();
  }
  const ApiHandler* handler = find_handler(*head);
  if (handler == nullptr) return log_unsupported_request(info_, frame);

  Request& request = begin_request(hold, frame, *head);
  quota_.before_handler(here_, set_.quotas(), request);
  handler->handle(here_, request);
  request.times().returned = here_.shard.io().now_ns();
  const uint64_t took_ns = request.times().returned - request.times().begun;
  if (took_ns >= StallReporter::kLongHandlerNs)
    here_.stall_reporter->note_long_handler(request.api_key(), head->client_id.value_or(""), took_ns);
  quota_.after_handler(here_, took_ns);
  if (is_muted()) mute();
  count_load(*head, frame.size(), took_ns);
  count_in_turn(took_ns);
  request.charge();
  if (here_.requests_in_flight > here_.config.shelve_fetches_above) request.shelve();
}

// Quotas do not apply to a login, because the user is not known yet.
void Connection::start_login_request(const FrameHold& hold, MutableBytes frame, const proto::RequestHead& head) {
  const ApiHandler* handler = find_handler(head);
  if (handler == nullptr) return log_unsupported_request(info_, frame);
  Request& request = begin_request(hold, frame, head);
  login_request_ = &request;
  reader_.pause();  // flush() resumes reading, with the limits of the authenticator's next state.
  authenticator_->handle(request, *handler);
  request.times().returned = here_.shard.io().now_ns();
  count_in_turn(request.times().returned - request.times().begun);
  request.charge();
}

void Connection::count_frame(size_t frame_bytes) {
  if (!deadlines_.has_request() && !authenticator_) ListHook<NewConnectionTag>::unlink();
  deadlines_.on_frame();
  progress_.reset();
  report_buffer_progress();
  buffer_wait_.reset();
  here_.counters.bytes_in += proto::kFrameSizeBytes + frame_bytes;
  ClientTraffic& traffic = details_.traffic(here_.shard.loop().now_ns());
  ++traffic.requests;
  traffic.bytes_in += proto::kFrameSizeBytes + frame_bytes;
  if (details_.peer != nullptr) details_.peer->note_request(here_.shard.loop().now_ns());
}

// Ends the connection and returns null if the listener does not serve the request.
const ApiHandler* Connection::find_handler(const proto::RequestHead& head) {
  const ApiHandler* handler = set_.handler_lookup()(here_.config, head.api_key, info_.controller);
  // An unknown version of ApiVersions gets a response in version 0, from which the client learns the known versions.
  if (handler != nullptr &&
      (handler->key == proto::ApiKey::kApiVersions ||
       (head.api_version >= handler->min_version && head.api_version <= handler->highest_version(here_.config)))) {
    return handler;
  }
  end_at_bad_request(explain_unsupported_request(head.api_key, head.api_version, info_.controller).c_str());
  return nullptr;
}

Request& Connection::begin_request(const FrameHold& hold, MutableBytes frame, const proto::RequestHead& head) {
  Request& request = set_.take_request();
  request.begin(*this, hold, frame, head);
  responses_.add(request);
  update_reading();
  if (rare_) request.times().unread_ns = std::exchange(rare_->unread_ns, 0);
  Loop& loop = here_.shard.loop();
  if (loop.monitor().follows_stall()) request.times().stalled_ns = stalled_in_socket_ns(loop, socket_);
  request.times().received = loop.now_ns();
  request.times().begun = here_.shard.io().now_ns();
  return request;
}

// A shorter sleep cannot have made a request slow.
void Connection::on_receive() {
  Loop& loop = here_.shard.loop();
  const uint64_t pause_ns = loop.monitor().pause_ns();
  if (pause_ns > StallMonitor::kStallNs && pause_ns > here_.slow_request_ns()) note_late_receive(loop, socket_);
}

void Connection::before_frames() {
  affinity_.meter().count_receive();
  // Nothing is in flight, so that it need not be deaf while a long poll ends.
  if (affinity_.migrates_with_next() && requests() == 0 && affinity_.try_join(Pace::kSeldom)) begin_move();
  if (usual_ns_ >= kLongNs && set_.turn_time().is_spent(here_.shard.loop().now_ns())) go_on_next_turn();
}

void Connection::count_load(const proto::RequestHead& head, size_t frame_bytes, uint64_t took_ns) {
  TrafficMeter& meter = affinity_.meter();
  meter.count_request(frame_bytes);
  if (proto::ApiKey{head.api_key} == proto::ApiKey::kProduce) meter.count_produce(frame_bytes, took_ns);
  if (here_.shard.loop().now_ns() - meter.began_ns() < ShardAffinity::kIntervalNs) return;
  if (waits_to_move() || ends() || awaits_login()) return;
  fit_socket_buffer(affinity_.end_interval());
  if (!info_.direct() && !is_muted() && affinity_.try_leave()) begin_move();
}

void Connection::fit_socket_buffer(const Traffic& traffic) {
  if (grown_buffer_ && !grown_buffer_->has_shrunk()) return grown_buffer_->note(traffic);
  if (!GrownBuffer::may_grow(set_.socket_budget(), traffic)) return;
  grown_buffer_ = GrownBuffer::try_grow(set_.socket_budget(), socket_, traffic, GrownBuffer::round_trip_ns(socket_));
  if (grown_buffer_) grown_buffer_->attach(here_.shard.loop());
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

Request& Connection::take_up_again(InFlight& place, MutableBytes frame, const proto::RequestHead& head) {
  Request& request = set_.take_request();
  request.begin(*this, {}, frame, head);
  responses_.restore(place, request);
  quota_.attach(here_, set_.quotas(), request);
  return request;
}

void Connection::on_part_of_frame() {
  deadlines_.on_part_of_frame();
  report_buffer_progress();
}

void Connection::hold_requests() {
  ++holds_;
  reader_.pause();
}

void Connection::release_requests() {
  --holds_;
  here_.shard.loop().at_turn_end(flush_);  // flush() resumes reading.
}

// The connection may have arrived from another shard since the beginning was sent.
void Connection::hold_for_disk(bool held) {
  if (ends() || (!held && !waits_for_disk())) return;
  rare().disk_holds += held ? 1 : -1;
  held ? reader_.pause() : here_.shard.loop().at_turn_end(flush_);  // flush() resumes reading.
}

void Connection::release_frame(Request& request) {
  responses_.release_frame(request);
  if (reader_.paused()) here_.shard.loop().at_turn_end(flush_);  // flush() resumes reading.
}

void Connection::on_answered(Request& request) {
  responses_.on_answered(request);
  if (login_request_ == &request) {
    login_request_ = nullptr;
    if (!awaits_login()) ListHook<NewConnectionTag>::unlink();
  } else {
    quota_.on_response(here_, set_.quotas(), request);
    if (is_muted()) mute();
  }
  if (waits_for_ == &request) {
    waits_for_ = nullptr;
    here_.shard.loop().at_turn_end(flush_);  // flush() resumes reading.
    set_.large_answers().on_answered(request);
  }
  if (responses_.has_too_many_bytes()) reader_.pause();
  // Responses are sent in request order, so only the first can start sending. A closed connection drops any of them.
  if (closed() || responses_.is_first(request)) return here_.shard.loop().at_turn_end(flush_);
  // An earlier request may wait for long. Other handlers may still use their frame after they have responded.
  if (request.api_key() == proto::ApiKey::kProduce && request.frame_block() != nullptr) release_frame(request);
}

void Connection::wait_for(const Request& request) {
  waits_for_ = &request;
  reader_.pause();
}

void Connection::set_pipeline_depth(uint8_t depth) {
  pipeline_depth_ = depth;
  if (!may_hold_fetch()) end_first_wait();
}

// A follower with a depth of 1 would only send the same fetch again.
bool Connection::may_hold_fetch() const {
  return responses_.in_flight() <= pipeline_depth_ && (pipeline_depth_ == 1 || !pauses_for_long());
}

// Reading may then resume only when a request in flight has ended.
bool Connection::pauses_for_long() const {
  return waits_to_move() || responses_.is_full() || set_.memory().is_short();
}

void Connection::postpone(PostponedRequest& place) {
  responses_.postpone(place);
  if (is_next(*place.request)) here_.shard.loop().at_turn_end(flush_);
}

bool Connection::peer_has_finished() const { return posix::peer_has_finished(socket_); }

void Connection::flush() {
  if (had_its_turn_ && here_.shard.loop().flushes_early()) {
    here_.shard.loop().at_turn_end(flush_);
  } else if (std::exchange(had_its_turn_, false)) {
    go_on_next_turn();
  }
  if (closed()) {
    responses_.drop_ready();
  } else {
    if (auto cut = responses_.send_ready()) end_at_cut(*cut);
    responses_.sender().flush();
  }
  if (pipeline_depth_ > 0) {
    responses_.continue_postponed();
    if (!may_hold_fetch()) end_first_wait();
  }
  update_reading();
  move_if_ready();
  end_if_done();
}

void Connection::on_sent(Request& request, SendEnd end) {
  deadlines_.on_activity();
  // A response that leaves is no progress of the request that the client is still sending.
  if (!reader_.mid_frame() || reader_.paused()) progress_.reset();
  const size_t response_bytes = request.reply().total_bytes();
  affinity_.meter().count_response(response_bytes);
  details_.traffic(here_.shard.loop().now_ns()).bytes_out += response_bytes;
  responses_.on_sent(request, end);
  if (responses_.has_postponed()) here_.shard.loop().at_turn_end(flush_);
  if (closed()) return end_if_done();
  if (end == SendEnd::kDiskFailed && here_.config.cluster.has_other_brokers() &&
      responses_.sender().get().read_fault().error == 0)
    return close(CloseReason::kSendFailed, "a log was truncated while its records were being sent");
  if (end == SendEnd::kDiskFailed) return close(CloseReason::kDiskFailed, "response data could not be read from disk");
  if (end != SendEnd::kSent) return close(CloseReason::kSendFailed);
  update_reading();
  move_if_ready();
  end_if_done();
}

void Connection::update_reading() {
  if (ends()) return;
  bool full = waits_to_move() || (rare_ && rare_->mute_timer.active()) || waits_for_ != nullptr || had_its_turn_ ||
              holds_ > 0 || waits_for_disk() || next_turn_.pending() || responses_.is_full();
  if (authenticator_ && limit_for_login()) full = true;
  // Who has nothing under way is always served: what it waits for would not free the memory.
  if (set_.memory().is_short() && requests() > 0) {
    full = true;
    set_.memory_shedding().on_shortage();
    BufferWaiter& waiter = rare().memory_waiter;
    if (!waiter.is_linked() && !waiter.retry.pending()) set_.memory().wait(waiter);
    begin_memory_pause();
  } else if (rare_ && !waits_for_buffer()) {
    end_memory_pause(reader_.mid_frame());
  }
  if (full && !reader_.paused()) reader_.pause();
  if (full || !reader_.paused()) return;
  // The pause was not the client's fault. A client that does not read stays as suspect as it was.
  if (responses_.sending() == 0) progress_.reset();
  reader_.resume();
}

// Sets the frame limits for the authenticator's state, and returns whether reading has to pause.
bool Connection::limit_for_login() {
  if (!authenticator_->in_progress()) {
    reader_.expect(FrameKind::kRequest, static_cast<uint32_t>(here_.config.socket_request_max_bytes));
    return false;
  }
  // A negative sasl.server.max.receive.size means no limit of its own, as in Apache Kafka.
  reader_.expect(authenticator_->expects_raw_token() ? FrameKind::kRawToken : FrameKind::kLoginRequest,
                 std::min(static_cast<uint32_t>(here_.config.sasl_max_frame_bytes),
                          static_cast<uint32_t>(here_.config.socket_request_max_bytes)));
  return authenticator_->is_busy() || (awaits_login() && requests() > 0);
}

// ---------------------------------------------------------------- quotas

bool Connection::is_muted() const { return quota_.muted_until_ns() > here_.shard.loop().now_ns(); }

// Only reading stops, so the client gets the response that reports the throttle time at once (KIP-219).
void Connection::mute() {
  if (ends()) return;
  reader_.pause();
  Loop& loop = here_.shard.loop();
  // The timer fires early during a long mute, because the quota may have been raised.
  loop.timers().start(rare().mute_timer,
                      std::min(quota_.muted_until_ns(), loop.now_ns() + quota::ConnectionQuota::kRefreshIntervalNs));
}

void Connection::on_mute_timer() {
  quota_.refresh(here_);
  if (is_muted()) return mute();
  deadlines_.on_unmuted();
  here_.shard.loop().at_turn_end(flush_);  // flush() resumes reading, or completes a migration.
}

}  // namespace pelton::broker
