// The CSV format of `kafka-consumer-groups.sh --export` and `--from-file`. Nothing here performs I/O.
//
// A row is TOPIC,PARTITION,OFFSET, or GROUP,TOPIC,PARTITION,OFFSET in a file of several groups. The reader also accepts
// what spreadsheets add: semicolons or tabs, quotes, empty rows, and a heading that gives the order of the columns.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "pelton/error.h"
#include "pelton/types.h"

namespace pelton::cli {

struct SavedOffset {
  int64_t offset = 0;
  size_t line = 0;
};
using SavedOffsets = std::map<client::TopicPartition, SavedOffset>;

// Returns the offsets of the group, of which there is at least one. A bad row of any group is an error, whose message
// starts with `file` and the line. The text is UTF-8.
client::Expected<SavedOffsets> parse_offset_csv(std::string_view text, std::string_view group, std::string_view file);

// Returns a row without the group, as Apache Kafka writes it for a single group.
std::string offset_csv_row(const client::TopicPartition& partition, int64_t offset);

}  // namespace pelton::cli
