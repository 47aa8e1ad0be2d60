#include "bench/guest/produce_server.h"

#include <fcntl.h>
#include <linux/tls.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <memory>
#include <utility>
#include <vector>

#include "proto/records/crc32c.h"
#include "reactor/tls/tls_session.h"

namespace pelton::bench {
namespace {

constexpr size_t kReceiveBytes = 136 * 1024;  // This is the size of the broker's receive buffers.
constexpr size_t kMaxRequestBytes = 2 << 20;
constexpr uint32_t kResponseBytes = 60;

// OpenSSL 3.0 does not pass the receive keys of TLS 1.3 to the kernel, so they are derived from its key log.
using TrafficSecret = std::array<uint8_t, 32>;

void keep_client_secret(const SSL* ssl, const char* line) {
  const std::string_view text(line);
  if (!text.starts_with("CLIENT_TRAFFIC_SECRET_0 ")) return;
  auto& secret = *static_cast<TrafficSecret*>(SSL_get_app_data(ssl));
  require(OPENSSL_hexstr2buf_ex(secret.data(), secret.size(), nullptr, line + text.rfind(' ') + 1, '\0') == 1,
          "the cipher is not AES-128");
}

// Computes HKDF-Expand-Label (RFC 8446, 7.1). The result is in the first `size` bytes.
TrafficSecret expand_label(const TrafficSecret& secret, const std::string& label, char size) {
  const std::string info = std::string{0, size, static_cast<char>(label.size())} + label + std::string{0, 1};
  TrafficSecret result{};
  HMAC(EVP_sha256(), secret.data(), static_cast<int>(secret.size()), reinterpret_cast<const uint8_t*>(info.data()),
       info.size(), result.data(), nullptr);
  return result;
}

void decrypt_in_kernel(const Fd& socket, const TrafficSecret& secret, int no_pad) {
  tls12_crypto_info_aes_gcm_128 keys{.info = {TLS_1_3_VERSION, TLS_CIPHER_AES_GCM_128}};
  const TrafficSecret key = expand_label(secret, "tls13 key", sizeof keys.key);
  const TrafficSecret iv = expand_label(secret, "tls13 iv", sizeof keys.salt + sizeof keys.iv);
  std::copy_n(key.begin(), sizeof keys.key, keys.key);
  std::copy_n(iv.begin(), sizeof keys.salt, keys.salt);
  std::copy_n(iv.begin() + sizeof keys.salt, sizeof keys.iv, keys.iv);
  if (::setsockopt(socket.get(), SOL_TLS, TLS_RX, &keys, sizeof keys) != 0) fail("TLS_RX");
  if (::setsockopt(socket.get(), SOL_TLS, TLS_RX_EXPECT_NO_PAD, &no_pad, sizeof no_pad) != 0) {
    fail("TLS_RX_EXPECT_NO_PAD");
  }
}

std::shared_ptr<const TlsContext> load_context(const std::string& path) {
  const std::unique_ptr<BIO, FreeWith<BIO_free_all>> file(BIO_new_file(path.c_str(), "r"));
  if (!file) fail(path);
  TlsSettings settings;
  settings.kernel_offload = true;
  settings.certificate.reset(PEM_read_bio_X509(file.get(), nullptr, nullptr, nullptr));
  BIO_reset(file.get());
  settings.key.reset(PEM_read_bio_PrivateKey(file.get(), nullptr, nullptr, nullptr));
  auto context = TlsContext::make(std::move(settings));
  if (!context) fail(context.error());
  SSL_CTX_set_keylog_callback((*context)->get(), &keep_client_secret);
  return *context;
}

class RequestReceiver {
 public:
  RequestReceiver(const Fd& socket, Decryption decryption, const std::string& certificate) : socket_(socket) {
    if (decryption == Decryption::kNone) return;
    session_ = std::make_unique<TlsSession>(load_context(certificate), socket.get(), true);
    SSL_set_app_data(session_->ssl(), &secret_);
    // Receiving single bytes leaves the first request in the socket, where the kernel can decrypt it.
    TlsSession::Step step = session_->handshake();
    while (step == TlsSession::Step::kReceive && feed(1)) step = session_->handshake();
    require(step == TlsSession::Step::kDone && session_->offloaded(), "the handshake did not enable kernel TLS");
    if (decryption == Decryption::kOpenSsl) return;
    decrypt_in_kernel(socket, secret_, decryption == Decryption::kKernelNoPad ? 1 : 0);
    session_.reset();
  }

  // Returns the next request, or nothing at the end of the connection. Only one request may be in flight.
  Bytes next() {
    size_t size = 0;
    while (size < sizeof(uint32_t) || size < sizeof(uint32_t) + load_be<uint32_t>(request_.data())) {
      const int64_t received = receive(MutableBytes(request_).subspan(size));
      if (received <= 0) return {};
      size += static_cast<size_t>(received);
    }
    return Bytes(request_).first(size);
  }

 private:
  int64_t receive(MutableBytes into) {
    if (!session_) return ::recv(socket_.get(), into.data(), into.size(), 0);
    int64_t result = -EAGAIN;
    while (result == -EAGAIN && (session_->is_fed() || feed(kReceiveBytes))) result = session_->read(into);
    return result;
  }

  bool feed(size_t max_bytes) {
    const ssize_t received = ::recv(socket_.get(), ciphertext_.data(), max_bytes, 0);
    if (received > 0) session_->feed(Bytes(ciphertext_).first(static_cast<size_t>(received)));
    return received > 0;
  }

  const Fd& socket_;
  TrafficSecret secret_{};
  std::unique_ptr<TlsSession> session_;  // It is null if the socket delivers plaintext.
  std::vector<uint8_t> ciphertext_ = std::vector<uint8_t>(kReceiveBytes);
  std::vector<uint8_t> request_ = std::vector<uint8_t>(kMaxRequestBytes);
};

void serve_produce(const Fd& socket, RequestReceiver receiver, const std::string& segment) {
  const Fd file(::open(segment.c_str(), O_WRONLY | O_CREAT | O_EXCL, 0600));
  if (!file.valid() || ::unlink(segment.c_str()) != 0) fail(segment);
  std::array<uint8_t, sizeof(uint32_t) + kResponseBytes> response{};
  store_be(response.data(), kResponseBytes);
  for (Bytes request = receiver.next(); !request.empty(); request = receiver.next()) {
    store_be(response.data() + sizeof(uint32_t), proto::crc32c(request));
    if (::write(file.get(), request.data(), request.size()) != std::ssize(request)) fail(segment);
    send_all(socket, response);
  }
}

}  // namespace

Decryption decryption_named(std::string_view name) {
  if (name == "none") return Decryption::kNone;
  if (name == "openssl") return Decryption::kOpenSsl;
  if (name == "kernel") return Decryption::kKernel;
  if (name == "kernel-no-pad") return Decryption::kKernelNoPad;
  fail("--decryption is none, openssl, kernel or kernel-no-pad");
}

RawServer start_produce_server(Decryption decryption, const std::string& certificate, const std::string& segment) {
  uint16_t port = 0;
  const Fd listener = listen_loopback(port);
  const pid_t child = ::fork();
  if (child < 0) fail("fork");
  if (child > 0) return {child, port};
  const Fd socket = accept_one(listener);
  serve_produce(socket, RequestReceiver(socket, decryption, certificate), segment);
  ::_exit(0);
}

}  // namespace pelton::bench
