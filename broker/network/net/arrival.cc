#include "broker/network/net/arrival.h"

#include <openssl/ssl.h>

#include <cerrno>
#include <string>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/connection_set.h"
#include "broker/network/net/foreign_protocol.h"
#include "reactor/base/check.h"
#include "reactor/base/duration.h"
#include "reactor/base/printable.h"
#include "reactor/tls/subject_name.h"

namespace pelton::broker {
namespace {

// While handshakes queue up on the shard, a slow one may be the broker's fault.
constexpr uint64_t kBusyHandshakePatienceNs = 10'000'000'000;
// A rejected client has this long to read the alert and close its side.
constexpr int64_t kRejectedLingerMs = 10'000;

// Returns what to append to OpenSSL's message.
std::string handshake_advice(TlsFailure failure, const SSL* ssl) {
  const int offered = SSL_client_version(ssl);
  if (offered >= SSL3_VERSION && offered < TLS1_2_VERSION) {
    return fmt::format("; the client offers at most {}, which is too old; upgrade it, or enable TLSv1.2 in it",
                       offered == SSL3_VERSION ? "SSLv3" : fmt::format("TLSv1.{}", offered - TLS1_VERSION));
  }
  if (failure == TlsFailure::kProtocol) return "; the client offers no TLS version of ssl.enabled.protocols";
  if (failure != TlsFailure::kCipher) return {};
  return "; the client offers no algorithms that fit ssl.cipher.suites and the broker's key, and may be too old";
}

}  // namespace

Arrival::Arrival(ConnectionSet& set, BrokerShard& here, SocketFd socket, ConnectionInfo info, Admission& admission)
    : set_(set),
      here_(here),
      socket_(socket),
      principals_(set.tls_contexts().principals(info.listener)),
      info_(std::move(info)),
      admission_(admission),
      handshake_(Completion::bind<&Arrival::on_handshake>(this)),
      end_(Completion::bind<&Arrival::on_end>(this)),
      deadline_(Timer::bind<&Arrival::on_deadline>(this)) {
  auto context = set.tls_contexts().find(info_.listener);
  CHECK(context != nullptr, "a TLS listener has a context before it opens");
  auto session = std::make_unique<TlsSession>(std::move(context), socket, set.kernel_encrypts());
  stream_ = std::make_unique<TlsStream>(here.shard.loop(), socket, std::move(session), set.send_options());
}

void Arrival::start(HandshakeLine& line) {
  started_ns_ = here_.shard.loop().now_ns();
  limit_time(here_.config.connection_setup_timeout_ms, CloseReason::kSetupTimeout);
  limit_time(here_.config.connections_max_idle_ms, CloseReason::kIdle);
  if (info_.sasl) limit_time(here_.config.sasl_timeout_ms, CloseReason::kAuthentication);
  stream_->handshake(line, handshake_);
}

// The earliest deadline applies.
void Arrival::limit_time(int64_t ms, CloseReason reason) {
  Loop& loop = here_.shard.loop();
  uint64_t until_ns = loop.now_ns() + ns_of_ms(ms);
  if (ms <= 0 || (deadline_.active() && deadline_.deadline_ns() <= until_ns)) return;
  deadline_reason_ = reason;
  loop.timers().start(deadline_, until_ns);
}

std::optional<ShedRank> Arrival::stall(bool shard_is_busy) const {
  bool open = !closed_ && !end_.pending();
  uint64_t patience_ns = shard_is_busy ? kBusyHandshakePatienceNs : kFirstRequestPatienceNs;
  if (!open || here_.shard.loop().now_ns() - started_ns_ < patience_ns) return std::nullopt;
  return ShedRank{.established = false, .since_ns = started_ns_};
}

// What is pending ends with the socket, and then the handshake.
void Arrival::close(CloseReason reason) {
  if (farewell_) return here_.shard.io().shutdown(socket_);
  if (closed_ || !handshake_.pending()) return;
  closed_ = true;
  reason_ = reason;
  stream_->give_up_handshake();
  here_.shard.io().shutdown(socket_);
}

void Arrival::on_handshake(int32_t result) {
  if (closed_) return end(reason_);
  if (result == 0) return become_connection();
  if (const char* foreign = describe_foreign_protocol(stream_->foreign_bytes()))
    return end(CloseReason::kNoTls, foreign);
  if (result == -ENOPROTOOPT)
    return end(CloseReason::kNoTls, "client sent non-TLS data to a TLS listener; check its security.protocol");
  if (result == -EPROTONOSUPPORT)
    return end(CloseReason::kNoTls, "the client sent an SSLv2 hello, which is too old; disable SSLv2Hello in it");
  if (result != -EPROTO) return end(CloseReason::kClient);
  const TlsSession& session = stream_->session();
  const TlsFailure failure = tls_failure(session.failure_reason());
  const std::string advice = handshake_advice(failure, stream_->session().ssl());
  fail(failure, fmt::format("the TLS handshake failed: {}{}", session.explain_failure(), advice));
}

void Arrival::fail(TlsFailure failure, const std::string& why) {
  ++set_.tls_connections().failures[static_cast<size_t>(failure)];
  tell_end(CloseReason::kTlsFailed, why);
  farewell_ = std::make_unique<Farewell>(here_.shard.io(), socket_, *stream_,
                                         Completion::bind<&Arrival::on_farewell>(this));
  limit_time(kRejectedLingerMs, CloseReason::kTlsFailed);
  farewell_->tell();
  farewell_->read();
}

// False: the listener's rules have no name for the client.
bool Arrival::name_principal() {
  const X509* certificate = SSL_get0_peer_certificate(stream_->session().ssl());
  // On a SASL listener the principal comes from the login, even if the client has a certificate.
  if (certificate == nullptr || info_.sasl) return true;
  std::string subject = subject_name(certificate);
  auto name = principals_->name_of(subject);
  if (name)
    info_.principal = "User:" + *name;
  else
    fail(TlsFailure::kPrincipal, fmt::format("no rule in ssl.principal.mapping.rules matches {}", printable(subject)));
  return name.has_value();
}

void Arrival::become_connection() {
  if (!name_principal()) return;
  info_.tls = describe(stream_->session());
  here_.counters.tls.count(*info_.tls);
  log_how();
  set_.start_connection(socket_, std::move(stream_), std::move(info_), admission_);
  here_.shard.loop().post(end_);
}

void Arrival::log_how() const {
  if (!log_enabled(LogLevel::kDebug)) return;
  const TlsFacts& tls = *info_.tls;
  log_line(LogLevel::kDebug, fmt::format("{} on {}: {}, {}, encrypted by {}, server name {}, {}",
                                         info_.client.to_string(), info_.listener, tls.protocol, tls.cipher,
                                         tls.path == TlsPath::kKernel ? "the kernel" : "the broker",
                                         tls.server_name.empty() ? "not given" : printable(tls.server_name),
                                         printable(info_.principal)));
}

void Arrival::tell_end(CloseReason reason, const std::string& why) {
  set_.log_end(info_, reason, why);
  ++here_.counters.connections_closed[static_cast<size_t>(reason)];
}

void Arrival::end(CloseReason reason, const std::string& why) {
  tell_end(reason, why);
  here_.shard.loop().post(end_);
}

void Arrival::on_farewell(int32_t) { here_.shard.loop().post(end_); }

// Not from inside the stream's own call.
void Arrival::on_end(int32_t) {
  if (farewell_ && !farewell_->idle()) return here_.shard.loop().post(end_);
  here_.shard.loop().timers().cancel(deadline_);
  if (stream_) {
    stream_.reset();
    set_.close_socket(socket_);
    admission_.leave(here_.shard);
  }
  set_.remove(*this);
}

}  // namespace pelton::broker
