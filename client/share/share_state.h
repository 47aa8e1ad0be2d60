// ShareState: what the application's threads and the loop thread of a share consumer exchange. Every use requires the
// mutex.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "client/consumer/member_state.h"
#include "client/net/connection.h"
#include "client/share/acquired_reader.h"
#include "client/share/acquisition.h"
#include "client/share/buffered_locks.h"
#include "pelton/share_consumer.h"

namespace pelton::client::detail {

struct ShareState : MemberState {
  std::mutex mutex;
  std::condition_variable progress;
  Error error;        // The next poll() returns it.
  Error topic_error;  // It concerns one topic or partition, so poll() keeps fetching the others.

  // These fields describe the membership.
  std::string member_id;  // It stays the same for the life of the consumer.
  std::vector<std::string> topics;
  std::set<std::string> denied_topics;  // A heartbeat that names one of these would fail as a whole.
  bool polling = false;
  uint64_t last_progress_ns = 0;  // This is the end of the latest poll(), or the latest renewal.
  std::set<SharePartitionId> assigned;
  bool routes_outdated = false;  // The topics or the assignment have changed.

  // A lock runs from the moment of the fetch, so records are fetched only on demand. Each poll() that finds none starts
  // a round, in which a broker gets one request, or further ones while that poll() waits.
  uint64_t fetch_round = 0;
  size_t wanted_records = 0;   // It becomes 0 when records arrive.
  size_t granted_records = 0;  // This is the sum of MaxRecords over the fetches in flight.
  bool draining = false;       // The application waits for those fetches.
  std::deque<AcquiredReader> fetched;
  BufferedLocks buffered;
  int32_t lock_timeout_ms = 0;

  Acknowledgements staged;  // They wait for the next poll(), commit() or close(), so that one request carries them all.
  bool locks_aging = false;  // A staged acknowledgement could outlast its lock, so each is sent at once.
  Acknowledgements outbox;   // No session has queued these yet.
  size_t unconfirmed = 0;    // It counts the acknowledgements that have entered the outbox and have no result.
  int32_t waiting_commits = 0;
  ShareConsumer::CommitResults results;
  Error latest_failure;
  bool must_close_sessions = false;  // The loop thread clears it when no session is left.

  uint64_t fetches = 0;
  uint64_t failed_acknowledgements = 0;
  NetworkCounters network;
};

inline void move_to_outbox(ShareState& state, Acknowledgements& acknowledgements) {
  state.unconfirmed += acknowledgements.size();
  state.outbox.insert(state.outbox.end(), acknowledgements.begin(), acknowledgements.end());
  acknowledgements.clear();
}

}  // namespace pelton::client::detail
