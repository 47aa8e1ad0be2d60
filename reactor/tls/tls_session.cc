#include "reactor/tls/tls_session.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include <fmt/format.h>
#include <linux/tls.h>
#include <openssl/bio.h>
#include <openssl/err.h>
#include <sys/socket.h>

#include "reactor/base/check.h"
#include "reactor/linux/posix_sockets.h"

namespace pelton {
namespace {

// memcpy takes `rep movsb` for a record, which on AMD's Zen 3 is many times slower when the copy lies a few bytes
// further into its page than the original. OpenSSL's buffers and ours often lie just so.
void copy_record(void* to, const void* from, size_t size) {
  constexpr size_t kStep = 128;  // is copied through registers
  auto* out = static_cast<uint8_t*>(to);
  auto* in = static_cast<const uint8_t*>(from);
  for (; size >= kStep; size -= kStep, out += kStep, in += kStep) std::memcpy(out, in, kStep);
  std::memcpy(out, in, size);
}

// `peer` is "client" or "server".
std::string advice_for_certificate(long verify_result, std::string_view peer) {
  switch (verify_result) {
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
      return "connect by a name that the certificate lists, or add this host to the certificate of the server";
    case X509_V_ERR_CERT_HAS_EXPIRED:
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return "renew the certificate, or correct this machine's clock";
    case X509_V_ERR_CERT_REVOKED:
      return fmt::format("replace the {}'s certificate", peer);
    case X509_V_ERR_UNABLE_TO_GET_CRL:
      return "provide a current revocation list of the CA that issued it";
    case X509_V_ERR_INVALID_PURPOSE:
      return fmt::format("reissue it with {}Auth in extendedKeyUsage and digitalSignature in keyUsage, or without "
                         "these extensions; anyExtendedKeyUsage is not enough, and its CAs must allow that use too",
                         peer);
    // Without key identifiers, OpenSSL takes a certificate that has the subject of its CA to be self-signed.
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
      return "add it to ssl.truststore.location or, if a CA with the same subject issued it, reissue it with another "
             "subject or with subject and authority key identifiers";
    case X509_V_ERR_EE_KEY_TOO_SMALL:
    case X509_V_ERR_CA_KEY_TOO_SMALL:
    case X509_V_ERR_CA_MD_TOO_WEAK:
      return "reissue the chain with longer keys, such as RSA with 2048 bits, and signatures with SHA-256";
    default:
      return "check that ssl.truststore.location names the CA that issued it";
  }
}

// `socket` sends TLS 1.3 through the kernel. A kernel that cannot change keys rejects every further TLS_TX with EBUSY.
// Linux 6.14 goes on to check the cipher, and rejects this one without touching the connection.
bool kernel_accepts_new_keys(SocketFd socket) {
  const tls_crypto_info no_cipher{.version = TLS_1_3_VERSION, .cipher_type = 0};
  return ::setsockopt(socket, SOL_TLS, TLS_TX, &no_cipher, sizeof no_cipher) != 0 && errno == EINVAL;
}

// This must be known in advance, because a KeyUpdate cannot be taken back. OpenSSL 3.0 would send it and report
// success, but leave the old keys in the kernel.
bool can_update_kernel_keys(SocketFd socket) {
  constexpr unsigned long kOpenSsl35 = 0x30500000;
  static const bool supported = OpenSSL_version_num() >= kOpenSsl35 && kernel_accepts_new_keys(socket);
  return supported;
}

}  // namespace

TlsSession::TlsSession(std::shared_ptr<const TlsContext> context, SocketFd socket, bool may_offload,
                       uint64_t records_per_key)
    : context_(std::move(context)),
      ssl_(SSL_new(context_->get())),
      socket_(socket),
      records_per_key_(records_per_key) {
  CHECK(ssl_ != nullptr, "no memory for a TLS session");
  may_offload = may_offload && context_->kernel_offload();
  SSL_set0_rbio(ssl_.get(), make_memory_bio());
  SSL_set0_wbio(ssl_.get(), may_offload ? BIO_new_socket(socket, BIO_NOCLOSE) : make_memory_bio());
  SSL_set_msg_callback(ssl_.get(), &on_message);
  SSL_set_msg_callback_arg(ssl_.get(), this);
  if (is_client())
    SSL_set_connect_state(ssl_.get());
  else
    SSL_set_accept_state(ssl_.get());
}

TlsSession::~TlsSession() = default;

std::optional<DirectSocket> TlsSession::direct_socket() const {
  if (!offloaded_) return std::nullopt;
  return DirectSocket(socket_, /*encrypts=*/true);
}

// ---------------------------------------------------------------- handshake

bool TlsSession::expect_server(std::string host, bool verify_host_name) {
  X509_VERIFY_PARAM* checks = SSL_get0_param(ssl_.get());
  if (posix::is_numeric_host(host))
    return !verify_host_name || X509_VERIFY_PARAM_set1_ip_asc(checks, host.c_str()) == 1;
  // Certificates and SNI omit the final dot of an absolute name.
  if (host.ends_with('.')) host.pop_back();
  // OpenSSL would skip the check for an empty name, and accept every subdomain of a name that starts with a dot.
  if (host.empty() || host.starts_with('.') || host.contains('\0')) return false;
  bool accepted = SSL_set_tlsext_host_name(ssl_.get(), host.c_str()) == 1 &&
                  (!verify_host_name || X509_VERIFY_PARAM_set1_host(checks, host.data(), host.size()) == 1);
  ERR_clear_error();
  return accepted;
}

TlsSession::Step TlsSession::handshake() {
  ERR_clear_error();
  int result = SSL_do_handshake(ssl_.get());
  if (result == 1) {
    finish_handshake();
    return check_revocation();
  }
  int error = SSL_get_error(ssl_.get(), result);
  if (error == SSL_ERROR_WANT_READ && !refused_) return Step::kReceive;
  if (error == SSL_ERROR_WANT_WRITE) return Step::kSend;
  note_failure();
  return Step::kFailed;
}

void TlsSession::finish_handshake() {
  offloaded_ = BIO_get_ktls_send(SSL_get_wbio(ssl_.get())) != 0;
  // From now on nothing but output() goes to the socket.
  if (!offloaded_ && BIO_method_type(SSL_get_wbio(ssl_.get())) == BIO_TYPE_SOCKET)
    SSL_set0_wbio(ssl_.get(), make_memory_bio());
  erase_key_shares();
}

// OpenSSL keeps both keys of the key exchange until SSL_free(), although only a renegotiation, which is disabled, would
// exchange keys again. Setting the type of a key frees its contents.
void TlsSession::erase_key_shares() {
  EVP_PKEY* own = nullptr;
  EVP_PKEY* peer = nullptr;
  SSL_get_tmp_key(ssl_.get(), &own);
  SSL_get_peer_tmp_key(ssl_.get(), &peer);
  for (EVP_PKEY* key : {own, peer}) {
    if (key != nullptr) EVP_PKEY_set_type(key, EVP_PKEY_EC);
    EVP_PKEY_free(key);
  }
  ERR_clear_error();
}

TlsSession::Step TlsSession::check_revocation() {
  RevocationChecker* checker = context_->revocation();
  if (checker == nullptr || SSL_get0_peer_certificate(ssl_.get()) == nullptr) return Step::kDone;
  STACK_OF(X509)* chain = SSL_get0_verified_chain(ssl_.get());
  RevocationStatus status = chain != nullptr ? checker->check(chain) : RevocationStatus::kUnknown;
  if (status == RevocationStatus::kGood) return Step::kDone;
  if (status == RevocationStatus::kPending) return Step::kWait;
  SSL_set_verify_result(ssl_.get(), verification_error(status));
  failure_reason_ = SSL_R_CERTIFICATE_VERIFY_FAILED;
  note_revocation();
  return Step::kFailed;
}

void TlsSession::note_revocation() {
  long result = SSL_get_verify_result(ssl_.get());
  if (result == X509_V_ERR_CERT_REVOKED) failure_ = "the certificate is revoked";
  if (result == X509_V_ERR_UNABLE_TO_GET_CRL) failure_ = "the revocation status of the certificate is unknown";
}

void TlsSession::note_failure() {
  // A client needs the conclusion, such as "certificate verify failed", which follows the low-level causes.
  unsigned long error = is_client() ? ERR_peek_last_error() : ERR_peek_error();
  failure_reason_ = ERR_GET_REASON(error);
  const char* reason = ERR_reason_error_string(error);
  failure_ = reason != nullptr ? reason : refused_ ? "ClientHello too long, or too many key updates" : "";
  note_revocation();
  ERR_clear_error();
}

int TlsSession::failure_code() const {
  if (!is_client()) return -EPROTO;
  // A server that has sent data has accepted the client.
  if (has_read_plain_) return -ECONNABORTED;
  switch (failure_reason_) {
    case 0:
    case SSL_AD_REASON_OFFSET + SSL_AD_CLOSE_NOTIFY:
    case SSL_R_TLSV1_ALERT_INTERNAL_ERROR:
    case SSL_R_TLSV1_ALERT_USER_CANCELLED:
    case SSL_R_SSLV3_ALERT_BAD_RECORD_MAC:
    case SSL_R_DECRYPTION_FAILED_OR_BAD_RECORD_MAC:
      return -ECONNABORTED;
    default:
      return -EPROTO;
  }
}

std::string TlsSession::explain_failure() const {
  if (const long result = SSL_get_verify_result(ssl_.get()); result != X509_V_OK) {
    return fmt::format("{} ({}); {}", is_client() ? "the server's certificate was rejected" : failure_,
                       X509_verify_cert_error_string(result),
                       advice_for_certificate(result, is_client() ? "server" : "client"));
  }
  if (!is_client()) return std::string(failure_);
  switch (failure_reason_) {
    case SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE:
      return fmt::format("the server refused the handshake ({}); it may require a client certificate "
                         "(ssl.keystore.location) or other cipher suites (ssl.cipher.suites)",
                         failure_);
    case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
    case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
      return fmt::format("the server {} ({}); set ssl.keystore.location to a key and a certificate that it trusts",
                         SSL_get_certificate(ssl_.get()) == nullptr ? "requires a client certificate"
                                                                    : "rejected the client certificate",
                         failure_);
    case SSL_R_TLSV1_ALERT_PROTOCOL_VERSION:
    case SSL_R_UNSUPPORTED_PROTOCOL:
      return fmt::format("client and server have no TLS version in common ({}); check ssl.enabled.protocols", failure_);
    default:
      return std::string(failure_);
  }
}

// ---------------------------------------------------------------- receiving

int64_t TlsSession::read(MutableBytes into) {
  if (ERR_peek_error() != 0) ERR_clear_error();
  size_t total = 0;
  while (!end_ && total < into.size()) {
    size_t got = 0;
    int result = SSL_read_ex(ssl_.get(), into.data() + total, into.size() - total, &got);
    total += got;
    has_read_plain_ |= got > 0;
    // Without further input, another call would only allocate OpenSSL's buffer and ask for more.
    if (result == 1 && !is_fed() && SSL_has_pending(ssl_.get()) == 0) break;
    if (result == 1) continue;
    int error = SSL_get_error(ssl_.get(), result);
    if (!refused_ && (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE)) break;
    note_end(error);
  }
  if (total > 0) {
    key_updates_ = 0;
    return static_cast<int64_t>(total);
  }
  return end_.value_or(-EAGAIN);
}

void TlsSession::earn_key_updates(uint64_t sent) {
  const uint64_t earned = (sent_before_ + sent) / kBytesPerKeyUpdate;
  const uint64_t added = earned - std::exchange(earned_key_updates_, earned);
  spare_key_updates_ = static_cast<uint32_t>(std::min(spare_key_updates_ + added, kMaxSpareKeyUpdates));
}

// Records are longer than their plain bytes; but of one whose body has begun, all but a byte may be here already.
uint32_t TlsSession::least_input_for(uint32_t plain_bytes) const {
  bool between_records = std::string_view(SSL_rstate_string(ssl_.get())) == "RH";
  return between_records ? plain_bytes : plain_bytes - std::min<uint32_t>(plain_bytes, SSL3_RT_MAX_PLAIN_LENGTH);
}

void TlsSession::note_end(int error) {
  input_ = {};
  if (error != SSL_ERROR_ZERO_RETURN) note_failure();
  end_ = error == SSL_ERROR_ZERO_RETURN ? 0 : failure_code();
}

// ---------------------------------------------------------------- sending

std::optional<CipherText> TlsSession::encrypt(Bytes plain, MutableBytes into) {
  CHECK(!offloaded_ && !has_output(), "encrypted by the kernel, or out of order");
  ERR_clear_error();
  into_ = into;
  key_updates_ = 0;
  count_records(plain.size());
  size_t written = 0;
  int result = SSL_write_ex(ssl_.get(), plain.data(), plain.size(), &written);
  into_ = {};
  size_t used = std::exchange(into_used_, 0);
  if (result != 1 || has_output()) {
    note_failure();
    return std::nullopt;
  }
  return CipherText(Bytes(into.first(used)));
}

// New keys go out before the record that would be too many. TLS 1.2 has no such thing.
void TlsSession::count_records(size_t plain_bytes) {
  uint64_t more = (plain_bytes + kRecordBytes - 1) / kRecordBytes;
  records_ += more;
  if (records_ <= records_per_key_ || SSL_version(ssl_.get()) != TLS1_3_VERSION) return;
  records_ = more;
  SSL_key_update(ssl_.get(), SSL_KEY_UPDATE_NOT_REQUESTED);
}

int TlsSession::update_kernel_keys(uint64_t sent) {
  if (!needs_new_keys(sent)) return 0;
  SSL* ssl = ssl_.get();
  if (told_end_ || SSL_version(ssl) != TLS1_3_VERSION || !can_update_kernel_keys(socket_)) return -EKEYEXPIRED;
  if (end_.value_or(0) != 0) return -EPIPE;
  // OpenSSL cannot send close_notify during an update, so an update starts only when it is likely to finish.
  if (!posix::is_writable(socket_)) return -EAGAIN;
  ERR_clear_error();
  const bool has_started = SSL_get_state(ssl) == TLS_ST_SW_KEY_UPDATE;
  if (!has_started && SSL_key_update(ssl, SSL_KEY_UPDATE_NOT_REQUESTED) != 1) {
    ERR_clear_error();
    return -EKEYEXPIRED;  // The peer has sent only a part of a handshake message.
  }
  if (const int result = SSL_do_handshake(ssl); result != 1) {
    if (SSL_get_error(ssl, result) == SSL_ERROR_WANT_WRITE) return -EAGAIN;
    note_end(SSL_ERROR_SSL);
    return -EPIPE;
  }
  asked_for_keys_ = false;
  key_period_ = static_cast<uint32_t>((sent_before_ + sent) / kRecordBytes / records_per_key_ + 1);
  return 0;
}

void TlsSession::output_sent(size_t bytes) {
  output_sent_ += bytes;
  if (has_output()) return;
  output_ = std::vector<uint8_t>();  // Assigning {} would keep the capacity for the life of the connection.
  output_sent_ = 0;
}

bool TlsSession::close() {
  if (told_end_ || !SSL_is_init_finished(ssl_.get()) || end_.value_or(0) != 0) return true;
  // The kernel may still hold a record that it reported as sent, for want of room in the socket. When there is room it
  // sends that with the alert; after a shutdown it would not.
  if (offloaded_ && !posix::is_writable(socket_)) return false;
  ERR_clear_error();
  int result = SSL_shutdown(ssl_.get());
  told_end_ = result >= 0 || SSL_get_error(ssl_.get(), result) != SSL_ERROR_WANT_WRITE;
  ERR_clear_error();
  return told_end_;
}

// ---------------------------------------------------------------- what OpenSSL calls

void TlsSession::on_message(int written, int, int type, const void* data, size_t size, SSL*, void* self) {
  if (written != 0 || type != SSL3_RT_HANDSHAKE || size < 5) return;
  auto* message = static_cast<const uint8_t*>(data);
  if (message[0] != SSL3_MT_KEY_UPDATE) return;
  auto& session = *static_cast<TlsSession*>(self);
  if (session.key_updates_ < kMostKeyUpdates)
    ++session.key_updates_;
  else if (session.spare_key_updates_ > 0)
    --session.spare_key_updates_;
  else
    session.refused_ = true;
  if (message[4] == SSL_KEY_UPDATE_REQUESTED) session.asked_for_keys_ = true;
}

BIO* TlsSession::make_memory_bio() {
  BIO* bio = BIO_new(memory_method());
  CHECK(bio != nullptr, "no memory for a TLS session");
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  return bio;
}

// Both ends of a session in memory: what was fed, and the output. Made once; OpenSSL only reads it.
const BIO_METHOD* TlsSession::memory_method() {
  static const BIO_METHOD* const method = [] {
    BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "session memory");
    CHECK(made != nullptr, "no memory for a BIO method");
    BIO_meth_set_read_ex(made, &on_bio_read);
    BIO_meth_set_write_ex(made, &on_bio_write);
    BIO_meth_set_ctrl(made, &on_bio_control);
    return made;
  }();
  return method;
}

void TlsSession::look_at_hello(Bytes received) {
  size_t size = std::min(received.size(), kHelloHead - hello_size_);
  std::copy_n(received.begin(), size, hello_.begin() + static_cast<ptrdiff_t>(hello_size_));
  hello_size_ += size;
  if (hello_size_ == kHelloHead && (load_be<uint32_t>(&hello_[5]) & 0xffffff) > kLongestHello) refused_ = true;
}

int TlsSession::on_bio_read(BIO* bio, char* into, size_t size, size_t* got) {
  auto& session = *static_cast<TlsSession*>(BIO_get_data(bio));
  BIO_clear_retry_flags(bio);
  *got = std::min(size, session.input_.size());
  if (session.hello_size_ < kHelloHead && !session.is_client()) session.look_at_hello(session.input_.first(*got));
  // Another message behind a demand for new keys would make OpenSSL send them outside update_kernel_keys().
  if (session.refused_ || (session.offloaded_ && session.asked_for_keys_) || *got == 0) {
    *got = 0;
    BIO_set_retry_read(bio);
    return 0;
  }
  copy_record(into, session.input_.data(), *got);
  session.input_ = session.input_.subspan(*got);
  return 1;
}

int TlsSession::on_bio_write(BIO* bio, const char* data, size_t size, size_t* written) {
  auto& session = *static_cast<TlsSession*>(BIO_get_data(bio));
  BIO_clear_retry_flags(bio);
  *written = size;
  if (size <= session.into_.size() - session.into_used_) {
    copy_record(session.into_.data() + session.into_used_, data, size);
    session.into_used_ += size;
    return 1;
  }
  // Outside encrypt(): messages of the protocol. A peer that provokes them and reads none gets no more.
  if (session.output_.size() + size > kMostOutput) return 0;
  auto* bytes = reinterpret_cast<const uint8_t*>(data);
  session.output_.insert(session.output_.end(), bytes, bytes + size);
  return 1;
}

long TlsSession::on_bio_control(BIO*, int command, long, void*) {
  return command == BIO_CTRL_FLUSH ? 1 : 0;
}

}  // namespace pelton
