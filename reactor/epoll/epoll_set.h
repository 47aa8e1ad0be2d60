// EpollSet owns an epoll descriptor and the state of each socket that is registered with it, edge-triggered.
//
// A socket without pending operations may move to the Io of another thread, and the old Io is not told. A process-wide
// table therefore records which set holds each descriptor: the set that registers or closes a socket first removes it
// from its previous set. The table's lock is taken only at those two moments, never for a receive or a send.
//
// A socket that was used with an EpollIo must be closed through an EpollIo, unless that Io is not used again.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>

#include "reactor/base/intrusive_list.h"
#include "reactor/base/result.h"
#include "reactor/core/io.h"

namespace pelton {

// The hook links the sockets that have a receive or a send to attempt in the next poll.
struct EpollSocket : ListHook<> {
  SocketFd fd = -1;
  std::atomic<int> set{-1};  // The epoll descriptor that holds the socket, or -1. Another thread may reset it.
  bool readable = false;     // A receive may find something, and no further event will report it.
  bool read_to_end = false;  // After a hang-up, an error or urgent data, a short read does not prove that it is empty.
  bool writable = false;     // The pending send is worth an attempt.
  RecvOp* receive = nullptr;
  SendOp* send = nullptr;
  Completion* acceptor = nullptr;  // This is queued when a listener becomes readable.
  ReadyList awaiting_room;         // These are the pending poll_writable() operations.
};

class EpollSet {
 public:
  EpollSet() = default;
  EpollSet(const EpollSet&) = delete;
  EpollSet& operator=(const EpollSet&) = delete;
  ~EpollSet();

  Status open();
  int descriptor() const { return fd_; }

  // Registers a descriptor that is not a socket. Its events carry `tag` instead of an EpollSocket.
  Status add(int fd, void* tag);
  // Returns the socket's state, after registering the socket if this set does not hold it. With `for_room`, an event
  // follows as soon as the socket is writable, even if it is writable already.
  Result<EpollSocket*> watch(SocketFd socket, bool for_room = false);
  // Returns null if the descriptor has never been watched here.
  EpollSocket* find(SocketFd socket);
  // Removes the descriptor from whichever set of the process holds it.
  static void forget(SocketFd socket);

 private:
  int fd_ = -1;
  std::deque<EpollSocket> sockets_;  // The index is the descriptor. Elements never move.
};

}  // namespace pelton
