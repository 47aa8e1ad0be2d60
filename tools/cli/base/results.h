// Prints the result of a command as text or, with --json, as one JSON object per line.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "tools/cli/base/command.h"
#include "tools/cli/base/format.h"

namespace pelton::cli {

constexpr Option kJsonLinesOption = {"--json", "", "Print each result as a JSON object on one line."};

// Prints `json` or the sentence, which is escaped here. An empty sentence prints nothing.
Error print_outcome(const Arguments& arguments, const JsonObject& json, std::string_view sentence);

// Rows that can be printed in both forms. The field "log_end_offset" is the column LOG-END-OFFSET.
class ResultTable {
 public:
  struct Cell {
    Cell(const std::string& value);  // NOLINT(google-explicit-constructor)
    // A negative number is Kafka's mark for a missing value, and becomes null.
    Cell(int64_t value);  // NOLINT(google-explicit-constructor)
    Cell(std::string as_text, std::string as_json);

    std::string text;
    std::string json;
  };

  ResultTable(std::initializer_list<std::string_view> fields);

  // There must be one cell for each field.
  void add(std::initializer_list<Cell> cells);
  [[nodiscard]] std::string text() const { return table(rows_); }
  // `summary` follows the table, and is omitted from JSON.
  [[nodiscard]] Error print(const Arguments& arguments, std::string_view summary = {}) const;
  // Prints the JSON, or else only the sentence, because confirm() has shown the table.
  [[nodiscard]] Error print_done(const Arguments& arguments, std::string_view sentence) const;

 private:
  std::vector<std::string_view> fields_;
  TableRows rows_;
  std::string json_;
};

}  // namespace pelton::cli
