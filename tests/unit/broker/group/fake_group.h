// A group that only occupies an id, as a group of another type does.
#pragma once

#include "broker/coordinator/group_type/group.h"

namespace pelton::broker::group {

class FakeGroup final : public Group {
 public:
  static constexpr GroupType kThirdType{100};

  FakeGroup(GroupType type, std::string id) : Group(type, std::move(id)) {}

  GroupStatus status() const override { return {type(), "Empty"}; }
  bool empty() const override { return true; }
  std::string_view listed_protocol_type() const override { return {}; }
  size_t member_count() const override { return {}; }
  std::optional<std::string_view> next_member_id(std::optional<std::string_view>) const override { return {}; }
  MemberView view_member(std::string_view) const override { return {}; }
  proto::ErrorCode validate_offset_commit(const Committer&) const override { return {}; }
  proto::ErrorCode validate_partition_commit(const Committer&, Uuid, int32_t) const override { return {}; }
  proto::ErrorCode validate_offset_fetch(std::optional<std::string_view>, int32_t) const override { return {}; }
  proto::ErrorCode validate_offset_delete() const override { return {}; }
  bool subscribed_to(std::string_view) const override { return {}; }
  std::optional<OffsetRetention> offset_retention() const override { return {}; }
  void add_tombstones(coordinator::RecordBuffer&) const override {}
  void before_erase() override {}
};

}  // namespace pelton::broker::group
