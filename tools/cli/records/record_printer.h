// Formats consumed records as JSON, with a format string, or in the layout of Apache Kafka's DefaultMessageFormatter.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "pelton/consumer.h"
#include "tools/cli/base/command.h"

namespace pelton::cli {

class RecordPrinter {
 public:
  // Reads --json, --format and --formatter-property.
  explicit RecordPrinter(Arguments& arguments);

  // Only the records of a share group have a delivery count.
  void append(const client::ConsumerRecord& record, std::string& out, std::optional<int32_t> delivery_count = {}) const;

 private:
  struct FormatPart {
    std::string literal;
    char field;  // The letter of the field that follows the literal, or 0.
  };

  void read_format(Arguments& arguments);
  [[nodiscard]] std::string headers_text(const client::ConsumerRecord& record) const;

  std::vector<FormatPart> format_;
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
