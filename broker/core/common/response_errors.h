// The error codes in a response, wherever they stand: its own, and those of its topics, partitions, groups, ...
//
// Pure. A response without such members costs nothing; each that has some names their lists as Apache Kafka does.
#pragma once

namespace pelton::broker {

// Calls count(code) for each that is an error.
template <class T, class Count>
void visit_errors(const T& part, Count&& count) {
  if constexpr (requires { part.error_code; }) {
    if (part.error_code != 0) count(part.error_code);
  }
  [[maybe_unused]] auto each = [&](const auto& rows) {
    for (const auto& row : rows) visit_errors(row, count);
  };
  if constexpr (requires { part.responses; }) each(part.responses);
  if constexpr (requires { part.results; }) each(part.results);
  if constexpr (requires { part.groups; }) each(part.groups);
  if constexpr (requires { part.topics; }) each(part.topics);
  if constexpr (requires { part.partitions; }) each(part.partitions);
  if constexpr (requires { part.partition_responses; }) each(part.partition_responses);
  if constexpr (requires { part.coordinators; }) each(part.coordinators);
  if constexpr (requires { part.members; }) each(part.members);
  if constexpr (requires { part.markers; }) each(part.markers);
  if constexpr (requires { part.replica_election_results; }) each(part.replica_election_results);
  if constexpr (requires { part.partition_result; }) each(part.partition_result);
}

}  // namespace pelton::broker
