// The events that the group coordinator sends to the implementation of each group type.
//
// The coordinator owns one protocol for each type, on one shard. The protocols keep their groups in its GroupMap.
#pragma once

#include <cstdint>

#include "broker/coordinator/runtime/state_machine.h"
#include "broker/core/metadata/snapshot.h"
#include "proto/messages/error_code.h"

namespace pelton::broker::group {

class GroupProtocol {
 public:
  // `type` is the first int16 of a record's key.
  virtual bool owns_record(int16_t type) const = 0;
  // Returns false, and changes nothing, if the record cannot be read. A tombstone never affects a group of another
  // type. A value replaces such a group, because compaction can leave a group's offsets before its own records, and
  // those offsets have then created a classic group.
  virtual bool replay(const coordinator::ReplayedRecord& record, int16_t type) = 0;
  // The whole log has been replayed, so the members' sessions start.
  virtual void loaded() = 0;
  // Fails all waiting requests. The coordinator then destroys the groups.
  virtual void unloaded(proto::ErrorCode error) = 0;
  // The shard has a new catalog.
  virtual void topics_changed(const TopicChanges& changes) = 0;

 protected:
  ~GroupProtocol() = default;
};

}  // namespace pelton::broker::group
