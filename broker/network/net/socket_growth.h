// Lets the socket buffers of a few busy, distant clients grow beyond the small size that a low memory limit sets.
//
// A socket carries at most one buffer of data per round trip. See docs/design/connections.md, "Socket buffers".
//
// A connection that transfers 16 KiB per round trip of at least 0.25 ms gets one large buffer, for its busier
// direction. The buffer shrinks after 10 s without such traffic, once its data has drained. The small size is set after
// accept, because the handshake fixes the window scale from the size at that time.
//
// SO_RCVBUF and SO_SNDBUF turn autotuning off, and net.core.rmem_max and wmem_max bound them. A receive buffer is
// therefore unlocked with SO_BUF_LOCK, which exists from Linux 5.15 on, while SO_RCVLOWAT enlarges it. A send buffer
// stays unlocked if net.ipv4.tcp_wmem keeps it within its part of the budget.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "broker/network/net/connection_load.h"
#include "reactor/core/loop.h"

namespace pelton::broker {

struct BrokerConfig;

// The broker's budget for large socket buffers. Any shard may use it.
class SocketBudget {
 public:
  static constexpr int kBufferBytes = 4 << 20;

  explicit SocketBudget(const BrokerConfig& config);

  [[nodiscard]] int free_buffers() const { return free_.load(std::memory_order_relaxed); }

 private:
  friend class GrownBuffer;

  [[nodiscard]] bool reserve();

  // These are 0 if the buffer is autotuned or has a size that the operator has set.
  int small_receive_bytes_;
  int small_send_bytes_;
  bool send_autotuning_fits_ = false;
  std::atomic<int> free_{0};
};

// One large buffer of a socket, for the direction with more traffic. Destroy it before the socket is closed.
class GrownBuffer {
 public:
  // Returns the lowest round-trip time that the kernel has seen on the socket, or 0.
  static uint64_t round_trip_ns(SocketFd socket);
  // Returns whether try_grow() can succeed. It makes no system call.
  static bool may_grow(const SocketBudget& budget, const Traffic& traffic);
  // Returns null unless the small buffer limits the traffic and the budget has room. No receive may be pending.
  static std::unique_ptr<GrownBuffer> try_grow(SocketBudget& budget, SocketFd socket, const Traffic& traffic,
                                               uint64_t round_trip_ns);
  ~GrownBuffer() { release(); }
  GrownBuffer(const GrownBuffer&) = delete;
  GrownBuffer& operator=(const GrownBuffer&) = delete;

  // While it is attached to a loop, the buffer shrinks when the traffic no longer needs it.
  void attach(Loop& loop);
  void detach() { timer_.unlink(); }
  void note(const Traffic& traffic);
  [[nodiscard]] bool has_shrunk() const { return budget_ == nullptr; }

 private:
  GrownBuffer(SocketBudget& budget, SocketFd socket, bool sends, uint64_t round_trip_ns)
      : budget_(&budget), socket_(socket), sends_(sends), round_trip_ns_(round_trip_ns) {}

  void shrink();
  void release();

  SocketBudget* budget_;
  SocketFd socket_;
  bool sends_;
  uint64_t round_trip_ns_;
  Loop* loop_ = nullptr;
  Timer timer_ = Timer::bind<&GrownBuffer::shrink>(this);
};

}  // namespace pelton::broker
