// Connection: one client's socket. It starts a request for each frame, decides when reading pauses, and ends or
// migrates the socket. Its parts are ResponseQueue, ConnectionDeadlines, ShardAffinity and Authenticator.
//
// It belongs to the shard that adopted the socket. ConnectionSet creates it, and it destroys itself when the socket is
// closed and none of its requests, receives or sends is in progress. The descriptor does not wait for requests.
// A connection migrates when nothing is in flight. It waits for that at most one second, without reading.
// A connection whose requests take long yields until the next event loop iteration. All such connections of a shard
// yield when their requests together took long in this iteration.
// Invariants: requests in flight, and bytes of answers that the client has not read, are bounded (reading
// pauses at the bound); answers leave in the order of requests though requests overlap; after a bad frame or a
// close only answers before it leave, and arrive though the client still sends. A client that does nothing, or reads
// nothing, is closed after connections.max.idle.ms. It is closed earlier only by a configured deadline, or when it
// stalls while it holds a resource that is short (stall.h).
#pragma once

#include <boost/intrusive/set_hook.hpp>
#include <cstdint>
#include <memory>
#include <optional>

#include "broker/core/request/request.h"
#include "broker/network/net/api_handler.h"
#include "broker/network/net/authenticator.h"
#include "broker/network/net/client_details.h"
#include "broker/network/net/connection_attachment.h"
#include "broker/network/net/connection_deadlines.h"
#include "broker/network/net/farewell.h"
#include "broker/network/net/frame_reader.h"
#include "broker/network/net/response_queue.h"
#include "broker/network/net/shard_affinity.h"
#include "broker/network/net/stall.h"
#include "broker/network/net/turn_time.h"
#include "broker/security/quota/connection_quota.h"
#include "reactor/core/timer_wheel.h"
#include "reactor/net/byte_stream.h"
#include "reactor/net/send_queue.h"

namespace pelton::broker {

class ConnectionSet;
class GrownBuffer;
struct Admission;
struct ConnectionTag;
struct NewConnectionTag;
using ConnectionIdHook = boost::intrusive::set_base_hook<boost::intrusive::link_mode<boost::intrusive::auto_unlink>>;

class Connection final : public FrameSink,
                         public RequestOrigin,
                         public ListHook<ConnectionTag>,
                         public ListHook<NewConnectionTag>,
                         public ConnectionIdHook {
 public:
  // `stream` reads and writes `socket`. Only a connection that has migrated here has a session.
  Connection(ConnectionSet& set, BrokerShard& here, SocketFd socket, std::unique_ptr<ByteStream> stream,
             ConnectionInfo info, Admission& admission, const std::optional<SaslSession>& migrated);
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
  // Stops reading, makes waiting requests respond, and closes when the responses are sent or a deadline passes.
  void end_soon(CloseReason reason, const char* why = nullptr);

  const ConnectionInfo& info() const override { return info_; }
  BrokerShard& broker_shard() override { return here_; }
  // The client claims to be that broker, which is therefore not reported as dead while it uses the connection.
  // `wait_ms` is the time for which the present request may wait.
  void note_peer(int32_t broker, int32_t wait_ms = 0);
  ClientDetails& details() { return details_; }
  const ClientDetails& details() const { return details_; }
  Admission& admission() { return admission_; }
  ConnectionSet& set() { return set_; }
  quota::ConnectionQuota& quota() { return quota_; }
  std::unique_ptr<ConnectionAttachment>& attachment() { return attachment_; }
  ShardAffinity& affinity() { return affinity_; }
  std::unique_ptr<GrownBuffer>& grown_buffer() { return grown_buffer_; }
  uint64_t last_active_ns() const { return deadlines_.last_active_ns(); }
  uint64_t started_ns() const { return deadlines_.started_ns(); }
  bool ends() const { return state_ >= State::kEnding; }
  bool closed() const { return state_ >= State::kClosed; }
  // Returns whether the client has exceeded a quota, so that no request is started for a while.
  bool is_muted() const;
  // Begins or ends a time in which a disk's budget keeps the connection from being read. Such times may overlap.
  void hold_for_disk(bool held);
  int requests() const override { return responses_.size(); }
  // Returns whether every response before that of the request has been sent.
  bool is_next(const Request& request) const { return responses_.sending() == 0 && responses_.is_first(request); }
  uint64_t sent_bytes() const { return responses_.sent_bytes(); }
  // Whether nothing more comes from the client. Asks the kernel: while reading is paused its end is not received.
  bool peer_has_finished() const;

  // Samples the client's progress, and returns a rank if the client has stalled. Call it repeatedly during a shortage.
  std::optional<ShedRank> sample_stall();
  bool waits_for_buffer() const { return reader_.waits_for_buffer(); }
  // Returns when the current wait for a buffer began. Failed retries do not restart it.
  std::optional<uint64_t> buffer_wait_start_ns() const;
  // These estimate what closing the connection would free.
  HeldFrames held_frames() const;
  size_t held_response_bytes() { return responses_.held_bytes(); }

  void release_answered_frames();

  // For Request: see works_on and uses_session.
  void note_target(ShardId shard, Request::Work work) override;
  void note_session(int32_t session_id) override { session_id_ = session_id; }
  int32_t session_id() const { return session_id_; }
  void hold_requests() override;
  void release_requests() override;
  void release_frame(Request& request) override;
  // For Request: the answer is ready (or there is none), and it has left (or will not).
  void on_answered(Request& request) override;
  void on_sent(Request& request, SendEnd end) override;
  // What waits for more is answered with what there is.
  void end_waits() { responses_.end_waits(); }
  void end_first_wait() { responses_.end_first_wait(); }
  // These serve a follower that keeps several fetches in flight. Its acknowledgements must never wait behind them, so
  // the first fetch stops waiting if more than `depth` requests are in flight, or if the connection stops reading.
  void set_pipeline_depth(uint8_t depth);
  bool may_hold_fetch() const;
  void postpone(PostponedRequest& place);
  // For LargeAnswer: no other request is begun until this one, the last that was, is answered.
  void wait_for(const Request& request);
  // Of a request without an answer yet: something else waits in its place, and the request is given back.
  void put_in_place_of(Request& request, InFlight& instead) { responses_.replace(request, instead); }
  // A request of these bytes takes the place.
  Request& take_up_again(InFlight& place, MutableBytes frame, const proto::RequestHead& head);

  // --- FrameSink ---
  void on_receive() override;
  void before_frames() override;
  void on_frame(const FrameHold& hold, MutableBytes frame) override;
  void on_part_of_frame() override;
  void on_wait_for_buffer() override;
  void on_read_end(ReadEnd end) override;
  void on_stopped() override { end_if_done(); }

 private:
  // A connection passes through the states in this order, and may skip some.
  enum class State : uint8_t {
    kOpen,
    kEnding,    // No more requests are read. The connection closes when all responses have been sent.
    kClosed,    // The socket is shut down.
    kDetached,  // The descriptor is closed, or it has migrated to another shard.
  };
  struct Progress {
    int64_t bytes;  // The sum of the bytes received and delivered.
    uint64_t time_ns;
  };
  // Most connections never pause for these reasons, so the state is created when the first one occurs.
  struct RarePauses {
    explicit RarePauses(Connection* owner);
    Timer move_timer;  // While it runs, a migration waits for the requests in flight.
    Timer mute_timer;
    uint32_t disk_holds = 0;
    BufferWaiter memory_waiter;
    std::optional<uint64_t> memory_pause_began_ns;  // It is set while a shortage of memory delays reading.
    uint64_t unread_ns = 0;                         // Such shortages have delayed the next request for this long.
  };

  // Requests and responses (connection.cc).
  RarePauses& rare();
  bool waits_to_move() const { return rare_ && rare_->move_timer.active(); }
  bool waits_for_disk() const { return rare_ && rare_->disk_holds > 0; }
  void count_frame(size_t frame_bytes);
  const ApiHandler* find_handler(const proto::RequestHead& head);
  Request& begin_request(const FrameHold& hold, MutableBytes frame, const proto::RequestHead& head);
  void start_login_request(const FrameHold& hold, MutableBytes frame, const proto::RequestHead& head);
  bool awaits_login() const { return authenticator_ && !authenticator_->has_logged_in(); }
  void count_load(const proto::RequestHead& head, size_t frame_bytes, uint64_t took_ns);
  void fit_socket_buffer(const Traffic& traffic);
  void count_in_turn(uint64_t took_ns);
  void go_on_next_turn();
  void flush();
  void update_reading();
  bool pauses_for_long() const;
  bool limit_for_login();
  void on_may_read(int32_t) { update_reading(); }
  void mute();
  void on_mute_timer();

  // Stalls (connection_stall.cc).
  void report_buffer_progress();
  void begin_memory_pause();
  void end_memory_pause(bool has_delayed_request);

  // Migration and the ways to end (connection_end.cc).
  void begin_move();
  void move_if_ready();
  void end_after_sending(CloseReason reason, const char* why = nullptr);
  void end_at_bad_request(const char* why) { end_soon(CloseReason::kBadRequest, why); }
  void end_at_cut(const ResponseQueue::Cut& cut);
  void note_reason(CloseReason reason, const char* why);
  uint64_t linger_ns() const;
  void end_if_done();
  Farewell& farewell();
  bool tells_the_end() const;
  bool takes_leave();
  void on_farewell(int32_t) { end_if_done(); }
  void on_end(int32_t result);

  ConnectionSet& set_;
  BrokerShard& here_;
  ConnectionInfo info_;
  ClientDetails details_;
  SocketFd socket_;
  Admission& admission_;
  std::unique_ptr<ByteStream> stream_;
  FrameReader reader_;
  ResponseQueue responses_;
  ConnectionDeadlines deadlines_;
  ShardAffinity affinity_;
  quota::ConnectionQuota quota_;
  std::unique_ptr<Authenticator> authenticator_;  // It is null unless the listener requires SASL.
  const Request* login_request_ = nullptr;        // The authenticator has not responded to it yet.
  TurnEnd flush_;
  int32_t session_id_ = 0;  // The fetch session, which migrates with the connection.
  std::unique_ptr<ConnectionAttachment> attachment_;
  std::unique_ptr<GrownBuffer> grown_buffer_;

  // The reasons for which reading pauses, apart from a full response queue.
  const Request* waits_for_ = nullptr;  // No other request starts until this one has its response.
  uint16_t holds_ = 0;                  // This many handlers have yielded, and must go before the next request.
  uint8_t pipeline_depth_ = 0;          // It is 0 unless a follower pipelines its fetches.
  bool had_its_turn_ = false;           // Its requests took long, so next_turn_ is posted when this iteration ends.
  Completion next_turn_;                // While it is pending, the requests of other connections go first.
  std::unique_ptr<RarePauses> rare_;
  TurnTime turn_time_;
  uint64_t usual_ns_;  // The duration of its longest recent request. It decays slowly.

  // The measurements for stalls.
  std::optional<Progress> progress_;     // The last sample that showed progress in the current request or response.
  std::optional<Progress> buffer_wait_;  // The start of the current request's last wait for a buffer.
  uint64_t reported_bytes_ = 0;          // The bytes that had been received at the last report_buffer_progress().

  State state_ = State::kOpen;
  bool half_closed_ = false;           // The client has shut down its side of the socket.
  std::optional<CloseReason> reason_;  // The first reason for ending.
  Completion end_;
  std::unique_ptr<Farewell> farewell_;  // It exists only while an ending connection's client may still send.
};

}  // namespace pelton::broker
