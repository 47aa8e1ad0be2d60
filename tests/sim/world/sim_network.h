// SimNetwork: ports, listeners and connections between test clients and simulated brokers.
//
// Owner: the run. Lifetime: outlives the Ios and clients that use it.
// Several listeners may share a port (SO_REUSEPORT): a new connection goes to one of them, as drawn.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "reactor/core/io.h"
#include "tests/sim/world/sim_connection.h"
#include "tests/sim/world/sim_disk.h"
#include "tests/sim/world/world.h"

namespace pelton::sim {

// Machine 0 runs the clients, and the broker of a single-node simulation.
using MachineId = int32_t;

class SimNetwork {
 public:
  using ConnectionPtr = std::shared_ptr<SimConnection>;

  struct Listener {
    SocketAddress address;
    size_t backlog = 0;
    std::deque<ConnectionPtr> waiting;  // connected, not accepted
    std::function<void()> changed;
  };

  // The chances that an outbound connection attempt or a name lookup goes wrong.
  struct Faults {
    double black_hole = 0;
    double slow_connect = 0;
    double slow_lookup = 0;
    double failed_lookup = 0;
  };

  // Linux ends an unanswered connection attempt after this time, with its default of 6 SYN retries.
  static constexpr uint64_t kConnectTimeoutNs = 127 * kSecond;

  Faults faults;

  explicit SimNetwork(World& world) : world_(world) {}

  // A port belongs to machine 0 unless it is assigned here.
  void assign_port(uint16_t port, MachineId machine) { machines_[port] = machine; }

  // --- the broker's side ---
  // Port 0 picks one.
  Result<SocketFd> listen(const SocketAddress& address, int backlog);
  Listener& listener(SocketFd fd);
  bool is_listener(SocketFd fd) const { return listeners_.contains(fd); }
  void close_listener(SocketFd fd);
  SocketFd next_fd() { return next_fd_++; }
  // Connected sockets of the broker's process, by descriptor; each is used by one shard at a time.
  SocketFd accepted(const ConnectionPtr& connection);
  // nullptr: not open.
  ConnectionPtr served(SocketFd fd) const;
  // `leave` runs when another shard takes the socket over.
  void used_by(SocketFd fd, const void* shard, std::function<void()> leave);
  void closed(SocketFd fd) { served_.erase(fd); }

  // --- the clients' side ---
  // A connection under way: sends at once, breaks when nobody listens.
  ConnectionPtr connect(uint16_t port);
  // Starts a connection with a handshake, as connect(2) does. A listener must have both the host and the port.
  Result<ConnectionPtr> dial(const SocketAddress& address, MachineId from = 0);
  // Returns the addresses of a name, or none if the lookup fails. A numeric address resolves to itself.
  std::vector<std::string> look_up(const std::string& name);
  uint64_t lookup_delay_ns();
  void add_name(const std::string& name, std::vector<std::string> addresses) { names_[name] = std::move(addresses); }

  // --- faults ---
  // Connection attempts to this host get no response.
  void add_black_hole(const std::string& host) { black_holes_.insert(host); }
  // Returns an open connection that was started by dial(), or null if there is none.
  ConnectionPtr any_dialed();
  // Breaks one connection, as drawn, or the way between its ends.
  void break_one();
  // Delays all bytes in one direction, and dial() in both, until each block() has had its unblock().
  void block(MachineId from, MachineId to);
  void unblock(MachineId from, MachineId to);
  // Sets the time that bytes need in each direction between two machines.
  void set_delay(MachineId one, MachineId other, uint64_t delay_ns);
  // Limits the bytes from one machine to another, for each connection or for all together. A rate of 0 is no limit.
  void set_bandwidth(MachineId from, MachineId to, uint64_t bytes_per_second, bool shared);
  // Resets the connections that `from` has opened to `to`, and refuses new ones until each call has been undone.
  void reject(MachineId from, MachineId to);
  void stop_rejecting(MachineId from, MachineId to);
  // The process with the machine's listeners and served connections is gone.
  void crash(CrashKind kind, MachineId machine = 0);

 private:
  struct Path {
    std::weak_ptr<SimConnection> connection;
    MachineId client;
    MachineId server;
  };

  MachineId machine_of(const SocketAddress& address) const;
  void apply_blocks(const Path& path);
  void apply_blocks();
  void apply_links(const Path& path);
  void send_syn(const ConnectionPtr& connection, MachineId from);
  ConnectionPtr new_connection(SocketAddress server, MachineId from);
  // Returns whether a listener has taken the connection.
  bool arrive(const ConnectionPtr& connection);

  struct Served {
    ConnectionPtr connection;
    const void* shard = nullptr;
    std::function<void()> leave;
  };

  World& world_;
  std::map<SocketFd, Listener> listeners_;
  std::map<SocketFd, Served> served_;
  std::vector<std::weak_ptr<SimConnection>> dialed_;
  std::map<std::string, std::vector<std::string>> names_;
  std::set<std::string> black_holes_;
  std::map<uint16_t, MachineId> machines_;
  std::multiset<std::pair<MachineId, MachineId>> blocks_;
  std::multiset<std::pair<MachineId, MachineId>> rejections_;
  std::map<std::pair<MachineId, MachineId>, uint64_t> delays_;  // The lower id comes first.
  std::map<std::pair<MachineId, MachineId>, std::function<std::shared_ptr<SimLink>()>> links_;
  std::vector<Path> paths_;  // It has the connections between different machines.
  uint64_t next_connection_ = 1;
  SocketFd next_fd_ = 1'000'000;  // far from the disk's descriptors: mixing them up shows
  uint16_t next_port_ = 40'000;
};

}  // namespace pelton::sim
