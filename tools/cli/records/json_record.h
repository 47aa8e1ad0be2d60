// Reads a record from a line that `consume --json` has printed.
#pragma once

#include <deque>
#include <string>
#include <string_view>

#include "pelton/producer.h"

namespace pelton::cli {

class JsonRecordParser {
 public:
  explicit JsonRecordParser(bool keep_partitions) : keep_partitions_(keep_partitions) {}

  // The record receives views that are valid until the next call. Its topic stays as it is.
  client::Error parse(std::string_view line, client::ProducerRecord& record);

 private:
  bool keep_partitions_;
  bool warned_of_seconds_ = false;
  std::deque<std::string> fields_;
};

}  // namespace pelton::cli
