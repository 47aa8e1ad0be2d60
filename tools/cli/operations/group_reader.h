// Reads the members, the offsets and the lag of groups.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <vector>

#include "pelton/admin.h"
#include "tools/cli/base/command.h"
#include "tools/cli/rules/group_lag.h"

namespace pelton::cli {

Error no_such_group(const std::string& id);
// Fails with no_such_group() if the group does not exist.
Expected<client::GroupDescription> describe_existing_group(client::Admin& admin, const std::string& id);

// Returns the committed offsets, or the start offsets and the lag of a share group.
Expected<GroupLags> read_group_offsets(client::Admin& admin, const client::GroupDescription& group);
// Reads the offsets, and adds the partitions that are assigned to the members in the group's description.
Error read_progress(client::Admin& admin, GroupProgress& group);
// Describes the group first. The description needs only its id.
Error read_members_and_progress(client::Admin& admin, GroupProgress& group);
// Calls `read` for each group, and stores its error in the group. A group takes several round trips, so threads share
// the work. A thread stops at its first timeout, which bounds the wait for a coordinator that is down.
std::vector<GroupProgress> read_groups(const std::vector<client::GroupListing>& listings,
                                       const std::function<Error(GroupProgress&)>& read);

// Reads the end offsets and computes the lag. Call it last, because ends that are older than the commits would hide
// lag. A partition that is offline or deleted has no end offset, and does not hide the lag of the others.
Error read_lag(client::Admin& admin, std::span<GroupProgress> groups);
// This form saves a request if the caller knows which partitions are online.
Error read_lag(client::Admin& admin, std::span<GroupProgress> groups,
               const std::function<bool(const client::TopicPartition&)>& is_online);

}  // namespace pelton::cli
