// ConnectionDeadlines: the timers that close a connection whose client is idle or late. It belongs to its connection.
#pragma once

#include <cstdint>

#include "reactor/core/timer_wheel.h"

namespace pelton::broker {

struct BrokerShard;
class Connection;
class FrameReader;
class ResponseQueue;

class ConnectionDeadlines {
 public:
  // has_request: the client sent its first request to another shard.
  ConnectionDeadlines(Connection& connection, BrokerShard& here, FrameReader& reader, const ResponseQueue& responses,
                      bool has_request);

  void start();
  void on_activity();
  void on_frame();
  void on_part_of_frame();
  // The time during which the connection was muted does not count against the client.
  void on_unmuted();
  // Closes the connection after this time, whatever the client does. It replaces the idle timeout.
  void close_within(uint64_t time_ns);
  void cancel();

  [[nodiscard]] bool has_request() const { return has_request_; }
  [[nodiscard]] uint64_t started_ns() const { return started_ns_; }
  [[nodiscard]] uint64_t last_active_ns() const { return last_active_ns_; }

 private:
  void start_receive_timer();
  void on_receive_timer();
  void on_idle_timer();

  Connection& connection_;
  BrokerShard& here_;
  FrameReader& reader_;
  const ResponseQueue& responses_;
  Timer idle_timer_;     // After close_within(), it measures that time instead.
  Timer receive_timer_;  // It limits the wait for the first request, or for the rest of a request.
  uint64_t started_ns_ = 0;
  uint64_t last_active_ns_ = 0;
  uint64_t sent_at_idle_timer_ = 0;
  uint64_t received_at_timer_start_ = 0;
  bool has_request_;
  bool closing_ = false;
};

}  // namespace pelton::broker
