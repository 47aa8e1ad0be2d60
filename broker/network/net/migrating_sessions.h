// The interface through which a connection takes its fetch session to another shard, or leaves it. FetchSessions
// implements it, and the session is opaque to the network layer.
//
// Each shard has one instance and calls only its own.
#pragma once

#include <cstdint>
#include <memory>

namespace pelton::broker {

class FetchSession;

class MigratingSessions {
 public:
  // Removes the session from this shard. Returns null if it is not here or if a request is using it.
  virtual std::shared_ptr<FetchSession> take(int32_t id) = 0;
  // Adds a session that came from another shard. It is dropped if there is no room or if its id is in use.
  virtual void put(std::shared_ptr<FetchSession> session, uint64_t now_ns) = 0;
  // Closes the session of a connection that has ended, if it is a replica's. A follower never resumes a session on
  // another connection, and cannot close one whose id was in a lost response.
  virtual void abandon(int32_t id) = 0;

 protected:
  ~MigratingSessions() = default;
};

}  // namespace pelton::broker
