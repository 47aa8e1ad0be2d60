// TlsSession: the TLS state of one connection, without loop and Io: cipher text in, plain bytes out, and back. The
// context decides whether it is the server or the client.
//
// What it receives is given to it. What it has to send it keeps until that is taken, with one exception: as long as the
// kernel may take over the encryption, the handshake is written to the socket by OpenSSL, which then hands the keys to
// the kernel. After the handshake offloaded() says whether that happened. If so, the socket takes plain bytes
// (direct_socket()), and encrypt() must not be used; if not, there is no way to get a DirectSocket.
//
// Owner shard: the connection's; it may be handed to another shard with its socket.
// Invariants: cipher text is sent in the order in which it was made. Output that nobody takes is bounded.
//
// A key update of kernel TLS runs between two sends, also inside a file range. While the socket is full, the connection
// neither sends nor reads until the update has been sent. Before it sends a KeyUpdate, the session checks for OpenSSL
// 3.5, and probes the kernel with a TLS_TX without a cipher. That probe also detects backports to kernels before 6.14.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "reactor/base/bytes.h"
#include "reactor/net/direct_socket.h"
#include "reactor/tls/tls_context.h"

namespace pelton {

// What a TlsSession has encrypted: the only bytes that a TlsSender can send.
class CipherText {
 public:
  Bytes bytes() const { return bytes_; }

 private:
  friend class TlsSession;
  explicit CipherText(Bytes bytes) : bytes_(bytes) {}
  Bytes bytes_;
};

class TlsSession {
 public:
  // One record's plain bytes, and what encryption adds to them at most (TLS 1.2 with explicit nonces: 29).
  static constexpr size_t kRecordBytes = SSL3_RT_MAX_PLAIN_LENGTH;
  static constexpr size_t kRecordOverhead = 64;

  enum class Step : uint8_t {
    kDone,
    kReceive,  // needs more from the peer; send output() first
    kSend,     // the socket is full
    kWait,     // A revocation list is being loaded. Send output(), and repeat the step later.
    kFailed,   // see failure(); output() has an alert for the peer
  };

  // How much one key may encrypt: 2^24.5 records with AES-GCM (RFC 8446, 5.5).
  static constexpr uint64_t kRecordsPerKey = uint64_t{1} << 24;

  // may_offload: the kernel has TLS, and `socket` is one of the kernel's.
  TlsSession(std::shared_ptr<const TlsContext> context, SocketFd socket, bool may_offload,
             uint64_t records_per_key = kRecordsPerKey);
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;
  ~TlsSession();

  bool is_client() const { return context_->is_client(); }
  // A client calls this before the handshake. It sends a name, but not an IP address, as SNI. With `verify_host_name`
  // the server's certificate must be issued for `host`. Returns false if `host` is not valid.
  [[nodiscard]] bool expect_server(std::string host, bool verify_host_name);

  // A step of it; any thread may compute it while nobody else uses the session.
  Step handshake();
  // Why it failed, in OpenSSL's words; empty when the peer just went away.
  std::string_view failure() const { return failure_; }
  int failure_reason() const { return failure_reason_; }  // as ERR_GET_REASON gives it; 0: none
  // Returns -EPROTO, except that a client gets -ECONNABORTED if a new connection may well succeed.
  // That holds for a corrupt record, the alert internal_error, and any error after the server's first data.
  int failure_code() const;
  // Returns failure() with the result of the certificate check and with advice.
  std::string explain_failure() const;
  bool offloaded() const { return offloaded_; }
  std::optional<DirectSocket> direct_socket() const;

  // Cipher text from the peer; it stays where it is until it is all read.
  void feed(Bytes received) { input_ = received; }
  bool is_fed() const { return !input_.empty(); }
  // Plain bytes: as many as there are and `into` takes; 0: the peer has finished; -EAGAIN: more cipher text is needed;
  // failure_code(): it broke the protocol or sent an alert.
  int64_t read(MutableBytes into);
  // When read() has nothing: how many bytes it has to be fed with at the least to give so many.
  uint32_t least_input_for(uint32_t plain_bytes) const;
  // read() would have something to tell without being fed.
  bool has_plain() const { return end_.has_value() || SSL_pending(ssl_.get()) > 0; }
  // What the peer gets has to be encrypted with new keys, because it asked for them or the kernel has used up the old
  // ones with the `sent` bytes. read() must not be called until update_kernel_keys() has succeeded.
  bool needs_new_keys(uint64_t sent) const {
    return offloaded_ && (asked_for_keys_ || (sent_before_ + sent) / kRecordBytes >= records_per_key_ * key_period_);
  }
  // If needs_new_keys(), OpenSSL sends a KeyUpdate and passes the next keys to the kernel. Returns 0 on success,
  // -EAGAIN while the socket is full, -EKEYEXPIRED if the old keys must stay, and -EPIPE if nothing more may be sent.
  [[nodiscard]] int update_kernel_keys(uint64_t sent);
  // A peer may change its key while it reads a long response, and the owner may read all those updates only afterwards.
  // The `sent` bytes of the current sender therefore earn updates beyond kMostKeyUpdates. Call this before read().
  void earn_key_updates(uint64_t sent);
  // Another sender goes on, whose count begins at 0.
  void sender_changes(uint64_t sent) { sent_before_ += sent; }

  // Encrypts all of `plain` into `into`, which has room for it; nullopt: the session has failed.
  std::optional<CipherText> encrypt(Bytes plain, MutableBytes into);
  // Puts back what of a cipher text the socket did not take.
  void keep(Bytes unsent) { output_.assign(unsent.begin(), unsent.end()); }
  // To be sent before anything else.
  CipherText output() const { return CipherText(Bytes(output_).subspan(output_sent_)); }
  bool has_output() const { return output_sent_ < output_.size(); }
  void output_sent(size_t bytes);
  // Says that nothing follows, once. False: the socket, to which OpenSSL writes while the kernel encrypts, is full;
  // to be called again.
  bool close();

  SSL* ssl() const { return ssl_.get(); }

 private:
  static constexpr size_t kMostOutput = 256 * 1024;
  // OpenSSL takes memory for all of a client's first message as soon as its length is known.
  static constexpr uint32_t kLongestHello = 16 * 1024;
  static constexpr size_t kHelloHead = 9;  // of the record: 5 bytes; type and length of the message: 4
  // With no plain byte received or encrypted between them. Each costs the broker as much as 100 KiB of records.
  static constexpr int kMostKeyUpdates = 8;
  static constexpr uint64_t kBytesPerKeyUpdate = 128 * 1024;
  static constexpr uint64_t kMaxSpareKeyUpdates = 256;

  static const BIO_METHOD* memory_method();
  static int on_bio_read(BIO* bio, char* into, size_t size, size_t* got);
  static int on_bio_write(BIO* bio, const char* data, size_t size, size_t* written);
  static long on_bio_control(BIO* bio, int command, long number, void* pointer);
  static void on_message(int written, int version, int type, const void* data, size_t size, SSL* ssl, void* self);

  BIO* make_memory_bio();
  void look_at_hello(Bytes received);
  void count_records(size_t plain_bytes);
  void finish_handshake();
  void erase_key_shares();
  Step check_revocation();
  void note_revocation();
  void note_end(int error);
  void note_failure();

  std::shared_ptr<const TlsContext> context_;
  std::unique_ptr<SSL, FreeWith<SSL_free>> ssl_;
  SocketFd socket_;
  uint64_t records_per_key_;
  uint64_t records_ = 0;        // with the current key
  uint64_t sent_before_ = 0;    // bytes that earlier senders gave to the kernel
  bool told_end_ = false;
  bool has_read_plain_ = false;
  bool offloaded_ = false;
  bool asked_for_keys_ = false;
  int key_updates_ = 0;
  uint32_t spare_key_updates_ = 0;
  uint32_t key_period_ = 1;          // The kernel's keys expire at this multiple of records_per_key_.
  uint64_t earned_key_updates_ = 0;  // It counts those that were used or exceeded the maximum too.
  std::array<uint8_t, kHelloHead> hello_{};
  size_t hello_size_ = 0;
  bool refused_ = false;        // nothing more of the peer is looked at
  Bytes input_;
  MutableBytes into_;           // of encrypt(), while it runs
  size_t into_used_ = 0;
  std::vector<uint8_t> output_;
  size_t output_sent_ = 0;
  std::optional<int> end_;      // what read() says from now on
  std::string_view failure_;
  int failure_reason_ = 0;
};

}  // namespace pelton
