#include "broker/network/net/socket_growth.h"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <fstream>
#include <utility>

#include "broker/core/config/broker_config.h"
#include "broker/core/config/resources.h"
#include "broker/network/net/socket_queues.h"

namespace pelton::broker {
namespace {

// A small buffer carries 200 MiB/s over a shorter round trip.
constexpr uint64_t kMinGrowthRoundTripNs = 250'000;
// This is 1/4 of a small buffer, because a consumer also spends round trips on its requests.
constexpr uint64_t kBusyBytesPerRoundTrip = 16 * 1024;
// The kernel cannot take back a window that it has advertised, so the first burst after shrinking may lose packets.
constexpr uint64_t kShrinkAfterNs = 10'000'000'000;

// SO_BUF_LOCK and its flags are missing from the headers before Linux 5.15.
constexpr int kSoBufLock = 72;
constexpr int kSendBufferLock = 1;
constexpr int kReceiveBufferLock = 2;

bool set_socket_int(SocketFd socket, int name, int value, int level = SOL_SOCKET) {
  return ::setsockopt(socket, level, name, &value, sizeof value) == 0;
}

int socket_int(SocketFd socket, int name) {
  int value = 0;
  socklen_t size = sizeof value;
  return ::getsockopt(socket, SOL_SOCKET, name, &value, &size) == 0 ? value : -1;
}

bool set_buffer_lock(SocketFd socket, int flag, bool locked) {
  const int locks = socket_int(socket, kSoBufLock);
  return locks >= 0 && set_socket_int(socket, kSoBufLock, locked ? locks | flag : locks & ~flag);
}

// The kernel doubles the size for its overhead. SO_RCVBUF alone does not change the largest window of a connection.
void set_receive_window(SocketFd socket, int bytes) {
  set_socket_int(socket, SO_RCVBUF, bytes);
  set_socket_int(socket, TCP_WINDOW_CLAMP, bytes, IPPROTO_TCP);
}

// net.core.rmem_max, which is often 208 KiB, bounds SO_RCVBUF. It does not bound SO_RCVLOWAT, which enlarges an
// unlocked buffer and its window until they hold the low-water mark (tcp_set_rcvlowat in net/ipv4/tcp.c).
void grow_receive_buffer(SocketFd socket) {
  constexpr int kWindowBytes = SocketBudget::kBufferBytes / 2;
  if (set_buffer_lock(socket, kReceiveBufferLock, false)) {
    set_socket_int(socket, SO_RCVLOWAT, kWindowBytes);
    set_socket_int(socket, SO_RCVLOWAT, 1);
    if (set_buffer_lock(socket, kReceiveBufferLock, true) &&
        socket_int(socket, SO_RCVBUF) <= SocketBudget::kBufferBytes)
      return;
  }
  set_receive_window(socket, kWindowBytes);
}

// net.core.wmem_max bounds SO_SNDBUF, but not autotuning.
void grow_send_buffer(SocketFd socket, bool autotuning_fits) {
  set_socket_int(socket, SO_SNDBUF, SocketBudget::kBufferBytes / 2);
  if (autotuning_fits) set_buffer_lock(socket, kSendBufferLock, false);
}

bool send_autotuning_fits() {
  std::ifstream sizes("/proc/sys/net/ipv4/tcp_wmem");
  int64_t minimum = 0;
  int64_t initial = 0;
  int64_t maximum = 0;
  return sizes >> minimum >> initial >> maximum && maximum <= SocketBudget::kBufferBytes;
}

bool mostly_sends(const Traffic& traffic) { return traffic.sent_bytes > traffic.received_bytes; }

bool needs_large_buffer(const Traffic& traffic, bool sends, uint64_t round_trip_ns) {
  const uint64_t round_trips = std::max<uint64_t>(traffic.duration_ns / round_trip_ns, 1);
  return (sends ? traffic.sent_bytes : traffic.received_bytes) / round_trips >= kBusyBytesPerRoundTrip;
}

}  // namespace

SocketBudget::SocketBudget(const BrokerConfig& config)
    : small_receive_bytes_(is_derived(config, "socket.receive.buffer.bytes") ? config.socket_receive_buffer_bytes : 0),
      small_send_bytes_(is_derived(config, "socket.send.buffer.bytes") ? config.socket_send_buffer_bytes : 0) {
  if (small_receive_bytes_ == 0 && small_send_bytes_ == 0) return;
  send_autotuning_fits_ = send_autotuning_fits();
  free_ = static_cast<int>(config.memory_bytes / 16 / kBufferBytes);
}

bool SocketBudget::reserve() {
  int left = free_buffers();
  while (left > 0) {
    if (free_.compare_exchange_weak(left, left - 1, std::memory_order_relaxed)) return true;
  }
  return false;
}

uint64_t GrownBuffer::round_trip_ns(SocketFd socket) {
  tcp_info info{};
  socklen_t size = sizeof info;
  if (::getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) != 0 || info.tcpi_min_rtt == UINT32_MAX) return 0;
  return uint64_t{info.tcpi_min_rtt} * 1000;
}

bool GrownBuffer::may_grow(const SocketBudget& budget, const Traffic& traffic) {
  return std::max(traffic.sent_bytes, traffic.received_bytes) >= kBusyBytesPerRoundTrip && budget.free_buffers() > 0 &&
         (mostly_sends(traffic) ? budget.small_send_bytes_ : budget.small_receive_bytes_) > 0;
}

std::unique_ptr<GrownBuffer> GrownBuffer::try_grow(SocketBudget& budget, SocketFd socket, const Traffic& traffic,
                                                   uint64_t round_trip_ns) {
  const bool sends = mostly_sends(traffic);
  if (!may_grow(budget, traffic) || round_trip_ns < kMinGrowthRoundTripNs) return nullptr;
  if (!needs_large_buffer(traffic, sends, round_trip_ns) || !budget.reserve()) return nullptr;
  if (sends) {
    grow_send_buffer(socket, budget.send_autotuning_fits_);
  } else {
    grow_receive_buffer(socket);
  }
  return std::unique_ptr<GrownBuffer>(new GrownBuffer(budget, socket, sends, round_trip_ns));
}

void GrownBuffer::attach(Loop& loop) {
  loop_ = &loop;
  if (!has_shrunk()) loop.timers().start(timer_, loop.now_ns() + kShrinkAfterNs);
}

void GrownBuffer::note(const Traffic& traffic) {
  if (needs_large_buffer(traffic, sends_, round_trip_ns_)) attach(*loop_);
}

void GrownBuffer::shrink() {
  // A smaller size would not free the data that is queued.
  if (sends_ ? unacknowledged_bytes(socket_) > budget_->small_send_bytes_ : !has_nothing_to_read(socket_)) {
    return attach(*loop_);
  }
  if (sends_) {
    set_socket_int(socket_, SO_SNDBUF, budget_->small_send_bytes_);
  } else {
    set_receive_window(socket_, budget_->small_receive_bytes_);
  }
  release();
}

void GrownBuffer::release() {
  if (!has_shrunk()) std::exchange(budget_, nullptr)->free_.fetch_add(1, std::memory_order_relaxed);
}

}  // namespace pelton::broker
