// Connection: one client's socket: frames in, requests under way, answers out in request order.
//
// Owner shard: the one that adopted the socket. Lifetime: made by ConnectionSet::adopt; ends itself when
// the socket is closed and no request, receive or send of it is under way. The descriptor does not wait
// for requests.
// A connection whose requests all go to one other shard moves there, when nothing is in flight: a request
// that has to hop costs two wake-ups more. It waits a second for that, unread, and no longer.
// One whose requests take long gives way to the others until the next turn; so do all such connections of a shard when
// their requests together took long in this one.
// Invariants: requests in flight, and bytes of answers that the client has not read, are bounded (reading
// pauses at the bound); answers leave in the order of requests though requests overlap; after a bad frame or a
// close only answers before it leave, and arrive though the client still sends. A client that does nothing, or reads
// nothing, is closed after connections.max.idle.ms. It is closed earlier only by a configured deadline, or when it
// stalls while it holds a resource that is short (stall.h).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "broker/net/farewell.h"
#include "broker/net/frame_reader.h"
#include "broker/net/stall.h"
#include "broker/net/turn_time.h"
#include "broker/request/request.h"
#include "reactor/core/timer_wheel.h"
#include "reactor/net/byte_stream.h"
#include "reactor/net/send_queue.h"

namespace pelton::broker {

class ConnectionSet;
struct Admission;
struct ConnectionTag;
struct NewConnectionTag;

// How often a client asks: 32 times in a second, or less.
enum class Pace : uint8_t { kBusy, kSeldom };

class Connection final : public FrameSink,
                         public RequestOrigin,
                         public ListHook<ConnectionTag>,
                         public ListHook<NewConnectionTag> {
 public:
  // stream: of `socket`. is_new: not moved here from another shard.
  Connection(ConnectionSet& set, BrokerShard& here, SocketFd socket, std::unique_ptr<ByteStream> stream,
             ConnectionInfo info, Admission& admission, bool is_new);
  ~Connection() override;

  // Returns the connection that received the request. Connection is the only kind of RequestOrigin.
  static Connection& of(const Request& request) { return static_cast<Connection&>(request.origin()); }

  // begun: what the shard that it moved from had received, and not made requests of.
  void start(Bytes begun);
  // Closes at once: answers under way are dropped. `why` is for the log, nullptr = say nothing.
  void close(CloseReason reason, const char* why = nullptr);
  // Stops reading; closes when what is in flight is answered and sent (shutdown). Also instead of start().
  void drain();
  // The same for one whose listener is closed: what waits is answered with what there is.
  void end_with_listener();

  const ConnectionInfo& info() const override { return info_; }
  BrokerShard& broker_shard() override { return here_; }
  Admission& admission() { return admission_; }
  uint64_t last_active_ns() const { return last_active_ns_; }
  uint64_t started_ns() const { return started_ns_; }
  bool ends() const { return ending_; }
  bool closed() const { return closed_; }
  int requests() const { return in_flight_count_ + sending_count_; }
  // Every answer before this one has left.
  bool is_next(const Request& request) const {
    return sending_count_ == 0 && !in_flight_.empty() && &in_flight_.front() == &request;
  }
  uint64_t sent_bytes() const { return sender_.counters().sent_bytes(); }
  // Whether nothing more comes from the client. Asks the kernel: while reading is paused its end is not received.
  bool peer_has_finished() const;

  // Samples the client's progress, and returns a rank if the client has stalled. Call it repeatedly during a shortage.
  std::optional<ShedRank> sample_stall();
  bool waits_for_buffer() const { return reader_.waits_for_buffer(); }
  // Returns when the current wait for a buffer began. Failed retries do not restart it.
  std::optional<uint64_t> buffer_wait_start_ns() const;
  // These estimate what closing the connection would free.
  size_t held_frame_bytes() const;
  size_t held_response_bytes();

  // For Request: see works_on and uses_session.
  void note_target(ShardId shard, Request::Work work) override;
  void note_session(int32_t session_id) override { session_id_ = session_id; }
  // For Request: the answer is ready (or there is none), and it has left (or will not).
  void on_answered(Request& request) override;
  void on_sent(Request& request, SendEnd end) override;
  // What waits for more is answered with what there is.
  void end_waits();
  // For LargeAnswer: no other request is begun until this one, the last that was, is answered.
  void wait_for(const Request& request);
  // Of a request without an answer yet: something else waits in its place, and the request is given back.
  void put_in_place_of(Request& request, InFlight& instead);
  // A request of these bytes takes the place.
  Request& take_up_again(InFlight& place, MutableBytes frame, const proto::RequestHead& head);

  // --- FrameSink ---
  void before_frames() override;
  void on_frame(const FrameHold& hold, MutableBytes frame) override;
  void on_part_of_frame() override;
  void on_wait_for_buffer() override;
  void on_read_end(ReadEnd end) override;
  void on_stopped() override { end_if_done(); }

 private:
  struct Progress {
    int64_t bytes;  // The sum of the bytes received and delivered.
    uint64_t time_ns;
  };

  void report_buffer_progress();
  void count_in_turn(uint64_t took_ns);  // by a request
  void go_on_next_turn();
  void on_next_turn(int32_t);
  void flush();                 // answered requests at the head of the line -> the socket
  void take_answer(InFlight& answered);
  void drop_answers();          // of a closed connection, wherever they stand in the line
  bool send(Request& request);  // false: it has no answer, or the connection is closing
  void push_pieces(Request& request);
  void count_and_give_back(Request& request);
  void blame_disk(Reply& reply);
  void end_after_sending(CloseReason reason, const char* why = nullptr);
  void end_soon(CloseReason reason, const char* why = nullptr);
  void end_at_bad_request(const char* why) { end_soon(CloseReason::kBadRequest, why); }
  void cut_at(const Request& request);
  void give_time_to_end(uint64_t time_ns);
  void on_end_timer();
  void note_reason(CloseReason reason);
  uint64_t most_unsent() const;
  void update_reading();
  void on_memory(int32_t);
  void start_deadline(int32_t ms);
  void on_deadline();
  uint64_t idle_ns() const;
  void on_idle_timer();
  void end_if_done();
  Farewell& farewell();
  bool tells_the_end() const;
  bool takes_leave();
  void on_farewell(int32_t) { end_if_done(); }
  void on_end(int32_t result);
  void give_up_socket();
  void set_work(Request::Work work);
  void begin_streak(ShardId shard);
  void begin_move(Pace pace);
  void move_if_ready();
  void on_move_timer();

  ConnectionSet& set_;
  BrokerShard& here_;
  ConnectionInfo info_;
  SocketFd socket_;
  Admission& admission_;
  std::unique_ptr<ByteStream> stream_;
  FrameReader reader_;
  SendQueue& sender_;
  IntrusiveList<InFlight, InFlightTag> in_flight_;  // in request order; answered or not
  IntrusiveList<Request, InFlightTag> sending_;
  int in_flight_count_ = 0;
  int sending_count_ = 0;
  const Request* waits_for_ = nullptr;  // its answer, before another request is begun
  uint64_t unsent_bytes_ = 0;     // in memory, of answers that have not left
  TurnEnd flush_;
  Completion end_;
  bool had_its_turn_ = false;    // long requests: next_turn_ is posted at this turn's end
  Completion next_turn_;         // pending: the other connections' requests go first
  TurnTime turn_time_;
  uint64_t usual_ns_;            // of its requests: the longest of the last ones, which is forgotten slowly
  Timer move_timer_;             // gives a move up
  Timer idle_timer_;
  Timer end_timer_;              // instead of the idle timer, once it ends
  uint64_t started_ns_ = 0;
  uint64_t last_active_ns_ = 0;
  uint64_t sent_when_looked_ = 0;    // bytes, when the idle timer was last due
  Timer deadline_;                   // of the first request, or of the one whose first bytes are here
  uint64_t received_at_deadline_start_ = 0;
  std::optional<Progress> progress_;  // The last sample that showed progress in the current request or response.
  std::optional<Progress> buffer_wait_;  // The start of the current request's last wait for a buffer.
  uint64_t reported_bytes_ = 0;       // The bytes that had been received at the last report_buffer_progress().
  size_t pooled_frames_ = 0;          // The bytes of requests in pool buffers since the connection last had no request.
  BufferWaiter memory_waiter_;
  bool has_request_ = false;         // the first one is here
  CloseReason reason_ = CloseReason::kClient;
  bool has_reason_ = false;
  bool ending_ = false;          // no more requests are read; closes when all is answered and sent
  bool cut_ = false;             // after a broken request: answers to later ones are dropped
  bool half_closed_ = false;     // the peer sends no more
  bool closed_ = false;          // the socket is shut down
  bool socket_closed_ = false;   // and its descriptor is gone
  bool moved_ = false;           // the socket is another shard's now
  // Moving to the shard that all its requests go to.
  ShardId target_ = kNoShard;    // of the last request
  Request::Work work_ = Request::Work::kPartitions;
  int target_streak_ = 0;        // requests for it in a row, after the first
  uint64_t streak_began_ns_ = 0;
  bool moves_with_next_ = false;  // the next request that finds it idle is taken along
  bool moving_ = false;          // reading pauses until nothing is in flight
  int32_t session_id_ = 0;
  std::unique_ptr<Farewell> farewell_;  // when the client may still send; null: none is needed, or not yet
};

}  // namespace pelton::broker
