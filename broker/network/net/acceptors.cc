#include "broker/network/net/acceptors.h"

#include <cerrno>
#include <utility>

#include "broker/network/net/client_sockets.h"
#include "broker/network/net/connection_set.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kRetryNs = 100'000'000;

}  // namespace

struct Acceptors::Acceptor {
  void on_accept(int32_t result);
  void accept() {
    if (!closed && !op.done.pending()) all.shard_.io().accept(socket, op);
  }
  void close();

  Acceptors& all;
  ListenerConfig listener;
  Opening opening;
  SocketFd socket;
  AcceptOp op{Completion::bind<&Acceptor::on_accept>(this)};
  Timer retry = Timer::bind<&Acceptor::accept>(this);
  bool closed = false;
};

void Acceptors::Acceptor::on_accept(int32_t result) {
  if (result >= 0) return all.set_.adopt(result, listener.name, opening);
  if (closed || result == -ECANCELED) return;
  Loop& loop = all.shard_.loop();
  uint64_t passed_over = 0;
  // EINVAL means that ClientSockets has paused the listener, and has logged that.
  if (result != -EINVAL && all.errors_.allow(loop.now_ns(), passed_over))
    log_warn("Accepting a connection on {} failed: {} ({} similar messages suppressed)",
             listener.name, to_string(SysError{-result}), passed_over);
  // Out of descriptors, most likely: connections that wait are kept by the kernel meanwhile.
  if (!op.done.pending()) loop.timers().start(retry, loop.now_ns() + kRetryNs);
}

void Acceptors::Acceptor::close() {
  if (std::exchange(closed, true)) return;
  all.shard_.loop().timers().cancel(retry);
  if (op.done.pending()) all.shard_.io().stop_accept(op);
  all.set_.close_socket(socket);
}

Acceptors::Acceptors(Shard& shard, ConnectionSet& set) : shard_(shard), set_(set) {}
Acceptors::~Acceptors() = default;

Result<uint16_t> Acceptors::open(const ListenerConfig& listener, Opening opening, int backlog) {
  std::erase_if(acceptors_, [](const auto& each) { return each->closed && !each->op.done.pending(); });
  Io& io = shard_.io();
  // The first shard has taken the port; on a direct listener each takes its own.
  bool joins = shard_.id() > 0 && !listener.direct();
  auto socket = joins ? io.listen_too(listener.bind, backlog) : io.listen(listener.bind, backlog);
  if (!socket) return std::unexpected(socket.error());
  acceptors_.emplace_back(new Acceptor{*this, listener, opening, *socket});
  if (ClientSockets* listed = set_.client_sockets()) listed->add_listener(*socket);
  if (started_) acceptors_.back()->accept();
  auto local = io.local_address(*socket);
  return local ? local->port : listener.bind.port;
}

void Acceptors::start() {
  started_ = true;
  for (auto& each : acceptors_) each->accept();
}

const ListenerConfig* Acceptors::find(Opening opening) const {
  for (const auto& each : acceptors_)
    if (!each->closed && each->opening == opening) return &each->listener;
  return nullptr;
}

void Acceptors::close(std::string_view name) {
  for (auto& each : acceptors_) {
    if (each->closed || each->listener.name != name) continue;
    // The kernel keeps the socket until the accept has ended, and it would listen for so long.
    shard_.io().shutdown(each->socket);
    each->close();
  }
}

void Acceptors::close_all() {
  for (auto& each : acceptors_) each->close();
}

}  // namespace pelton::broker
