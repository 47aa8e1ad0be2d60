#include "tools/cli/rules/offset_csv.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <optional>
#include <utility>
#include <vector>

#include "reactor/base/java_values.h"
#include "tools/cli/rules/whole_number.h"

namespace pelton::cli {
namespace {

using CsvCells = std::vector<std::string>;

constexpr std::string_view kCsvForms = "a row is topic,partition,offset or group,topic,partition,offset";

// Splits a text into rows by the rules of RFC 4180, with any kind of line ending.
class CsvRows {
 public:
  explicit CsvRows(std::string_view text) : rest_(text) {
    const auto frequency = [&](char separator) { return std::ranges::count(text, separator); };
    // A comma loses a tie, because it can also be a part of a number.
    separator_ = std::ranges::max({';', '\t', ','}, {}, frequency);
  }

  [[nodiscard]] bool at_end() const { return rest_.empty(); }
  // Returns the line in which the next row starts.
  [[nodiscard]] size_t line() const { return line_; }

  // Omits the empty cells at the end of the row. Returns nothing if a quote is not closed.
  std::optional<CsvCells> next() {
    CsvCells cells;
    do {
      std::optional<std::string> cell = next_cell();
      if (!cell) return std::nullopt;
      cells.push_back(std::move(*cell));
    } while (skip(separator_));
    skip('\r');
    skip('\n');
    ++line_;
    while (!cells.empty() && cells.back().empty()) cells.pop_back();
    return cells;
  }

 private:
  bool skip(char letter) {
    const bool found = rest_.starts_with(letter);
    if (found) rest_.remove_prefix(1);
    return found;
  }

  std::string_view take_until(std::string_view ends) {
    const std::string_view taken = rest_.substr(0, rest_.find_first_of(ends));
    rest_.remove_prefix(taken.size());
    return taken;
  }

  std::optional<std::string> next_cell() {
    std::string cell;
    rest_.remove_prefix(std::min(rest_.size(), rest_.find_first_not_of(' ')));
    while (skip('"')) {
      cell += take_until("\"");
      if (!skip('"')) return std::nullopt;
      if (rest_.starts_with('"')) cell += '"';
    }
    line_ += static_cast<size_t>(std::ranges::count(cell, '\n'));
    return cell.append(java_trim(take_until(std::string{separator_, '\r', '\n'})));
  }

  std::string_view rest_;
  char separator_ = ',';
  size_t line_ = 1;
};

// The tables of both tools call the offset NEW-OFFSET.
std::string csv_column_name(std::string_view heading) {
  std::string name;
  for (const unsigned char letter : heading) name += static_cast<char>(std::tolower(letter));
  return name == "new-offset" ? "offset" : name;
}

// Matches 1.23E+11 and 1,23E+11, in which a spreadsheet has kept only the digits that it displays.
bool has_exponent(std::string_view text) {
  const size_t at = text.find_first_not_of("0123456789.,+-");
  return at > 0 && at < text.size() && (text[at] == 'e' || text[at] == 'E');
}

// Returns why a cell is not a number from 0 to `max`, or an empty text.
std::string csv_number_problem(std::string_view column, std::string_view text, int64_t max) {
  if (has_exponent(text)) {
    return fmt::format(
        "the {} '{}' has an exponent, so a spreadsheet has probably rounded it; start again from the original file, "
        "and import the column as text",
        column, text);
  }
  if (const int64_t value = parse_whole_number(text).value_or(-1); value >= 0 && value <= max) return {};
  return fmt::format("the {} must be an integer from 0 to {}, not '{}'{}", column, max, text,
                     parse_java_long(text) ? "" : number_advice(column, text));
}

// Collects the rows of a file. Its functions return the problem of a row, or an empty text.
class OffsetTable {
 public:
  explicit OffsetTable(std::string_view group) : default_group_(group) {}

  std::string add(const CsvCells& cells, size_t line) {
    // The line "sep=;" tells Excel the separator.
    if (cells.empty() || cells == CsvCells{"sep="}) return {};
    CsvCells names;
    for (const std::string& cell : cells) names.push_back(csv_column_name(cell));
    if (std::ranges::count(names, "partition") > 0 && std::ranges::count(names, "offset") > 0) {
      return set_heading(std::move(names));
    }
    if (columns_.empty()) columns_ = kafka_columns(cells.size());
    if (cells.size() == columns_.size()) return add_offset(cells, line);
    return fmt::format("expected {} values, but found {}; {}", columns_.size(), cells.size(), kCsvForms);
  }

  [[nodiscard]] const std::map<std::string, SavedOffsets>& groups() const { return groups_; }

 private:
  // Returns the columns of Apache Kafka's form that is nearest to this width.
  static CsvCells kafka_columns(size_t width) {
    return width > 3 ? CsvCells{"group", "topic", "partition", "offset"} : CsvCells{"topic", "partition", "offset"};
  }

  // An unknown column is not ignored, because it may be the group under another name.
  std::string set_heading(CsvCells names) {
    if (!std::ranges::is_permutation(names, kafka_columns(names.size()))) {
      return "a heading must name the columns topic, partition, offset and optionally group; remove any other column";
    }
    columns_ = std::move(names);
    return {};
  }

  std::string add_offset(const CsvCells& cells, size_t line) {
    std::map<std::string, std::string> row{{"group", default_group_}};
    for (size_t i = 0; i < cells.size(); ++i) {
      if (cells[i].empty()) return fmt::format("the {} is empty", columns_[i]);
      row[columns_[i]] = cells[i];
    }
    std::string problem = csv_number_problem("partition", row["partition"], INT32_MAX);
    if (!problem.empty()) return fmt::format("{}; {}", problem, kCsvForms);
    problem = csv_number_problem("offset", row["offset"], INT64_MAX);
    if (!problem.empty()) return problem;

    const auto index = static_cast<int32_t>(parse_whole_number(row["partition"]).value_or(0));
    const SavedOffset saved{parse_whole_number(row["offset"]).value_or(0), line};
    const SavedOffset& first = groups_[row["group"]].try_emplace({row["topic"], index}, saved).first->second;
    if (first.offset == saved.offset) return {};
    return fmt::format("partition {} of topic '{}' has another offset in line {}; remove one of the rows", index,
                       row["topic"], first.line);
  }

  std::string default_group_;
  CsvCells columns_;
  std::map<std::string, SavedOffsets> groups_;
};

}  // namespace

client::Expected<SavedOffsets> parse_offset_csv(std::string_view text, std::string_view group, std::string_view file) {
  constexpr auto kCode = client::ErrorCode::kInvalidProperty;
  OffsetTable table(group);
  for (CsvRows rows(text); !rows.at_end();) {
    const size_t line = rows.line();
    const std::optional<CsvCells> cells = rows.next();
    const std::string problem = cells ? table.add(*cells, line) : "a quote is not closed";
    if (!problem.empty()) return client::Error(kCode, fmt::format("{}:{}: {}", file, line, problem));
  }
  const auto& groups = table.groups();
  if (const auto found = groups.find(std::string(group)); found != groups.end()) return found->second;
  if (groups.empty()) return client::Error(kCode, fmt::format("{} has no offsets; {}", file, kCsvForms));
  return client::Error(kCode, fmt::format("{} has no offsets of group '{}', only of others such as '{}'; name one of "
                                          "those groups, or remove the group column",
                                          file, group, groups.begin()->first));
}

// A topic's name has no character that needs quotes.
std::string offset_csv_row(const client::TopicPartition& partition, int64_t offset) {
  return fmt::format("{},{},{}\n", partition.topic, partition.partition, offset);
}

}  // namespace pelton::cli
