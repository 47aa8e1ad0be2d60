#include "reactor/tls/dialer.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "reactor/base/check.h"
#include "reactor/base/printable.h"
#include "reactor/tls/make_stream.h"
#include "reactor/tls/tls_stream.h"

namespace pelton {

Dialer::Dialer(Loop& loop)
    : loop_(loop),
      resolve_(Completion::bind<&Dialer::on_resolved>(this)),
      connected_(Completion::bind<&Dialer::on_connected>(this)),
      handshake_(Completion::bind<&Dialer::on_handshake>(this)),
      timer_(Timer::bind<&Dialer::on_timer>(this)) {}

Dialer::~Dialer() {
  CHECK(idle(), "a Dialer is destroyed while it is dialing");
  close_attempt();
}

void Dialer::dial(DialOptions options, Completion& done) {
  CHECK(idle(), "a Dialer opens one connection at a time");
  close_attempt();
  done.mark_started();
  done_ = &done;
  options_ = std::move(options);
  cancelled_ = timed_out_ = false;
  next_address_ = 0;
  first_error_ = 0;
  tls_rejected_ = false;
  reasons_.clear();
  failure_.clear();
  // The loop's own time is stale if the caller is outside a turn. The limit keeps the sum from overflowing.
  deadline_ns_ = loop_.io().now_ns() + std::min(options_.timeout_ns, UINT64_MAX / 4);
  loop_.timers().start(timer_, deadline_ns_);
  resolve_.host = options_.host;
  loop_.io().resolve(resolve_);
}

void Dialer::cancel() {
  if (!idle() && !std::exchange(cancelled_, true)) interrupt();
}

SocketFd Dialer::take_socket() { return idle() ? std::exchange(socket_, -1) : -1; }
std::unique_ptr<ByteStream> Dialer::take_stream() { return idle() ? std::move(stream_) : nullptr; }

void Dialer::on_resolved(int32_t result) {
  if (cancelled_) return fail(-ECANCELED, "the attempt was cancelled");
  if (timed_out_) return fail(-ETIMEDOUT, "the lookup of the host name timed out");
  if (result < 0 || resolve_.addresses.empty())
    return fail(-ENOENT, fmt::format("the host name cannot be resolved ({})", resolve_.failure));
  try_next_address();
}

void Dialer::try_next_address() {
  Io& io = loop_.io();
  while (next_address_ < resolve_.addresses.size()) {
    size_t untried = resolve_.addresses.size() - next_address_;
    Result<SocketFd> socket = io.start_connect({resolve_.addresses[next_address_++], options_.port});
    if (!socket) {
      note_failure(-socket.error().code, to_string(socket.error()));
      continue;
    }
    socket_ = *socket;
    io.set_buffer_sizes(socket_, std::max(options_.send_buffer_bytes, 0), std::max(options_.receive_buffer_bytes, 0));
    uint64_t now_ns = std::min(io.now_ns(), deadline_ns_);
    timed_out_ = false;
    loop_.timers().start(timer_, now_ns + (deadline_ns_ - now_ns) / untried);
    return io.poll_writable(socket_, connected_);
  }
  if (tls_rejected_) return fail(-EPROTO, reasons_);
  fail(timed_out_ ? -ETIMEDOUT : first_error_, reasons_);
}

void Dialer::on_connected(int32_t result) {
  if (ended_by_interruption("the connection attempt timed out")) return;
  Status connected = loop_.io().connect_result(socket_);
  if (connected && result < 0) connected = sys_error(-result);
  if (!connected) {
    note_failure(-connected.error().code, to_string(connected.error()));
    return try_next_address();
  }
  if (options_.tls != nullptr) return start_handshake();
  stream_ = make_stream(loop_, socket_, nullptr, options_.send);
  finish(0);
}

void Dialer::start_handshake() {
  // With kernel TLS, OpenSSL would write to the socket itself, which can raise SIGPIPE.
  auto session = std::make_unique<TlsSession>(options_.tls, socket_, /*may_offload=*/false);
  if (!session->expect_server(options_.host, options_.verify_host_name))
    return fail(-EPROTO, "the host name cannot be used with TLS");
  auto stream = std::make_unique<TlsStream>(loop_, socket_, std::move(session), options_.send);
  stream->client_handshake(handshake_);
  stream_ = std::move(stream);
}

void Dialer::on_handshake(int32_t result) {
  if (ended_by_interruption("the TLS handshake timed out")) return;
  if (result == 0) return finish(0);
  tls_rejected_ |= result == -ENOPROTOOPT || result == -EPROTO;
  std::string reason = result == -ENOPROTOOPT ? "the server does not use TLS on this port" : stream_->failure();
  if (reason.empty() && result == -ECONNRESET)
    reason = "the server closed the connection; check that it uses TLS on this port";
  note_failure(result, "the TLS handshake failed: " + (reason.empty() ? to_string(SysError{-result}) : reason));
  try_next_address();
}

void Dialer::on_timer() {
  timed_out_ = true;
  interrupt();
}

// Makes the one pending operation end.
void Dialer::interrupt() {
  loop_.timers().cancel(timer_);
  // A handshake that waits for a revocation list does not notice the shutdown of its socket.
  if (handshake_.pending()) static_cast<TlsStream&>(*stream_).give_up_handshake();
  if (resolve_.done.pending())
    loop_.io().cancel_resolve(resolve_);
  else
    loop_.io().shutdown(socket_);
}

// After interrupt() the socket is shut down, so even a successful operation is of no use.
bool Dialer::ended_by_interruption(std::string_view timeout_reason) {
  if (cancelled_) {
    fail(-ECANCELED, "the attempt was cancelled");
    return true;
  }
  if (!timed_out_) return false;
  note_failure(-ETIMEDOUT, timeout_reason);
  try_next_address();
  return true;
}

void Dialer::note_failure(int32_t result, std::string_view reason) {
  constexpr size_t kMaxReasonBytes = 500;
  close_attempt();
  // An ICMP message can make connect() report EPROTO, which callers would take for a TLS failure.
  if (first_error_ == 0) first_error_ = result == -EPROTO ? -ECONNABORTED : result;
  if (reasons_.size() > kMaxReasonBytes) return;
  if (!reasons_.empty()) reasons_ += "; ";
  reasons_ += reason;
  const std::string& address = resolve_.addresses[next_address_ - 1];
  if (address != options_.host) reasons_ += fmt::format(" at {}", address);
}

void Dialer::close_attempt() {
  stream_.reset();
  if (socket_ >= 0) loop_.io().close(std::exchange(socket_, -1));
}

void Dialer::fail(int32_t result, std::string_view reason) {
  close_attempt();
  failure_ = fmt::format("Cannot connect to {}: {}", SocketAddress{printable(options_.host), options_.port}.to_string(),
                         reason);
  finish(result);
}

void Dialer::finish(int32_t result) {
  loop_.timers().cancel(timer_);
  Completion* done = std::exchange(done_, nullptr);
  done->set_result(result);
  done->run();
}

}  // namespace pelton
