// What Java's String says of a text: Kafka places groups by String.hashCode and limits metadata by
// String.length, both over UTF-16 units. Pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace pelton::broker {

int32_t java_hash(std::string_view utf8);
size_t utf16_length(std::string_view utf8);

// Returns a key that sorts ids in the order of Apache Kafka's hash table, which spreads String.hashCode by Fibonacci
// hashing. The protocol specifies no order, but tests written against Kafka rely on this one. Only ids that share a
// bucket there can appear in another order.
uint64_t kafka_hash_order(std::string_view id);

// The partition of a coordinator's topic that a key belongs to. partitions > 0.
int32_t coordinator_partition_of(std::string_view key, int32_t partitions);

}  // namespace pelton::broker
