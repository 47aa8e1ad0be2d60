// A connection of the load generator, plain or TLS, on the reactor's Io. It sends requests without waiting for their
// responses. A KafkaClient does the setup, and then only encodes and decodes. The connection belongs to the thread that
// polls the Io, and must outlive the Io's last poll.
//
// The client library's Connection would change the load. It copies every batch, and it merges the requests of one loop
// iteration into one write, which makes them cheaper for the broker than they are for the raw program. It also needs a
// Loop, whose timers have a resolution of 1 ms, while the open loop sends on a schedule of microseconds.
#pragma once

#include <cstdint>
#include <vector>

#include "bench/load/client/kafka_client.h"
#include "reactor/core/io.h"

namespace pelton::bench {

class PipelinedConnection {
 public:
  // Gets every answer in order: the frame without its size, a view until the call returns.
  class Reader {
   public:
    virtual ~Reader() = default;
    virtual void on_answer(PipelinedConnection& from, Bytes frame) = 0;
  };

  PipelinedConnection(Io& io, const Endpoint& endpoint, Reader& reader) : io_(io), reader_(reader), client_(endpoint) {}
  PipelinedConnection(const PipelinedConnection&) = delete;

  // Until begin() it may ask and answer by itself; later it is for encoding and decoding alone.
  KafkaClient& client() { return client_; }
  void begin();
  // Copies what the kernel does not take at once.
  void send(MutableBytes frame);
  // No answer will come any more: ends what is pending. Poll until ended().
  void end();
  bool ended() const { return !receive_.done.pending() && !writable_.done.pending(); }

 private:
  void receive();
  void on_received(int32_t result);
  void decrypt(Bytes received);
  void hand_over(Bytes stream);
  void write(Bytes bytes);
  void on_writable(int32_t result);

  Io& io_;
  Reader& reader_;
  KafkaClient client_;
  Ssl tls_;
  std::vector<uint8_t> encrypted_;  // received
  std::vector<uint8_t> plain_;      // an answer that is not whole yet is at its beginning
  size_t held_ = 0;                 // bytes in plain_
  std::vector<uint8_t> unsent_;
  bool ending_ = false;
  RecvOp receive_{Completion::bind<&PipelinedConnection::on_received>(this)};
  Op writable_{Completion::bind<&PipelinedConnection::on_writable>(this)};
};

}  // namespace pelton::bench
