// Doorbell: where one thread sleeps until any other has work for it. Ringing takes no lock and no futex, and no system
// call while that thread is awake.
//
// The sleeper calls listen(), looks for work, and calls sleep() or ignore(); the others put their work where it looks
// and then ring(). So no work is overlooked; a sleep may end for nothing.
#pragma once

#include <atomic>

namespace pelton {

class Doorbell {
 public:
  Doorbell();
  ~Doorbell();
  Doorbell(const Doorbell&) = delete;
  Doorbell& operator=(const Doorbell&) = delete;

  // False: the process had no descriptor for it, and nobody may listen.
  bool works() const { return fd_ >= 0; }

  void listen() { listening_ = true; }
  void ignore() { listening_ = false; }
  void sleep();

  // False: nobody listened, or it has rung already.
  bool ring();

 private:
  const int fd_;
  std::atomic<bool> listening_{false};
};

}  // namespace pelton
