// Request: one request from its frame to its reply.
//
// Home shard: that of its connection. It may hop to other shards (the owner of a group, the catalog's
// writer); whoever holds it reads and writes it alone, and it comes home by itself when it is answered.
// Lifetime: from the frame's last byte until its reply has left (or the connection is gone); owned by
// its connection, which waits for requests that are away before it dies.
// Invariant: answered exactly once: respond, respond_nothing or close_connection.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <memory>
#include <new>
#include <span>
#include <type_traits>
#include <utility>

#include "broker/core/common/close_reason.h"
#include "broker/core/common/connection_info.h"
#include "broker/core/common/frame_hold.h"
#include "broker/core/common/request_logging.h"
#include "broker/core/common/request_metrics.h"
#include "broker/core/common/response_errors.h"
#include "broker/core/common/waits.h"
#include "broker/core/request/reply.h"
#include "broker/core/request/request_log.h"
#include "broker/core/request/request_origin.h"
#include "broker/core/request/time_meter.h"
#include "proto/messages/api.h"
#include "proto/messages/error_code.h"
#include "proto/messages/frame.h"
#include "proto/wire/arena.h"
#include "proto/wire/wire.h"
#include "reactor/base/intrusive_list.h"
#include "reactor/core/shard.h"
#include "reactor/net/send_piece.h"

namespace pelton::broker {

struct BrokerShard;
class RequestMemory;
namespace quota {
class ConnectionQuota;
}

inline constexpr ShardId kNoShard = UINT16_MAX;

struct InFlightTag;

// A place in the line of a connection's answers: a request, or what waits in its place (ShelvedFetch).
class InFlight : public ListHook<InFlightTag> {
 public:
  // With its answer and at home; then it is a request. Not read from Request::phase_: while the request is away another
  // shard writes that, and the message that brings the request home is still on its way.
  bool answered() const { return home_with_answer_; }
  bool is_request() const { return is_request_; }

  // Called on the home shard, at any time until the request ends, when the client has closed its side, ends its fetch
  // session or has sent what is no request: an answer that waits for more should come now. Set on the home shard.
  using OnEndWait = void (*)(void* owner);
  void set_on_end_wait(void* owner, OnEndWait on_end_wait) {
    wait_owner_ = owner;
    on_end_wait_ = on_end_wait;
  }
  void end_wait() {
    if (on_end_wait_ != nullptr) on_end_wait_(wait_owner_);
  }

 protected:
  ~InFlight() = default;
  bool home_with_answer_ = false;
  bool is_request_ = false;

 private:
  void* wait_owner_ = nullptr;
  OnEndWait on_end_wait_ = nullptr;
};

class Request : public InFlight {
 public:
  using Continue = void (*)(BrokerShard& here, Request& request);

  // --- what was asked; views live as long as the request, or until release_frame() ---
  proto::ApiKey api_key() const { return api_key_; }
  int16_t version() const { return version_; }
  std::string_view client_id() const { return client_id_; }
  MutableBytes body() const { return body_; }
  const ConnectionInfo& connection() const { return *info_; }
  proto::Arena& arena() { return arena_; }
  ShardId home() const { return home_; }
  // Returns the shard that holds the request now.
  BrokerShard& here() const { return *here_; }

  // What decoding may take at most, in bytes: hundreds of thousands of topics or partitions. What handlers make of
  // them is several times as much.
  static constexpr size_t kMostDecoded = 16 * 1024 * 1024;
  // And in elements of arrays (topics, partitions, groups, ...), together: what most handlers do with one takes 0.1 to
  // 0.4 us, and decoding is one step. Both limits grow on a broker that has more topics and partitions.
  static constexpr size_t kMostElements = 100'000;

  // Decodes the body as T (in the arena). nullptr: malformed; the connection is being closed and the
  // request needs no answer.
  template <class T>
  T* decode() {
    T* message = arena_.make<T>();
    proto::WireReader in(body_, arena_);
    message->decode(in, version_);
    if (!decoded(in.error())) return nullptr;
    if (logs_requests()) {
      logged_ = std::make_unique<LoggedRequest>();
      if (may_be_logged(api_key_, body_.size())) message->dump(logged_->asked, version_);
    }
    return message;
  }

  // State of the handler that must outlive the call; destroyed with the request, on its home shard.
  template <class T, class... Args>
  T& make_state(Args&&... args) {
    static_assert(alignof(T) <= alignof(std::max_align_t));
    auto place = arena_.array<Aligned>((sizeof(T) + sizeof(Aligned) - 1) / sizeof(Aligned));
    T* object = new (place.data()) T(std::forward<Args>(args)...);
    if constexpr (!std::is_trivially_destructible_v<T>)
      at_end(object, 1, [](void* first, size_t) { static_cast<T*>(first)->~T(); });
    return *object;
  }
  // `count` default-constructed ones.
  template <class T>
  std::span<T> make_states(size_t count) {
    static_assert(alignof(T) <= alignof(std::max_align_t));
    if (count == 0) return {};
    auto place = arena_.array<Aligned>((count * sizeof(T) + sizeof(Aligned) - 1) / sizeof(Aligned));
    T* objects = reinterpret_cast<T*>(place.data());
    std::uninitialized_default_construct_n(objects, count);
    at_end(objects, count,
           [](void* first, size_t n) { std::destroy_n(static_cast<T*>(first), n); });
    return {objects, count};
  }

  // Returns untouched memory for `count` objects. If they have a destructor, the caller must construct all of them
  // before it responds. They are destroyed after the other states, and may outlive the connection.
  template <class T>
  std::span<T> reserve_states(size_t count) {
    static_assert(alignof(T) <= alignof(std::max_align_t));
    if (count == 0) return {};
    T* objects = static_cast<T*>(arena_.raw(count * sizeof(T), alignof(T)));
    if constexpr (!std::is_trivially_destructible_v<T>) {
      auto* array = arena_.make<StateArray>();
      *array = {objects, count, sizeof(T), [](void* first, size_t n) { std::destroy_n(static_cast<T*>(first), n); },
                state_arrays_};
      state_arrays_ = array;
    }
    return {objects, count};
  }

  // --- answers; may be called on any shard, by whoever holds the request ---
  // The response's external records are reply().ranges(), indexed by their token; what pins their files is
  // state of the request (make_state), which goes when the reply has left.
  template <class T>
  void respond(const T& response) {
    respond_as(response, version_);
  }
  template <class T>
  void respond_error(proto::ErrorCode error) {
    T response;
    response.error_code = proto::wire(error);
    respond(response);
  }
  // An answer in another version than asked (ApiVersions answers an unknown version in version 0).
  template <class T>
  void respond_as(const T& response, int16_t version) {
    encode(with_throttle_time(response), version);
    finish();
  }
  // Acts like respond(), but a worker thread sizes and encodes a large response. The request must therefore own
  // everything that the response's views point to: in its arena, its frame, its states, or an immutable object that a
  // state holds. None of that may change afterwards.
  template <class T>
  void respond_large(const T& response) {
    if (!proto::exceeds_size(response, version_, inline_response_bytes())) return respond(response);
    encode_on_worker(&make_state<T>(with_throttle_time(response)), [](Request& request, const void* kept) {
      request.encode(*static_cast<const T*>(kept), request.version_);
    });
  }
  // Runs `then` on the responding shard once the response is in reply(). It can release what the views pointed to.
  void when_encoded(Continue then) { when_encoded_ = then; }
  // A body that was encoded before, in this version. It has no errors to count, and the request log does not show it.
  void respond_encoded(Bytes body);
  // Raises the throttle time that the response reports. respond_encoded() cannot report one.
  void throttle(int32_t ms) { throttle_ms_ = std::max(throttle_ms_, ms); }
  int32_t throttle_ms() const { return throttle_ms_; }
  // Responds without a header, as SaslHandshake version 0 requires for the tokens that follow it.
  void respond_raw(Bytes token);
  // acks=0: no bytes for this one.
  void respond_nothing();
  // The client broke the protocol: answers before it still leave, then the connection ends. `why` is a
  // literal, logged at a limited rate.
  void close_connection(const char* why, CloseReason reason = CloseReason::kBadRequest);

  using Work = RequestWork;
  // The request's work lies on one shard (kNoShard: on several), so a connection whose requests all go to
  // one other shard can move there. Call on the home shard.
  void works_on(ShardId shard, Work work = Work::kPartitions);
  // The fetch session of the connection, which moves with it. Call on the home shard.
  void uses_session(int32_t session_id);

  // Called on the home shard after the handler has returned, when many requests are under way: one that waits may give
  // its place to something smaller (ShelvedFetch), and is gone then. Set by the handler.
  using Shelve = void (*)(BrokerShard& here, Request& request);
  void set_shelve(Shelve how) { shelve_ = how; }

  // Runs `next` on shard `to` with this request (in a later turn, also when `to` is this shard).
  void hop(ShardId to, Continue next);
  // Runs `next` on this shard as deferred work. A handler calls it when its WorkStep must yield. Later requests of the
  // connection may start meanwhile, as after a hop.
  void continue_later(Continue next);
  // Does the same on the home shard, but the connection starts no other request until `next` has run. The steps of a
  // handler then take effect in the order of the requests.
  void continue_in_order(Continue next);

  // These explain a slow request. Only the holder of the request may call them.
  // Announces what the request waits for from now on. The wait lasts across hops, until the next one or the response.
  void begin_wait(const Wait& wait);
  // Does the same for a wait that only this shard, or the next one, can explain. `explain` may refine a long wait when
  // the request is answered or leaves the shard.
  using ExplainWait = void (*)(BrokerShard& here, Wait& wait, uint64_t since_ns);
  void begin_wait(const Wait& wait, ExplainWait explain);
  Waits& waits() { return waits_; }
  const Waits& waits() const { return waits_; }
  // The log names this partition, unless the longest wait concerns another one.
  void set_subject(const PartitionRef& partition) { subject_ = partition; }
  const PartitionRef& subject() const { return subject_; }

  // Turns a callable into a continuation. `state` is borrowed until that runs, and is restored before the call.
  template <class Then>
  Continue continuation(Then then) {
    using Saved = std::pair<Then, void*>;
    state = &make_state<Saved>(std::move(then), state);
    return [](BrokerShard& there, Request& request) {
      Saved saved = std::move(*static_cast<Saved*>(request.state));
      request.state = saved.second;
      saved.first(there, request);
    };
  }

  // What the handler keeps between hops and waits; points into the arena.
  void* state = nullptr;
  // It is null if no quota applies. Only the home shard may use it.
  quota::ConnectionQuota* quota = nullptr;
  // It is null unless request_percentage applies. It does not change after a part of the request has left its shard.
  std::shared_ptr<const TimeMeter> time_meter;

  Reply& reply() { return reply_; }

  // --- for ConnectionSet and Connection, on the home shard ---
  Request(ShardId home, RequestMemory& memory);
  ~Request();
  void begin(RequestOrigin& connection, FrameHold hold, MutableBytes frame, const proto::RequestHead& head);
  // Destroys the handler's states and releases the frame. The object can be used again when its memory has been freed.
  void end();
  // These destroy the arrays of reserve_states() and shrink the arena. The second returns whether it has finished.
  void free_memory();
  bool free_some_memory(WorkStep& step);
  // Releases the receive buffer early. body() becomes empty, and client_id() stays valid while anything needs it.
  void release_frame();
  bool frame_released() const { return frame_released_; }
  // Returns the block that the request holds, or null.
  const FrameBlock* frame_block() const { return hold_.get(); }
  // Something else has its place: there is no answer to come.
  void give_up();
  void shelve() {
    if (shelve_ != nullptr) shelve_(*here_, *this);
  }
  RequestOrigin& origin() const { return *connection_; }
  int32_t correlation_id() const { return correlation_id_; }
  const char* close_reason() const { return close_reason_; }
  CloseReason close_category() const { return close_category_; }
  // Charges its shard's memory with what it takes now; does nothing while the request is away.
  void charge();
  SendReply& sending() { return sending_; }
  RequestTimes& times() { return times_; }
  const RequestTimes& times() const { return times_; }
  // What the request log says of it; null: nothing.
  const LoggedRequest* logged() const { return logged_.get(); }

 private:
  // The decode limit is the arena's; what handlers build from a decoded request is bounded by it.
  static constexpr size_t kStateLimit = size_t{1} << 30;
  struct alignas(std::max_align_t) Aligned {
    std::byte bytes[alignof(std::max_align_t)];
  };
  using Destroy = void (*)(void* first, size_t count);
  struct StateEnd {
    void* first;
    size_t count;
    Destroy destroy;
    StateEnd* next;
  };

  struct StateArray {
    void* first;
    size_t count;
    size_t element_bytes;
    Destroy destroy;
    StateArray* next;
  };
  class WorkerEncoding;
  using Encode = void (*)(Request& request, const void* response);

  // A message holds only views, so the copy is cheap.
  template <class T>
  T with_throttle_time(T response) const {
    if constexpr (requires { response.throttle_time_ms; }) response.throttle_time_ms = throttle_ms_;
    return response;
  }
  // It may run on a worker thread.
  template <class T>
  void encode(const T& response, int16_t version) {
    reply_.encode(response, static_cast<int16_t>(api_key_), version, correlation_id_);
    visit_errors(response, [this](int16_t error) { count_error(error); });
    if (logged_ && reply_.bytes().size() <= kMostLogged) response.dump(logged_->answered, version);
  }
  size_t inline_response_bytes() const;
  void encode_on_worker(const void* response, Encode how);

  void at_end(void* first, size_t count, Destroy destroy) {
    auto* end = arena_.make<StateEnd>();
    *end = {first, count, destroy, state_ends_};
    state_ends_ = end;
  }

  bool decoded(proto::DecodeError error);
  void count_error(int16_t error);
  void finish();
  void count_wait(uint64_t now_ns);
  void arrived(Shard& here);  // message delivery: runs next_ or goes home
  void run_next();
  void on_sent(SendEnd end);

  ShardId home_;
  RequestMemory& memory_;  // The budget of the home shard.
  RequestOrigin* connection_ = nullptr;
  FrameHold hold_;
  const ConnectionInfo* info_ = nullptr;
  proto::ApiKey api_key_{};
  int16_t version_ = 0;
  int32_t correlation_id_ = 0;
  int32_t throttle_ms_ = 0;
  std::string_view client_id_;
  MutableBytes body_;
  proto::Arena arena_;
  Reply reply_;
  BrokerShard* here_ = nullptr;  // the shard that holds the request now
  Continue next_ = nullptr;
  Continue when_encoded_ = nullptr;
  WorkerEncoding* encoding_ = nullptr;  // It is set while a worker thread encodes the response.
  Message message_;
  DeferredWork deferred_ = DeferredWork::bind<&Request::run_next>(this);
  SendReply sending_;
  RequestTimes times_;
  Waits waits_;
  ExplainWait explain_wait_ = nullptr;
  PartitionRef subject_;
  std::unique_ptr<LoggedRequest> logged_;
  const char* close_reason_ = nullptr;
  CloseReason close_category_ = CloseReason::kBadRequest;
  // Home alone:
  size_t charged_ = 0;
  bool away_ = false;            // another shard holds it
  bool frame_released_ = false;
  bool little_memory_ = false;   // its decoding may take less than its size would allow
  Shelve shelve_ = nullptr;
  bool holds_connection_ = false;  // See continue_in_order().
  StateEnd* state_ends_ = nullptr;
  StateArray* state_arrays_ = nullptr;
  enum class Phase : uint8_t { kFree, kRunning, kAnswered } phase_ = Phase::kFree;  // who holds it
};

}  // namespace pelton::broker
