// NameWatch: notices that the host name of a connection has moved to other addresses.
//
// The former address of a container usually drops packets, so its peers would wait for their timeouts. It may also
// pass to another node, which responds and so never causes a timeout. A connection that is unused, or whose host is an
// IP address, causes no lookups. The watch may be destroyed only when it is idle().
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "reactor/core/io.h"
#include "reactor/core/loop.h"

namespace pelton::broker {

class NameWatch {
 public:
  struct Hooks {
    // Returns whether a call waits for the connection.
    std::function<bool()> waiting;
    // The name has moved, and a call waits while the former address is silent.
    std::function<void()> stranded;
  };

  // `received_bytes` is the connection's counter.
  NameWatch(Loop& loop, const uint64_t& received_bytes, Hooks hooks);

  // Takes the name's present addresses for those of the connection.
  void start(const std::string& host);
  // Call it for each request.
  void note_use();
  void stop();
  // Returns whether the name has none of those addresses any more. A failed lookup proves nothing.
  [[nodiscard]] bool moved() const { return moved_; }
  [[nodiscard]] bool idle() const { return !lookup_.done.pending(); }

 private:
  void on_interval();
  void look_up();
  void on_resolved(int32_t result);

  Loop& loop_;
  const uint64_t& received_bytes_;
  Hooks hooks_;
  std::string host_;  // It is empty while no name is watched.
  std::vector<std::string> addresses_;
  uint64_t interval_start_bytes_ = 0;
  uint64_t last_lookup_ns_ = 0;
  bool silent_ = false;  // A call has received nothing during the last interval.
  bool moved_ = false;
  ResolveOp lookup_{Completion::bind<&NameWatch::on_resolved>(this)};
  Timer interval_ = Timer::bind<&NameWatch::on_interval>(this);
};

}  // namespace pelton::broker
