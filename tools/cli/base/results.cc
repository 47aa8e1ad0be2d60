#include "tools/cli/base/results.h"

#include <cctype>
#include <utility>

#include "reactor/base/printable.h"
#include "tools/cli/base/terminal.h"

namespace pelton::cli {

Error print_outcome(const Arguments& arguments, const JsonObject& json, std::string_view sentence) {
  if (arguments.has("--json")) return print(json.line());
  return sentence.empty() ? Error() : print(printable(sentence) + '\n');
}

ResultTable::Cell::Cell(const std::string& value) : text(value), json(json_bytes(value)) {}
ResultTable::Cell::Cell(int64_t value)
    : text(value < 0 ? "" : std::to_string(value)), json(value < 0 ? "null" : text) {}
ResultTable::Cell::Cell(std::string as_text, std::string as_json)
    : text(std::move(as_text)), json(std::move(as_json)) {}

ResultTable::ResultTable(std::initializer_list<std::string_view> fields) : fields_(fields), rows_(1) {
  for (std::string_view field : fields) {
    for (char& letter : rows_[0].emplace_back(field)) {
      letter = letter == '_' ? '-' : static_cast<char>(std::toupper(letter));
    }
  }
}

void ResultTable::add(std::initializer_list<Cell> cells) {
  JsonObject object;
  std::vector<std::string>& row = rows_.emplace_back();
  for (const Cell& cell : cells) {
    object.raw(fields_.at(row.size()), cell.json);
    row.push_back(cell.text);
  }
  json_ += object.line();
}

Error ResultTable::print(const Arguments& arguments, std::string_view summary) const {
  if (arguments.has("--json")) return cli::print(json_);
  return cli::print(summary.empty() ? text() : text() + '\n' + printable(summary) + '\n');
}

Error ResultTable::print_done(const Arguments& arguments, std::string_view sentence) const {
  return cli::print(arguments.has("--json") ? json_ : printable(sentence) + '\n');
}

}  // namespace pelton::cli
