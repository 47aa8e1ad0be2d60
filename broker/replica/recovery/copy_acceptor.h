// CopyAcceptor makes a copy electable although it is unverified, missing or damaged. One shard owns it.
//
// For a log that is offline, it only writes the files that an operator could write, and LogReloader finds them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>

#include "broker/core/common/notices.h"
#include "broker/core/metadata/replica_key.h"
#include "broker/core/shard/lifetime.h"
#include "broker/replica/recovery/copy_report.h"
#include "storage/remote/remote_segment.h"

namespace pelton::broker {

struct RemoteTier;

class CopyAcceptor {
 public:
  // `remote` is null unless the broker enables tiering.
  CopyAcceptor(BrokerShard& here, RemoteTier* remote);

  // Makes one attempt, if the partition has no leader and the copy is still in this state. The caller repeats the call
  // until the state changes, so a decision does not outlive its caller.
  void accept(Partition& partition, CopyState state);
  // Returns whether a recovering leader is empty or uncleanly elected, and may end before the remote segments do. If
  // so, it makes one attempt to continue the log after them. With `overdue`, it also reports the wait.
  bool awaits_remote_prefix(Partition& leader, bool overdue);
  // Returns whether an attempt is in progress, or its log has yet to be loaded.
  [[nodiscard]] bool is_accepting(const ReplicaKey& key) const;
  // Call it when the replica's log has been opened or removed.
  void forget(const ReplicaKey& key);

 private:
  [[nodiscard]] bool may_accept(Partition& partition, CopyState state) const;
  void begin(const ReplicaKey& key);
  void download(Partition& leader, const storage::RemoteSegment& last);
  // Returns whether the operator has ended the wait. Otherwise it looks for that marker.
  bool may_ignore_remote(Partition& leader);
  void write_marker(Partition& partition, CopyState state);

  BrokerShard& here_;
  RemoteTier* remote_;
  std::set<ReplicaKey> accepting_;
  uint64_t progress_ns_ = 0;                // A key was last added or removed at this time.
  std::map<ReplicaKey, int32_t> ignoring_;  // The marker was found in this leader epoch, or -1 during the search.
  size_t downloads_ = 0;
  RepeatedNotice accepted_;
  RepeatedNotice delayed_;
  RepeatedNotice without_remote_;
  Lifetime lifetime_;
};

}  // namespace pelton::broker
