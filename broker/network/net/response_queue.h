// ResponseQueue: the requests of one connection, from their start until their responses have been sent.
//
// Requests overlap and finish in any order, and their responses are sent in the order of the requests. The queue
// belongs to its connection and must be empty when it is destroyed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "broker/core/request/request.h"
#include "broker/network/net/stall.h"
#include "reactor/net/lazy_sender.h"

namespace pelton::broker {

class ConnectionSet;

// The place of a request that continues when every earlier response has been sent.
struct PostponedRequest : ListHook<PostponedRequest> {
  Request* request = nullptr;
  Request::Continue next = nullptr;
};

class ResponseQueue {
 public:
  // Describes a request whose handler closed the connection.
  struct Cut {
    CloseReason reason;
    const char* why;
  };

  ResponseQueue(ConnectionSet& set, BrokerShard& here, ByteStream& stream) : set_(set), here_(here), sender_(stream) {}
  ~ResponseQueue() { CHECK(in_flight_.empty() && sending_.empty()); }

  LazySender& sender() { return sender_; }

  void add(Request& request);
  // Puts `instead` into the place of a request that has no response yet, and releases the request.
  void replace(Request& request, InFlight& instead);
  // Reverses replace().
  void restore(InFlight& place, Request& request);
  // Makes the requests that wait for more data respond with the data that exists.
  void end_waits();
  void end_first_wait();
  void postpone(PostponedRequest& place) { postponed_.push_back(place); }
  [[nodiscard]] bool has_postponed() const { return !postponed_.empty(); }
  // Continues the first request if it is postponed and nothing is being sent.
  void continue_postponed();

  // The request must be in flight.
  void release_frame(Request& request);
  // Releases the frames of the requests whose responses wait behind another one or for the client.
  void release_answered_frames();

  void on_answered(Request& request);
  // Passes the responses at the front of the queue to the sender, which the caller then flushes. The responses behind
  // a cut are dropped, in later calls too.
  [[nodiscard]] std::optional<Cut> send_ready();
  // Drops all finished responses of a closed connection. They hold memory and files, and a request before them may
  // take long, for example in a group that rebalances.
  void drop_ready();
  void on_sent(Request& request, SendEnd end);

  // A request is in flight until its response is passed to the sender.
  [[nodiscard]] int in_flight() const { return in_flight_count_; }
  [[nodiscard]] int sending() const { return sending_count_; }
  [[nodiscard]] int size() const { return in_flight_count_ + sending_count_; }
  [[nodiscard]] bool is_first(const Request& request) const {
    return !in_flight_.empty() && &in_flight_.front() == &request;
  }
  // While this is true, the connection starts no request.
  [[nodiscard]] bool is_full() const;
  [[nodiscard]] bool has_too_many_bytes() const { return unsent_bytes_ >= max_unsent_bytes(); }
  [[nodiscard]] uint64_t sent_bytes() const { return sender_.sent_bytes(); }
  // Estimates the memory that closing the connection would free.
  [[nodiscard]] size_t held_bytes();
  // Describes the pool buffers of the requests in flight. `parked` means that they hold none, but are late.
  [[nodiscard]] HeldFrames held_frames() const;

 private:
  void remove_in_flight(Request& request);
  void count_produce(const Request& request, bool added);
  void send(Request& request);
  void count_wait_behind_others(Request& request);
  void release(Request& request);
  void report_disk_failure(Reply& reply);
  [[nodiscard]] uint64_t max_unsent_bytes() const;

  ConnectionSet& set_;
  BrokerShard& here_;
  LazySender sender_;
  IntrusiveList<InFlight, InFlightTag> in_flight_;
  IntrusiveList<Request, InFlightTag> sending_;
  IntrusiveList<PostponedRequest, PostponedRequest> postponed_;
  int in_flight_count_ = 0;
  int sending_count_ = 0;
  uint64_t unsent_bytes_ = 0;  // The memory of the responses that have not been sent. File ranges do not count.
  int produce_count_ = 0;      // The number of Produce requests in flight.
  int late_count_ = 0;         // The number of Produce requests in flight that have released their frames.
  size_t produce_bytes_ = 0;   // The size of the Produce requests in flight that have not.
  // The requests that are no longer in flight had intended waits until the first time, and responses by the second.
  uint64_t intended_until_ns_ = 0;
  uint64_t answered_until_ns_ = 0;
  bool is_cut_ = false;
};

}  // namespace pelton::broker
