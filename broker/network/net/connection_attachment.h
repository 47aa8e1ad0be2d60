// State of a higher layer that migrates with a connection and ends with it. Share sessions are the only kind.
//
// The connection owns it. No request of the connection is in flight during any of these calls.
#pragma once

namespace pelton::broker {

struct BrokerShard;

class ConnectionAttachment {
 public:
  virtual ~ConnectionAttachment() = default;

  // A migration calls the first on the old shard, and the second on the shard that continues with the connection.
  virtual void on_leave(BrokerShard& here) = 0;
  virtual void on_arrive(BrokerShard& here) = 0;
  // It is not called if the event loop ends first.
  virtual void on_close(BrokerShard& here) = 0;
};

}  // namespace pelton::broker
