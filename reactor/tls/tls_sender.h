// TlsSender: the SendQueue of a TLS connection that the kernel does not encrypt.
//
// What waits is put together into full records whatever it is made of, several of them are encrypted at a time and
// leave in one send. File ranges are read from the page cache into the memory that is encrypted; others are fetched
// off the shard's path first. Buffers are the shard's and are held during a step only; what a full socket did not take
// is kept in memory of its size.
//
// It has a CipherSocket, which takes nothing but what a TlsSession has encrypted.
//
// Owner, lifetime, invariants: SendQueue's. The session outlives it.
//
// Sending several records together costs a copy, because OpenSSL 3.0 encrypts into its own one-record buffer, but saves
// a system call per record. More than kRecords would save a little CPU time, but every connection with a full socket
// keeps the unsent part in memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "reactor/net/send_queue.h"
#include "reactor/tls/tls_session.h"

namespace pelton {

class CipherSocket {
 public:
  CipherSocket(Io& io, SocketFd socket) : io_(io), socket_(socket) {}
  // Bytes that the socket took, -EAGAIN, or another negative errno.
  int64_t send(CipherText text);
  // The session's own output, all of it or what the socket takes; result: 0 when nothing is left, or as above.
  int64_t send_output(TlsSession& session);

 private:
  Io& io_;
  SocketFd socket_;
};

class TlsSender final : public SendQueue {
 public:
  TlsSender(Loop& loop, SocketFd socket, TlsSession& session, const SendOptions& options);

  // Sends what the session has to say beside answers, unless the socket is waited for: then it goes before them.
  void send_messages();

 private:
  static constexpr size_t kRecords = 7;  // Encrypted and sent at once. They fill a pooled buffer of 128 KiB.
  static constexpr size_t kPlain = kRecords * TlsSession::kRecordBytes;
  // One record more for what the session may add: an answer to new keys.
  static constexpr size_t kCipher = kPlain + (kRecords + 1) * TlsSession::kRecordOverhead;
  static constexpr uint64_t kLoadChunk = 1 << 20;

  bool step() override;
  bool send_rest();
  bool encrypt_and_send(Bytes plain);
  Bytes large_front();
  size_t gather(MutableBytes into);
  size_t copy_from(const SendPiece& piece, Bytes buffered, MutableBytes into);
  size_t copy_range(const SendPiece& piece, MutableBytes into);

  TlsSession& session_;
  CipherSocket socket_;
  size_t encrypted_ = 0;  // plain bytes of the first pieces whose cipher text the session still has
};

}  // namespace pelton
