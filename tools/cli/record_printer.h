// Formats consumed records as JSON, or as text in the layout of Apache Kafka's DefaultMessageFormatter.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "pelton/consumer.h"
#include "tools/cli/command.h"

namespace pelton::cli {

class RecordPrinter {
 public:
  // Reads --json and --formatter-property.
  explicit RecordPrinter(Arguments& arguments);

  // Only the records of a share group have a delivery count.
  void append(const client::ConsumerRecord& record, std::string& out, std::optional<int32_t> delivery_count = {}) const;

 private:
  [[nodiscard]] std::string headers_text(const client::ConsumerRecord& record) const;

  bool json_;
  bool print_timestamp_;
  bool print_partition_;
  bool print_offset_;
  bool print_delivery_;
  bool print_headers_;
  bool print_key_;
  bool print_value_;
  std::string key_separator_;
  std::string line_separator_;
  std::string headers_separator_;
  std::string null_literal_;
};

}  // namespace pelton::cli
