#include "client/net/connection.h"

#include <fmt/format.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <array>
#include <string>
#include <string_view>

#include "client/config/errors.h"
#include "client/config/tls_report.h"
#include "client/net/api_versions.h"
#include "client/net/buffers.h"
#include "client/net/request_queue.h"
#include "proto/messages/error_code.h"
#include "proto/messages/frame.h"
#include "reactor/base/duration.h"
#include "reactor/base/version.h"
#include "reactor/net/byte_stream.h"
#include "reactor/net/send_queue.h"
#include "reactor/tls/dialer.h"
#include "reactor/tls/tls_stream.h"

namespace pelton::client::detail {
namespace {

std::string_view api_name(proto::ApiKey key) { return proto::find_api(static_cast<int16_t>(key))->name; }

}  // namespace

struct Connection::State {
  // kClosing lasts until the kernel has finished with the socket.
  enum class Phase { kDown, kDialing, kNegotiating, kAuthenticating, kReady, kClosing };
  // A response during the setup is small, so a peer that is not a broker is recognized from its first four bytes.
  static constexpr uint32_t kMaxSetupResponseBytes = 512 * 1024;
  static constexpr uint64_t kNever = UINT64_MAX;
  // Apache Kafka refuses a re-authentication within 1 s of the previous one. It accepts one after the session's end.
  static constexpr int64_t kMinReauthenticationIntervalMs = 1010;
  // A failed login backs off even if reconnect.backoff.ms is 0.
  static constexpr int64_t kMinLoginBackoffMs = 100;
  static constexpr int64_t kMaxLoginBackoffMs = 1000;

  State(Connection& connection, Loop& its_loop, const ClientConfig& its_config, Endpoint address,
        ConnectionListener& its_listener, NetworkCounters* shared_counters)
      : owner(connection),
        loop(its_loop),
        config(its_config),
        listener(its_listener),
        counters(shared_counters != nullptr ? *shared_counters : own_counters),
        endpoint(std::move(address)) {}

  [[nodiscard]] bool is_open() const { return phase > Phase::kDialing && phase < Phase::kClosing; }
  [[nodiscard]] size_t in_flight() const { return awaiting.size() + unwritten.size(); }
  [[nodiscard]] bool can_send() const {
    return phase == Phase::kReady && !writing && !throttle_timer.active() && loop.now_ns() < reauthenticate_ns &&
           std::cmp_less(in_flight(), config.max_in_flight);
  }
  void notify_if_can_send() {
    if (loop.now_ns() >= reauthenticate_ns) return reauthenticate_when_drained();
    if (can_send()) listener.on_can_send(owner);
  }

  // Setup

  void dial_when_due() {
    if (!wanted || phase != Phase::kDown) return;
    if (loop.io().now_ns() < next_attempt_ns) return loop.timers().start(backoff_timer, next_attempt_ns);
    loop.timers().cancel(backoff_timer);
    wanted = false;
    established = login_failed = has_served = false;
    phase = Phase::kDialing;
    peer = endpoint.to_string();
    listener.on_attempt();
    DialOptions options;
    options.host = endpoint.host;
    options.port = endpoint.port;
    options.timeout_ns = backoff_ns(config.connection_setup_timeout_ms, config.connection_setup_timeout_max_ms,
                                    failures, loop.io().random());
    options.send_buffer_bytes = config.send_buffer_bytes;
    options.receive_buffer_bytes = config.receive_buffer_bytes;
    options.tls = config.current_tls();
    options.verify_host_name = config.verify_host_name;
    options.send.buffers = &send_pool;
    options.send.turns = &send_turns;
    dialer.dial(std::move(options), dialed);
  }

  void on_dialed(int32_t result) {
    if (result == 0) {
      socket = dialer.take_socket();
      stream = dialer.take_stream();
      ++counters.connections_created;
    }
    if (phase == Phase::kClosing) return settle_soon();
    if (result != 0) {
      phase = Phase::kNegotiating;  // The dialer has ended, so there is nothing to cancel.
      return disconnect({result == -EPROTO ? ErrorCode::kAuthentication : ErrorCode::kNetwork, dialer.failure()});
    }
    if (config.tls) {
      const SSL* ssl = static_cast<const TlsStream&>(*stream).session().ssl();
      config.log(LogLevel::kDebug, TlsReport{SSL_get_version(ssl), SSL_get_cipher_name(ssl)}.message(peer));
    }
    phase = Phase::kNegotiating;
    setup_deadline_ns = loop.now_ns() + ns_of_ms(config.request_timeout_ms);
    request_versions(BrokerVersions::kFirstRequestVersion);
    receive(0);
  }

  void request_versions(int16_t version) {
    proto::ApiVersionsRequest request;
    request.client_software_name = "pelton";
    request.client_software_version = project_version();
    owner.send(request, version, [this](Response& response) { on_versions(response); });
  }

  void on_versions(Response& response) {
    if (response.error()) return;
    Bytes body = response.body();
    bool rejected = body.size() >= sizeof(int16_t) &&
                    load_be<int16_t>(body.data()) == proto::wire(proto::ErrorCode::kUnsupportedVersion);
    if (rejected && response.version() > 0) {
      return request_versions(BrokerVersions::fallback_version(body, response.version()));
    }
    auto message = response.decode<proto::ApiVersionsResponse>();
    if (!message) return;
    if (message->error_code != 0) return disconnect(broker_error(message->error_code, "ApiVersions at " + peer));
    versions.assign(*message);
    if (authenticator == nullptr) return become_ready();
    phase = Phase::kAuthenticating;
    authenticator->authenticate(owner);
  }

  void become_ready() {
    phase = Phase::kReady;
    config.log(LogLevel::kDebug, (std::exchange(established, true) ? "Re-authenticated to " : "Connected to ") + peer);
    failures = 0;
    check_deadlines_at(next_deadline_ns());
    loop.at_turn_end(flusher);  // It notifies the listener.
  }

  // Authentication

  void finish_authentication(Error error, int64_t session_lifetime_ms) {
    if (phase != Phase::kAuthenticating) return;
    if (error) {
      login_failed = error.code() == ErrorCode::kAuthentication;
      return disconnect(std::move(error));
    }
    // A re-authentication does not count as use, so an idle connection is still closed.
    if (established) last_used_ns = last_used_before_login_ns;
    earliest_reauthentication_ns = established ? loop.now_ns() + ns_of_ms(kMinReauthenticationIntervalMs) : 0;
    reauthenticate_ns = kNever;
    if (session_lifetime_ms > 0) {
      // The rest of the session is for the requests in flight. The jitter spreads the logins of many connections.
      reauthenticate_ns = loop.now_ns() + ns_of_ms(session_lifetime_ms) / 100 * (80 + loop.io().random() % 6);
      loop.timers().start(session_timer, reauthenticate_ns);
    }
    become_ready();
  }

  // can_send() is false from reauthenticate_ns on, and every event that could make it true leads here.
  void reauthenticate_when_drained() {
    if (is_busy() || throttle_timer.active()) return;
    if (loop.now_ns() < earliest_reauthentication_ns) {
      return loop.timers().start(session_timer, earliest_reauthentication_ns);
    }
    phase = Phase::kAuthenticating;
    last_used_before_login_ns = last_used_ns;
    setup_deadline_ns = loop.now_ns() + ns_of_ms(config.request_timeout_ms);
    check_deadlines_at(setup_deadline_ns);
    authenticator->authenticate(owner);
  }

  // Sending

  MutableBytes enqueue(proto::ApiKey key, int16_t version, size_t body_bytes, ResponseHandler handler,
                       const RequestOptions& options) {
    CHECK(is_open(), "a request needs an open connection");
    size_t header_bytes = proto::request_header_size(static_cast<int16_t>(key), version, config.client_id);
    size_t frame_bytes = proto::kFrameSizeBytes + header_bytes + body_bytes;
    size_t external_bytes = 0;
    for (const SharedBytes& external : options.external) external_bytes += external.bytes.size();
    MutableBytes frame = outgoing[filling].extend(frame_bytes - external_bytes);

    auto correlation_id = static_cast<int32_t>(next_correlation_id++ & INT32_MAX);
    proto::WireWriter out(frame);
    out.write_i32(static_cast<int32_t>(header_bytes + body_bytes));
    proto::write_request_header(out, static_cast<int16_t>(key), version, correlation_id, config.client_id);

    last_used_ns = loop.io().now_ns();
    last_deadline_ns = last_used_ns + ns_of_ms(config.request_timeout_ms) + ns_of_ms(options.extra_timeout_ms);
    (options.expects_response ? awaiting : unwritten)
        .push({std::move(handler), key, version, correlation_id, last_used_ns, last_deadline_ns});
    ++counters.requests;
    ++counters.requests_in_flight;
    counters.outgoing_bytes += frame_bytes;
    listener.on_request(frame_bytes);
    check_deadlines_at(last_deadline_ns);
    loop.at_turn_end(flusher);
    return frame.last(body_bytes - external_bytes);
  }

  // Runs at the end of a loop iteration, so that all requests of the iteration share one write.
  void flush() {
    if (is_open()) complete_written();
    if (!is_open() || writing) return;
    if (outgoing[filling].size() == 0) return notify_if_can_send();
    writing = true;
    unwritten_in_write = unwritten.size();
    SendQueue& sender = stream->sender();
    outgoing[filling].push_to(sender);
    filling ^= 1;
    sender.end_reply(written);
    sender.flush();
  }

  void complete_written() {
    while (!writing && unwritten_in_write > 0) {
      --unwritten_in_write;
      complete(unwritten.pop(), no_error, {});
    }
  }

  void on_written(SendEnd end) {
    writing = false;
    outgoing[filling ^ 1].clear();
    if (end != SendEnd::kSent) unwritten_in_write = 0;
    if (phase == Phase::kClosing) return settle_soon();
    if (end == SendEnd::kSent) return loop.at_turn_end(flusher);
    // During the setup, the pending receive reports the cause, such as a TLS alert, or else the request times out.
    if (phase == Phase::kReady) lose("the write failed");
  }

  // Receiving

  void receive(size_t frame_bytes) {
    receiving.into = incoming.prepare(frame_bytes);
    receiving.awaited = frame_bytes > ReceiveBuffer::kWindowBytes ? static_cast<uint32_t>(receiving.into.size()) : 0;
    stream->recv(receiving);
  }

  void on_received(int32_t result) {
    if (phase == Phase::kClosing) return settle_soon();
    if (result <= 0) return on_receive_failed(result);
    incoming.commit(static_cast<size_t>(result));
    counters.incoming_bytes += static_cast<uint64_t>(result);
    last_used_ns = loop.now_ns();
    while (is_open()) {
      auto limit = static_cast<uint32_t>(config.max_response_bytes);
      if (phase != Phase::kReady) limit = kMaxSetupResponseBytes;
      proto::NextFrame frame = proto::next_frame(incoming.unread(), proto::kMinResponseBytes, limit);
      using enum proto::NextFrame::State;
      if (frame.state == kBad) return reject_frame_size();
      if (frame.state != kNeedSize && awaiting.empty()) return reject("a response that was not requested");
      if (frame.state != kReady) {
        receive(frame.state == kNeedBody ? frame.consumed() : 0);
        return notify_if_can_send();
      }
      incoming.consume(frame.consumed());
      dispatch(frame.body);
    }
  }

  void dispatch(Bytes frame) {
    const PendingRequest& oldest = awaiting[0];
    arena.reset(proto::Arena::limit_for(frame.size()));
    proto::WireReader in(frame, arena);
    int32_t correlation_id = proto::read_response_header(in, static_cast<int16_t>(oldest.key), oldest.version);
    if (!in.ok()) return reject("an invalid response header");
    if (correlation_id != oldest.correlation_id) {
      return reject(fmt::format("correlation id {} instead of {}", correlation_id, oldest.correlation_id));
    }
    ++counters.responses;
    has_served |= phase == Phase::kReady;
    complete(awaiting.pop(), no_error, in.rest(), proto::kFrameSizeBytes + frame.size());
  }

  void complete(PendingRequest request, const Error& error, Bytes body, size_t frame_bytes = 0) {
    --counters.requests_in_flight;
    uint64_t latency_ns = std::max(loop.now_ns(), request.sent_ns) - request.sent_ns;
    listener.on_request_end(frame_bytes, latency_ns);
    Response response(owner, error, request.key, request.version, latency_ns, body);
    if (request.handler) request.handler(response);
  }

  // Failures

  void on_receive_failed(int32_t result) {
    bool is_new = phase == Phase::kNegotiating;
    if (is_new && config.tls && result == -EPROTO) {
      // With TLS 1.3, the server checks the client's certificate after the client has finished its handshake.
      return disconnect({ErrorCode::kAuthentication, fmt::format("Cannot connect to {}: {}", peer, stream->failure())});
    }
    std::string cause = result == 0 ? "the peer closed it" : pelton::to_string(SysError{-result});
    if (is_new) cause += " before the first response; check that security.protocol matches the listener";
    if (phase == Phase::kAuthenticating) cause += " during the SASL login";
    // A SASL listener responds to ApiVersions, and closes the connection at any other request without a login.
    if (phase == Phase::kReady && authenticator == nullptr && !has_served && !awaiting.empty()) {
      cause +=
          " after the first request; if the listener uses SASL, set security.protocol to SASL_SSL or SASL_PLAINTEXT"
          "; a request above the broker's socket.request.max.bytes has the same effect";
    }
    lose(cause);
  }

  void reject_frame_size() {
    Bytes start = incoming.unread();
    auto size = load_be<int32_t>(start.data());
    if (phase != Phase::kNegotiating) {
      return reject(
          fmt::format("a response of {} bytes, and pelton.max.response.bytes is {}", size, config.max_response_bytes));
    }
    bool is_tls = (start[0] == 0x15 || start[0] == 0x16) && start[1] == 0x03;  // An alert or a handshake record.
    if (is_tls) {
      return reject(fmt::format("a TLS record: set security.protocol={}, or use a plaintext listener",
                                config.sasl ? "SASL_SSL" : "SSL"));
    }
    reject(as_text(start).starts_with("HTTP") ? "an HTTP response: the port is not a Kafka listener"
                                              : "bytes that are not the Kafka protocol: check the host and port");
  }

  void reject(std::string_view what) {
    disconnect({ErrorCode::kMalformedResponse, fmt::format("{} sent {}", peer, what)});
  }
  void lose(std::string_view cause) {
    disconnect({ErrorCode::kNetwork, fmt::format("Lost the connection to {}: {}", peer, cause)});
  }

  // The timer is postponed only when it fires, so a request usually does not touch it.
  void check_deadlines_at(uint64_t deadline_ns) {
    if (deadline_ns == kNever || (deadline_timer.active() && deadline_timer.deadline_ns() <= deadline_ns)) return;
    loop.timers().start(deadline_timer, deadline_ns);
  }

  uint64_t next_deadline_ns() {
    uint64_t deadline_ns = phase == Phase::kReady ? kNever : setup_deadline_ns;
    if (writing) deadline_ns = std::min(deadline_ns, last_deadline_ns);
    for (RequestQueue* queue : {&awaiting, &unwritten}) {
      for (size_t i = 0; i < queue->size(); ++i) deadline_ns = std::min(deadline_ns, (*queue)[i].deadline_ns);
    }
    if (config.connections_max_idle_ms < 0 || phase != Phase::kReady) return deadline_ns;
    // A busy connection is checked too, because it may have become idle by then.
    uint64_t idle_ns = std::max(ns_of_ms(config.connections_max_idle_ms), TimerWheel::kTickNs);
    return std::min(deadline_ns, (is_busy() ? loop.now_ns() : last_used_ns) + idle_ns);
  }

  [[nodiscard]] bool is_busy() const { return phase != Phase::kReady || writing || in_flight() > 0; }

  void on_deadline() {
    uint64_t deadline_ns = next_deadline_ns();
    if (deadline_ns > loop.now_ns()) return check_deadlines_at(deadline_ns);
    if (!is_busy()) return disconnect({});
    if (phase == Phase::kAuthenticating && awaiting.empty()) {
      return disconnect(
          {ErrorCode::kTimedOut,
           fmt::format("Cannot log in to {}: the KDC or the source of tokens is unreachable or slow", peer)});
    }
    disconnect({ErrorCode::kTimedOut,
                fmt::format("{} did not respond to {} in time (request.timeout.ms is {})", peer,
                            awaiting.empty() ? "a request" : api_name(awaiting[0].key), config.request_timeout_ms)});
  }

  // Closing

  void disconnect(Error error) {
    wanted = false;
    loop.timers().cancel(backoff_timer);
    if (phase == Phase::kDown || phase == Phase::kClosing) return;
    Phase before = std::exchange(phase, Phase::kClosing);
    reason = std::move(error);
    must_notify = true;
    if (reason && reason.code() != ErrorCode::kClosed) {
      uint64_t random = loop.io().random();
      uint64_t wait_ns = backoff_ns(config.reconnect_backoff_ms, config.reconnect_backoff_max_ms, failures, random);
      if (login_failed)
        wait_ns = std::max(wait_ns, backoff_ns(kMinLoginBackoffMs, kMaxLoginBackoffMs, failures, random));
      next_attempt_ns = loop.io().now_ns() + wait_ns;
      failures = std::min(failures + 1, 64);
    }
    loop.timers().cancel(deadline_timer);
    loop.timers().cancel(throttle_timer);
    loop.timers().cancel(session_timer);
    reauthenticate_ns = kNever;
    if (before == Phase::kDialing) dialer.cancel();
    if (before == Phase::kAuthenticating) authenticator->cancel();
    if (stream) {
      if (!reason || reason.code() == ErrorCode::kClosed) stream->finish();
      loop.io().shutdown(socket);
      stream->sender().abort();
    }
    settle_soon();
  }

  void fail_requests(const Error& error) {
    complete_written();  // If these failed, the caller would send them a second time.
    unwritten_in_write = 0;
    while (!awaiting.empty()) complete(awaiting.pop(), error, {});
    while (!unwritten.empty()) complete(unwritten.pop(), error, {});
  }

  void settle_soon() {
    if (!settling.pending()) loop.post(settling);
  }

  // Reports the end of the connection, and releases the socket once no operation uses it.
  void settle(int32_t /*result*/) {
    if (phase != Phase::kClosing) return;
    fail_requests(reason ? reason : Error(ErrorCode::kNetwork, "The connection to " + peer + " was closed"));
    if (std::exchange(must_notify, false)) listener.on_disconnected(owner, reason);
    if (dialed.pending() || !dialer.idle() || receiving.done.pending() || (stream && !stream->sender().idle())) {
      // Most of these operations call settle_soon() when they end, but a write of TLS's own messages does not.
      return loop.timers().start(settle_timer, loop.now_ns() + TimerWheel::kTickNs);
    }
    loop.timers().cancel(settle_timer);
    loop.take_back(settling);
    if (stream) {
      stream.reset();
      loop.io().close(std::exchange(socket, -1));
      ++counters.connections_closed;
    }
    incoming.reset();
    for (SendBuffer& buffer : outgoing) buffer.reset();
    phase = Phase::kDown;
    dial_when_due();
  }

  Connection& owner;
  Loop& loop;
  const ClientConfig& config;
  ConnectionListener& listener;
  NetworkCounters own_counters;
  NetworkCounters& counters;
  Authenticator* authenticator = nullptr;
  Endpoint endpoint;
  std::string peer;  // This is the endpoint of the current attempt, for messages.

  Phase phase = Phase::kDown;
  bool wanted = false;  // connect() has been called, and its attempt has not started.
  bool established = false;
  bool has_served = false;  // A response has arrived after the setup.
  bool login_failed = false;
  bool must_notify = false;
  int32_t failures = 0;
  const Error no_error;
  Error reason;
  uint64_t next_attempt_ns = 0;
  uint64_t setup_deadline_ns = 0;
  uint64_t last_deadline_ns = 0;
  uint64_t last_used_ns = 0;
  uint64_t last_used_before_login_ns = 0;
  uint64_t reauthenticate_ns = kNever;
  uint64_t earliest_reauthentication_ns = 0;
  BrokerVersions versions;

  BufferPool send_pool{loop, size_t{4} << 20, size_t{512} << 10};  // Only TLS uses it.
  SendTurns send_turns{loop};
  Dialer dialer{loop};
  SocketFd socket = -1;
  std::unique_ptr<ByteStream> stream;

  // New requests are encoded into one buffer while the other is being written.
  std::array<SendBuffer, 2> outgoing;
  size_t filling = 0;
  bool writing = false;
  uint32_t next_correlation_id = 0;
  RequestQueue awaiting;   // These requests expect a response.
  RequestQueue unwritten;  // These requests are complete once they have been written.
  size_t unwritten_in_write = 0;
  ReceiveBuffer incoming;
  proto::Arena arena{0};

  Completion dialed = Completion::bind<&State::on_dialed>(this);
  Completion settling = Completion::bind<&State::settle>(this);
  RecvOp receiving{Completion::bind<&State::on_received>(this)};
  SendReply written = SendReply::bind<&State::on_written>(this);
  TurnEnd flusher = TurnEnd::bind<&State::flush>(this, kPhaseSend);
  Timer backoff_timer = Timer::bind<&State::dial_when_due>(this);
  Timer deadline_timer = Timer::bind<&State::on_deadline>(this);
  Timer throttle_timer = Timer::bind<&State::notify_if_can_send>(this);
  Timer session_timer = Timer::bind<&State::notify_if_can_send>(this);
  Timer settle_timer = Timer::bind<&State::settle_soon>(this);
};

Connection::Connection(Loop& loop, const ClientConfig& config, Endpoint endpoint, ConnectionListener& listener,
                       NetworkCounters* counters)
    : state_(std::make_unique<State>(*this, loop, config, std::move(endpoint), listener, counters)) {}

Connection::~Connection() { CHECK(state_->phase == State::Phase::kDown, "a connection is destroyed when it is idle"); }

void Connection::connect() {
  if (active()) return;
  state_->wanted = true;
  state_->dial_when_due();
}

void Connection::disconnect(Error reason) { state_->disconnect(std::move(reason)); }

void Connection::close() {
  Error closed(ErrorCode::kClosed, "The connection has been closed");
  state_->disconnect(closed);
  state_->must_notify = false;
  state_->fail_requests(closed);
}

bool Connection::active() const {
  return state_->wanted || state_->phase == State::Phase::kDialing || state_->is_open();
}

bool Connection::idle() const { return state_->phase == State::Phase::kDown && !state_->wanted; }
bool Connection::was_established() const { return state_->established; }
size_t Connection::in_flight() const { return state_->in_flight(); }
uint64_t Connection::reauthentication_ns() const { return state_->reauthenticate_ns; }
bool Connection::can_send() const { return state_->can_send(); }
const Endpoint& Connection::endpoint() const { return state_->endpoint; }
void Connection::set_endpoint(Endpoint endpoint) { state_->endpoint = std::move(endpoint); }
void Connection::skip_backoff() { state_->next_attempt_ns = 0; }
void Connection::set_authenticator(Authenticator* authenticator) { state_->authenticator = authenticator; }

void Connection::finish_authentication(Error error, int64_t session_lifetime_ms) {
  state_->finish_authentication(std::move(error), session_lifetime_ms);
}

bool Connection::login_failed() const { return state_->login_failed; }

const BrokerVersions& Connection::versions() const { return state_->versions; }
int16_t Connection::transaction_version() const { return state_->versions.transaction_version(); }

Expected<int16_t> Connection::negotiate(proto::ApiKey key, int16_t min, int16_t max) const {
  return state_->versions.choose(key, min, max);
}

MutableBytes Connection::enqueue(proto::ApiKey key, int16_t version, size_t body_bytes, ResponseHandler handler,
                                 const RequestOptions& options) {
  return state_->enqueue(key, version, body_bytes, std::move(handler), options);
}

void Connection::insert_external(const proto::WireWriter& body, std::span<const SharedBytes> external) {
  CHECK(body.holes().size() == external.size(), "all external records of a request have contents");
  SendBuffer& buffer = state_->outgoing[state_->filling];
  const size_t body_start = buffer.size() - body.written();
  for (const auto& hole : body.holes()) buffer.insert(body_start + hole.at, external[hole.token]);
}

std::shared_ptr<const void> Response::retain() {
  return body_.empty() ? nullptr : connection_.state_->incoming.retain();
}

proto::WireReader Response::reader() { return {body_, connection_.state_->arena}; }

Error Response::malformed(proto::DecodeError error) {
  Error result(ErrorCode::kMalformedResponse,
               fmt::format("{} sent an invalid {} response of version {}: {}", connection_.state_->peer, api_name(key_),
                           version_, proto::name(error)));
  connection_.disconnect(result);
  return result;
}

// The broker does not read from a throttled connection (KIP-219), so requests sent meanwhile could time out.
void Response::throttle(int32_t milliseconds) {
  Connection::State& state = *connection_.state_;
  if (milliseconds <= 0 || state.phase != Connection::State::Phase::kReady) return;
  uint64_t end_ns = state.loop.now_ns() + ns_of_ms(std::min<int64_t>(milliseconds, state.config.request_timeout_ms));
  if (state.throttle_timer.active()) end_ns = std::max(end_ns, state.throttle_timer.deadline_ns());
  state.loop.timers().start(state.throttle_timer, end_ns);
}

}  // namespace pelton::client::detail
