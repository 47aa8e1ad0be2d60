// StaticReplacementWrite: the record that stores a static member's new id while its group is
// stable; the join is answered when it is committed, and taken back when it cannot be stored.
//
// The callback of the write owns it.
#pragma once

#include <string>
#include <vector>

#include "broker/coordinator/classic/classic_groups.h"

namespace pelton::broker::group {

class ClassicGroups::StaticReplacementWrite {
 public:
  static constexpr int16_t kSkipAssignmentFrom = 9;

  // Before `old` is replaced.
  StaticReplacementWrite(const Entry& group, const ClassicMember& old, int16_t its_version)
      : version(its_version),
        old_leader(group.leader().value_or("")),
        old_member_id(old.id()),
        old_rebalance_timeout_ms(old.rebalance_timeout_ms),
        old_session_timeout_ms(old.session_timeout_ms),
        old_protocols(old.protocols) {
    for (const MemberProtocol& protocol : old_protocols) {
      views_.push_back({.name = protocol.name, .metadata = protocol.metadata});
    }
  }

  ClassicGroup::JoinProtocols old_protocol_views() const { return views_; }

  const int16_t version;
  const std::string old_leader;
  const std::string old_member_id;
  std::string new_member_id;
  const int32_t old_rebalance_timeout_ms;
  const int32_t old_session_timeout_ms;

 private:
  const std::vector<MemberProtocol> old_protocols;
  std::vector<proto::JoinGroupRequest::JoinGroupRequestProtocol> views_;
};

}  // namespace pelton::broker::group
