#include "tests/sim/world/sim_network.h"

#include <algorithm>
#include <cerrno>
#include <iterator>
#include <utility>

#include <arpa/inet.h>

#include "reactor/base/check.h"

namespace pelton::sim {
namespace {

bool is_numeric_host(const std::string& host) {
  in6_addr parsed{};
  return ::inet_pton(AF_INET, host.c_str(), &parsed) == 1 || ::inet_pton(AF_INET6, host.c_str(), &parsed) == 1;
}

}  // namespace

Result<SocketFd> SimNetwork::listen(const SocketAddress& address, int backlog) {
  SocketFd fd = next_fd();
  Listener& made = listeners_[fd];
  made.address = address;
  if (made.address.host.empty()) made.address.host = "127.0.0.1";
  if (address.port == 0) made.address.port = next_port_++;
  made.backlog = static_cast<size_t>(std::max(backlog, 1));
  return fd;
}

SimNetwork::Listener& SimNetwork::listener(SocketFd fd) {
  auto found = listeners_.find(fd);
  CHECK(found != listeners_.end(), "not a listener");
  return found->second;
}

void SimNetwork::close_listener(SocketFd fd) {
  for (const ConnectionPtr& connection : listener(fd).waiting) connection->reset(Side::kServer);
  listeners_.erase(fd);
}

SimNetwork::ConnectionPtr SimNetwork::new_connection(SocketAddress server, MachineId from) {
  uint64_t id = next_connection_++;
  SocketAddress client{"10.0.0." + std::to_string(1 + id % 250),
                       static_cast<uint16_t>(20'000 + id % 20'000)};
  MachineId to = machine_of(server);
  auto connection = std::make_shared<SimConnection>(world_, id, std::move(client), std::move(server));
  if (from != to) apply_blocks(paths_.emplace_back(Path{connection, from, to}));
  if (from != to) apply_links(paths_.back());
  return connection;
}

MachineId SimNetwork::machine_of(const SocketAddress& address) const {
  auto found = machines_.find(address.port);
  return found == machines_.end() ? 0 : found->second;
}

void SimNetwork::block(MachineId from, MachineId to) {
  blocks_.emplace(from, to);
  apply_blocks();
}

void SimNetwork::unblock(MachineId from, MachineId to) {
  CHECK(!blocks_.extract({from, to}).empty(), "the direction is blocked");
  apply_blocks();
}

void SimNetwork::set_delay(MachineId one, MachineId other, uint64_t delay_ns) {
  delays_[std::minmax(one, other)] = delay_ns;
  apply_blocks();
}

void SimNetwork::set_bandwidth(MachineId from, MachineId to, uint64_t bytes_per_second, bool shared) {
  const auto link = bytes_per_second > 0 ? std::make_shared<SimLink>(SimLink{bytes_per_second}) : nullptr;
  links_[{from, to}] = [=] { return shared || !link ? link : std::make_shared<SimLink>(*link); };
  for (const Path& path : paths_) apply_links(path);
}

void SimNetwork::apply_links(const Path& path) {
  const ConnectionPtr connection = path.connection.lock();
  const auto up = links_.find({path.client, path.server});
  const auto down = links_.find({path.server, path.client});
  if (connection && up != links_.end()) connection->set_link(Side::kServer, up->second());
  if (connection && down != links_.end()) connection->set_link(Side::kClient, down->second());
}

void SimNetwork::reject(MachineId from, MachineId to) {
  rejections_.emplace(from, to);
  for (const Path& path : std::vector(paths_)) {
    ConnectionPtr connection = path.connection.lock();
    if (connection && path.client == from && path.server == to) connection->reset(Side::kServer);
  }
}

void SimNetwork::stop_rejecting(MachineId from, MachineId to) {
  CHECK(!rejections_.extract({from, to}).empty(), "the direction is rejected");
}

void SimNetwork::apply_blocks() {
  std::erase_if(paths_, [](const Path& path) { return path.connection.expired(); });
  for (const Path& path : std::vector(paths_)) apply_blocks(path);
}

void SimNetwork::apply_blocks(const Path& path) {
  ConnectionPtr connection = path.connection.lock();
  if (!connection) return;
  connection->set_blocked(Side::kServer, blocks_.contains({path.client, path.server}));
  connection->set_blocked(Side::kClient, blocks_.contains({path.server, path.client}));
  const auto delay = delays_.find(std::minmax(path.client, path.server));
  if (delay != delays_.end()) connection->set_delay(delay->second);
}

SimNetwork::ConnectionPtr SimNetwork::connect(uint16_t port) {
  ConnectionPtr connection = new_connection({"127.0.0.1", port}, 0);
  world_.after(world_.latency(20 * kMicro, 2 * kMilli), [this, connection] {
    if (!connection->broken(Side::kClient) && !arrive(connection)) connection->reset(Side::kServer);
  });
  return connection;
}

Result<SimNetwork::ConnectionPtr> SimNetwork::dial(const SocketAddress& address, MachineId from) {
  if (!is_numeric_host(address.host)) return sys_error(EINVAL);
  ConnectionPtr connection = new_connection(address, from);
  connection->begin_connect();
  dialed_.push_back(connection);
  if (black_holes_.contains(address.host) || world_.chance(faults.black_hole)) {
    world_.count(Fault::kBlackHole);
    world_.after(kConnectTimeoutNs, [connection] { connection->end_connect(ETIMEDOUT); });
    return connection;
  }
  uint64_t delay_ns = world_.chance(faults.slow_connect) ? world_.between(100 * kMilli, 3 * kSecond)
                                                         : world_.latency(20 * kMicro, 2 * kMilli);
  world_.after(delay_ns, [this, connection, from] { send_syn(connection, from); });
  return connection;
}

void SimNetwork::send_syn(const ConnectionPtr& connection, MachineId from) {
  if (!connection->connecting()) return;
  MachineId to = machine_of(connection->address(Side::kServer));
  if (blocks_.contains({from, to}) || blocks_.contains({to, from}))
    return world_.after(kSecond, [this, connection, from] { send_syn(connection, from); });
  int error = !rejections_.contains({from, to}) && arrive(connection) ? 0 : ECONNREFUSED;
  if (error != 0) world_.count(Fault::kRefusal);
  world_.after(world_.latency(20 * kMicro, 2 * kMilli), [connection, error] { connection->end_connect(error); });
}

SimNetwork::ConnectionPtr SimNetwork::any_dialed() {
  std::erase_if(dialed_, [](const std::weak_ptr<SimConnection>& dialed) {
    ConnectionPtr connection = dialed.lock();
    return !connection || connection->broken(Side::kClient) || connection->closed(Side::kClient);
  });
  return dialed_.empty() ? nullptr : dialed_[world_.below(dialed_.size())].lock();
}

std::vector<std::string> SimNetwork::look_up(const std::string& name) {
  if (is_numeric_host(name)) return {name};
  if (world_.chance(faults.failed_lookup)) {
    world_.count(Fault::kFailedLookup);
    return {};
  }
  auto found = names_.find(name);
  return found == names_.end() ? std::vector<std::string>() : found->second;
}

uint64_t SimNetwork::lookup_delay_ns() {
  return world_.chance(faults.slow_lookup) ? world_.between(kSecond, 5 * kSecond)
                                           : world_.latency(100 * kMicro, 20 * kMilli);
}

bool SimNetwork::arrive(const ConnectionPtr& connection) {
  std::vector<Listener*> there;
  for (auto& [fd, each] : listeners_)
    if (each.address == connection->address(Side::kServer)) there.push_back(&each);
  Listener* chosen = there.empty() ? nullptr : there[world_.below(there.size())];
  if (chosen == nullptr || chosen->waiting.size() >= chosen->backlog) return false;
  world_.trace("connection arrives", connection->id());
  chosen->waiting.push_back(connection);
  if (chosen->changed) chosen->changed();
  return true;
}

SocketFd SimNetwork::accepted(const ConnectionPtr& connection) {
  SocketFd fd = next_fd();
  served_[fd].connection = connection;
  return fd;
}

SimNetwork::ConnectionPtr SimNetwork::served(SocketFd fd) const {
  auto found = served_.find(fd);
  return found == served_.end() ? nullptr : found->second.connection;
}

void SimNetwork::used_by(SocketFd fd, const void* shard, std::function<void()> leave) {
  Served& socket = served_.at(fd);
  if (socket.shard != nullptr && socket.shard != shard) socket.leave();
  socket.shard = shard;
  socket.leave = std::move(leave);
}

void SimNetwork::break_one() {
  if (served_.empty()) return;
  auto chosen = std::next(served_.begin(), static_cast<ptrdiff_t>(world_.below(served_.size())));
  ConnectionPtr connection = chosen->second.connection;
  if (world_.chance(0.2)) {
    world_.count(Fault::kSilence);
    world_.trace("silence", connection->id());
    return connection->cut();
  }
  world_.count(Fault::kReset);
  connection->reset(world_.chance(0.5) ? Side::kClient : Side::kServer);
}

void SimNetwork::crash(CrashKind kind, MachineId machine) {
  std::vector<ConnectionPtr> connections;
  std::erase_if(served_, [&](const auto& entry) {
    if (machine_of(entry.second.connection->address(Side::kServer)) != machine) return false;
    connections.push_back(entry.second.connection);
    return true;
  });
  std::erase_if(listeners_, [&](const auto& entry) {
    if (machine_of(entry.second.address) != machine) return false;
    connections.insert(connections.end(), entry.second.waiting.begin(), entry.second.waiting.end());
    return true;
  });
  for (const ConnectionPtr& connection : connections) connection->crash(Side::kServer, kind);
}

}  // namespace pelton::sim
