// The interface between a Request and the connection that received it and sends its response. Connection implements it.
//
// Every method is called on the request's home shard. The origin outlives its requests.
#pragma once

#include <cstdint>

#include "broker/core/common/connection_info.h"
#include "reactor/core/shard.h"
#include "reactor/net/send_piece.h"

namespace pelton::broker {

struct BrokerShard;
class Request;

// The kind of state that a request works on.
enum class RequestWork : uint8_t { kPartitions, kCoordinator };

class RequestOrigin {
 public:
  virtual const ConnectionInfo& info() const = 0;
  virtual BrokerShard& broker_shard() = 0;

  // Returns how many requests have started and still have to send their responses.
  [[nodiscard]] virtual int requests() const = 0;

  // Reports the shard that owns a request's state, so that the connection can migrate there.
  virtual void note_target(ShardId shard, RequestWork work) = 0;
  // Reports the fetch session that has to migrate with the connection.
  virtual void note_session(int32_t session_id) = 0;

  // No further request starts until each hold has been released, and until the iteration of the release has ended.
  virtual void hold_requests() = 0;
  virtual void release_requests() = 0;

  // Releases the frame of a request that goes on waiting. Every view into the frame becomes invalid.
  virtual void release_frame(Request& request) = 0;
  // The response is ready, or the request has finished without one.
  virtual void on_answered(Request& request) = 0;
  // The response has been sent, or it never will be.
  virtual void on_sent(Request& request, SendEnd end) = 0;

 protected:
  ~RequestOrigin() = default;
};

}  // namespace pelton::broker
