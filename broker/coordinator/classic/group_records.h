// The records of classic groups in __consumer_offsets, as Apache Kafka 4.4 writes them: GroupMetadata value 3.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include <boost/unordered/unordered_flat_map.hpp>

#include "broker/coordinator/classic/classic_group.h"
#include "broker/coordinator/runtime/record_buffer.h"

namespace pelton::broker::group {

using coordinator::RecordBuffer;

// Member id -> assignment.
using Assignments = boost::unordered_flat_map<std::string, Blob>;

// A group as it is, with the assignment each member has.
void add_group_metadata(RecordBuffer& records, const ClassicGroup& group);
// The same with these assignments; a member without one gets an empty one.
void add_group_metadata(RecordBuffer& records, const ClassicGroup& group,
                        const Assignments& assignments);
// A group that was just created.
void add_new_group(RecordBuffer& records, const ClassicGroup& group);
void add_group_tombstone(RecordBuffer& records, std::string_view group_id);

}  // namespace pelton::broker::group
