// Closes stalled connections while other clients need the receive buffers or the request memory that they hold. The
// connection that holds the most goes first. If the buffers are held by requests that wait for a stalled party, it
// opens the pool's overdraft. Nothing is scanned unless memory is short.
//
// The shard's ConnectionSet owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "broker/core/request/request_memory.h"
#include "broker/network/net/connection.h"
#include "broker/network/net/receive_pool.h"
#include "reactor/base/intrusive_list.h"
#include "reactor/core/buffer_pool.h"
#include "reactor/core/loop.h"

namespace pelton::broker {

class MemoryShedding {
 public:
  using Connections = IntrusiveList<Connection, ConnectionTag>;

  MemoryShedding(Loop& loop, Connections& connections, const BufferPool& frames, ReceivePool& pool,
                 const RequestMemory& requests)
      : loop_(loop), connections_(connections), frames_(frames), pool_(pool), requests_(requests) {}

  // Reports that a connection waits for a receive buffer or that the request memory is exhausted.
  void on_shortage();
  // Reports that a request did not fit into the remaining request memory. Its client will probably retry.
  void on_rejected_request();
  // Reports bytes that have arrived for a request that is large or has waited for a buffer.
  void on_buffer_progress(size_t bytes);

 private:
  struct Holder {
    size_t bytes;
    Connection* connection;
  };

  void scan();
  void free_receive_buffers();
  void adjust_overdraft(bool frames_short);
  void free_request_memory();
  // Returns whether it closed any connection.
  static bool close_largest(std::vector<Holder>& holders, size_t budget, const char* why);

  Loop& loop_;
  Connections& connections_;
  const BufferPool& frames_;
  ReceivePool& pool_;
  const RequestMemory& requests_;
  uint64_t retry_expected_until_ns_ = 0;
  size_t buffer_progress_bytes_ = 0;  // The progress since queue_moved_ns_.
  uint64_t queue_moved_ns_ = 0;
  Timer timer_ = Timer::bind<&MemoryShedding::scan>(this);
};

}  // namespace pelton::broker
