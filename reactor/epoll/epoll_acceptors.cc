#include "reactor/epoll/epoll_acceptors.h"

#include <sys/socket.h>

#include <algorithm>
#include <cerrno>

#include "reactor/base/check.h"
#include "reactor/linux/posix_sockets.h"

namespace pelton {
namespace {

constexpr uint64_t kAcceptPauseNs = 50'000'000;
constexpr int kAcceptsPerRun = 64;

}  // namespace

struct EpollAcceptors::Acceptor {
  Acceptor(EpollAcceptors& owner, SocketFd socket, AcceptOp& operation) : all(owner), listener(socket), op(operation) {}

  void run(int32_t) { all.run(*this); }

  EpollAcceptors& all;
  SocketFd listener;
  AcceptOp& op;
  Completion task = Completion::bind<&Acceptor::run>(this);
  std::optional<uint64_t> paused_until_ns;
  bool stopping = false;
};

EpollAcceptors::EpollAcceptors(EpollSet& set, ReadyList& ended) : set_(set), ended_(ended) {}
EpollAcceptors::~EpollAcceptors() = default;

void EpollAcceptors::accept(SocketFd listener, AcceptOp& op) {
  op.done.mark_started();
  Acceptor& acceptor = *acceptors_.emplace_back(std::make_unique<Acceptor>(*this, listener, op));
  acceptor.paused_until_ns = 0;  // The next poll makes the first attempt, which registers the listener.
}

void EpollAcceptors::stop(AcceptOp& op) {
  auto found = std::ranges::find_if(acceptors_, [&](const auto& each) { return &each->op == &op; });
  CHECK(found != acceptors_.end(), "stopped an accept that does not run");
  Acceptor& acceptor = **found;
  acceptor.stopping = true;
  EpollSocket* state = set_.find(acceptor.listener);
  if (state != nullptr && state->acceptor == &acceptor.task) state->acceptor = nullptr;
  schedule(acceptor.task);
}

void EpollAcceptors::schedule(Completion& acceptor) {
  if (acceptor.pending()) return;
  acceptor.mark_started();
  ended_.push_back(acceptor);
}

void EpollAcceptors::resume_due() {
  for (const auto& acceptor : acceptors_) {
    if (!acceptor->paused_until_ns || *acceptor->paused_until_ns > posix::monotonic_ns()) continue;
    acceptor->paused_until_ns.reset();
    schedule(acceptor->task);
  }
}

std::optional<uint64_t> EpollAcceptors::next_ns() const {
  std::optional<uint64_t> next;
  for (const auto& acceptor : acceptors_)
    if (acceptor->paused_until_ns) next = std::min(next.value_or(UINT64_MAX), *acceptor->paused_until_ns);
  return next;
}

void EpollAcceptors::run(Acceptor& acceptor) {
  if (!acceptor.stopping) return accept_some(acceptor);
  Completion& done = acceptor.op.done;
  std::erase_if(acceptors_, [&](const auto& each) { return each.get() == &acceptor; });
  done.set_result(-ECANCELED);
  done.run();
}

void EpollAcceptors::accept_some(Acceptor& acceptor) {
  for (int count = 0; !acceptor.stopping && !acceptor.paused_until_ns; ++count) {
    if (count == kAcceptsPerRun) return schedule(acceptor.task);
    int32_t result = accept_one(acceptor);
    if (result == -EAGAIN) return;
    if (result == -EINTR || result == -ECONNABORTED) continue;
    if (result < 0) acceptor.paused_until_ns = posix::monotonic_ns() + kAcceptPauseNs;
    acceptor.op.done.set_result(result);
    acceptor.op.done.run();
    acceptor.op.done.mark_started();
  }
}

int32_t EpollAcceptors::accept_one(Acceptor& acceptor) {
  Result<EpollSocket*> state = set_.watch(acceptor.listener);
  if (!state) return -state.error().code;
  (*state)->acceptor = &acceptor.task;
  int socket = ::accept4(acceptor.listener, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
  return socket >= 0 ? socket : -errno;
}

}  // namespace pelton
