// SimConnection: one TCP connection of the simulated network: two ends, a bounded buffer each way, bytes
// that take their time, ends that finish, break or fall silent.
//
// Owner: shared by its two ends and by the events under way on it. One thread.
// Invariant: bytes arrive in the order in which they were sent; after a reset nothing arrives.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <sys/uio.h>

#include "reactor/base/bytes.h"
#include "reactor/core/io.h"
#include "tests/sim/world/sim_disk.h"
#include "tests/sim/world/world.h"

namespace pelton::sim {

enum class Side : uint8_t { kClient = 0, kServer = 1 };
inline Side other(Side side) { return side == Side::kClient ? Side::kServer : Side::kClient; }

// One direction of a link with a limited rate. Connections that share it wait in one queue.
struct SimLink {
  uint64_t bytes_per_second = 0;
  uint64_t free_ns = 0;
};

class SimConnection : public std::enable_shared_from_this<SimConnection> {
 public:
  SimConnection(World& world, uint64_t id, SocketAddress client, SocketAddress server);

  uint64_t id() const { return id_; }
  const SocketAddress& address(Side side) const { return end(side).address; }

  // Between these two calls the client's end is neither writable nor readable. `error` is 0 or an errno.
  void begin_connect() { connecting_ = true; }
  void end_connect(int error);
  bool connecting() const { return connecting_; }
  int connect_error() const { return connect_error_; }

  // Bytes taken (maybe fewer than given), -EAGAIN when the buffer is full, -EPIPE, -ECONNRESET.
  int64_t send(Side from, const iovec* pieces, int count);
  // Bytes received (maybe fewer than there are), 0 = the peer has finished, -EAGAIN, -ECONNRESET.
  int64_t recv(Side at, MutableBytes into);
  // Whether send or recv would say something else than -EAGAIN.
  bool writable(Side side) const;
  bool readable(Side side) const;
  size_t room(Side from) const;

  // No more bytes come from this side; those under way still arrive.
  void finish(Side side);
  // Nor does this side take any: what still arrives breaks the other end.
  void close(Side side);
  // The connection breaks: at once on this side, a little later on the other one.
  void reset(Side side);
  bool broken(Side side) const { return end(side).broken; }
  bool closed(Side side) const { return end(side).closed; }
  // The machine of this side is gone without a word.
  void vanish(Side side);
  // The process of this side ends without closing its socket.
  void crash(Side side, CrashKind kind);
  // The way between the two is lost without a word: nothing arrives any more, and neither end is told.
  void cut() { cut_ = true; }
  // Requests still reach the server, but nothing reaches the client any more.
  void drop_responses() { drops_responses_ = true; }
  // While it is set, everything that is sent to this side waits, as it does while TCP retransmits.
  void set_blocked(Side to, bool blocked);
  // Adds this time to each direction. The buffers then grow, as TCP's do on a long link.
  void set_delay(uint64_t delay_ns);
  // The link may be null.
  void set_link(Side to, std::shared_ptr<SimLink> link) { end(to).link = std::move(link); }
  bool unread(Side side) const { return !end(side).arrived.empty(); }

  // Called when an end may have become readable or writable.
  void watch(Side side, std::function<void()> changed) { end(side).changed = std::move(changed); }
  void unwatch(Side side) { end(side).changed = nullptr; }

 private:
  struct End {
    SocketAddress address;
    std::string arrived;         // sent by the other side
    size_t under_way = 0;        // bytes to this end that have not arrived
    size_t capacity = 0;         // of both together
    uint64_t last_arrival_ns = 0;
    std::shared_ptr<SimLink> link;
    bool peer_finished = false;  // and everything has arrived
    bool finished = false;
    bool closed = false;
    bool broken = false;
    bool gone = false;
    bool blocked = false;
    std::vector<std::function<void()>> held;  // These deliveries wait until the end is unblocked.
    std::function<void()> changed;
  };
  End& end(Side side) { return ends_[static_cast<size_t>(side)]; }
  const End& end(Side side) const { return ends_[static_cast<size_t>(side)]; }

  // Runs `event` when what was sent before has arrived at `to`.
  void deliver(Side to, std::function<void()> event);
  void run_or_hold(Side to, const std::function<void()>& event);
  void arrive(Side to, const std::string& bytes);
  void break_end(Side side);
  void notify(Side side);

  World& world_;
  uint64_t id_;
  uint64_t delay_ns_ = 0;
  bool cut_ = false;
  bool drops_responses_ = false;
  bool connecting_ = false;
  int connect_error_ = 0;
  End ends_[2];
};

}  // namespace pelton::sim
