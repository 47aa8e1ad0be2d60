// EpollAcceptors runs the accept operations of one EpollIo. A readable listener accepts a bounded number of connections
// in each loop iteration. After an error such as EMFILE it pauses, and the connections wait in the kernel's backlog.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "reactor/core/io.h"
#include "reactor/epoll/epoll_set.h"

namespace pelton {

class EpollAcceptors {
 public:
  EpollAcceptors(EpollSet& set, ReadyList& ended);
  ~EpollAcceptors();

  void accept(SocketFd listener, AcceptOp& op);
  void stop(AcceptOp& op);
  // Queues the acceptor of a listener that has become readable, unless it is queued already.
  void schedule(Completion& acceptor);
  // Resumes the acceptors whose pause is over.
  void resume_due();
  // Returns when the next pause ends.
  std::optional<uint64_t> next_ns() const;

 private:
  struct Acceptor;

  void run(Acceptor& acceptor);
  void accept_some(Acceptor& acceptor);
  int32_t accept_one(Acceptor& acceptor);

  EpollSet& set_;
  ReadyList& ended_;
  std::vector<std::unique_ptr<Acceptor>> acceptors_;
};

}  // namespace pelton
