#include "proto/sasl/jaas.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <cstdint>
#include <optional>
#include <utility>

namespace pelton::proto::sasl {
namespace {

// Splits JAAS text into words, quoted strings and punctuation, as java.io.StreamTokenizer does.
class JaasTokens {
 public:
  explicit JaasTokens(std::string_view text) : text_(text) { advance(); }

  [[nodiscard]] bool at_end() const { return kind_ == Kind::kEnd; }
  [[nodiscard]] bool at_text() const { return kind_ == Kind::kText; }
  [[nodiscard]] const std::string& text() const { return value_; }

  // Returns the present word or string, and moves on.
  std::string take_text() {
    std::string taken = std::move(value_);
    advance();
    return taken;
  }

  // Moves on if the present token is this punctuation character.
  bool take(char punctuation) {
    if (kind_ != Kind::kPunctuation || text_[start_] != punctuation) return false;
    advance();
    return true;
  }

  [[nodiscard]] std::unexpected<std::string> expected(std::string_view what) const {
    if (unclosed_quote_)
      return std::unexpected(fmt::format("the quote in {} is not closed", position(*unclosed_quote_)));
    if (at_end()) return std::unexpected(fmt::format("expected {} at the end of the text", what));
    return std::unexpected(fmt::format("expected {} in {}", what, position(start_)));
  }

 private:
  enum class Kind : uint8_t { kEnd, kText, kPunctuation };

  [[nodiscard]] std::string position(size_t offset) const {
    std::string_view before = text_.substr(0, offset);
    size_t line_start = before.rfind('\n') + 1;  // It is 0 in the first line.
    return fmt::format("line {}, column {}", std::ranges::count(before, '\n') + 1, offset - line_start + 1);
  }

  static bool is_word_byte(unsigned char c) {
    return c >= 0x80 || std::isalnum(c) != 0 || std::string_view("._-$*").contains(static_cast<char>(c));
  }

  void advance() {
    skip_space_and_comments();
    start_ = next_;
    value_.clear();
    kind_ = Kind::kText;
    if (next_ == text_.size()) {
      kind_ = Kind::kEnd;
    } else if (text_[next_] == '"' || text_[next_] == '\'') {
      read_string();
    } else if (is_word_byte(text_[next_])) {
      while (next_ < text_.size() && is_word_byte(text_[next_])) value_ += text_[next_++];
    } else {
      kind_ = Kind::kPunctuation;
      ++next_;
    }
  }

  void skip_space_and_comments() {
    while (next_ < text_.size()) {
      if (static_cast<unsigned char>(text_[next_]) <= ' ') {
        ++next_;
      } else if (text_.substr(next_).starts_with("/*")) {
        size_t end = text_.find("*/", next_ + 2);
        next_ = end == std::string_view::npos ? text_.size() : end + 2;
      } else if (text_[next_] == '/') {  // In Java, a single slash also starts a comment.
        next_ = std::min(text_.find_first_of("\r\n", next_), text_.size());
      } else {
        return;
      }
    }
  }

  // In Java, the end of the line also ends a string.
  void read_string() {
    char quote = text_[next_++];
    while (next_ < text_.size()) {
      char c = text_[next_++];
      if (c == quote) return;
      if (c == '\n' || c == '\r') break;
      if (c != '\\') {
        value_ += c;
      } else if (next_ < text_.size()) {
        read_escape();
      }
    }
    if (!unclosed_quote_) unclosed_quote_ = start_;
  }

  [[nodiscard]] bool at_octal_digit() const {
    return next_ < text_.size() && text_[next_] >= '0' && text_[next_] <= '7';
  }

  void read_escape() {
    if (!at_octal_digit()) {
      char c = text_[next_++];
      size_t known = std::string_view("abfnrtv").find(c);
      value_ += known == std::string_view::npos ? c : "\a\b\f\n\r\t\v"[known];
      return;
    }
    int code = 0;
    for (int digits = text_[next_] <= '3' ? 3 : 2; digits > 0 && at_octal_digit(); --digits)
      code = code * 8 + (text_[next_++] - '0');
    // The escape denotes a character, which is stored as UTF-8.
    if (code >= 0x80) value_ += static_cast<char>(0xc0 | (code >> 6));
    value_ += static_cast<char>(code >= 0x80 ? 0x80 | (code & 0x3f) : code);
  }

  std::string_view text_;
  size_t start_ = 0;  // The present token starts at this offset.
  size_t next_ = 0;
  Kind kind_ = Kind::kEnd;
  std::string value_;
  std::optional<size_t> unclosed_quote_;  // It is the likely cause of any later error.
};

bool is_control_flag(std::string word) {
  std::ranges::transform(word, word.begin(), [](unsigned char c) { return std::tolower(c); });
  return word == "required" || word == "requisite" || word == "sufficient" || word == "optional";
}

Result<JaasEntry, std::string> parse_jaas_entry(JaasTokens& tokens) {
  if (!tokens.at_text()) return tokens.expected("the name of a login module");
  JaasEntry entry{.login_module = tokens.take_text()};
  if (!tokens.at_text() || !is_control_flag(tokens.text()))
    return tokens.expected("required, requisite, sufficient or optional");
  tokens.take_text();
  while (!tokens.take(';')) {
    if (!tokens.at_text()) return tokens.expected("an option or a semicolon");
    std::string name = tokens.take_text();
    if (!tokens.take('=')) return tokens.expected("an equals sign");
    if (!tokens.at_text()) return tokens.expected("the value of an option");
    entry.options.insert_or_assign(std::move(name), tokens.take_text());
  }
  return entry;
}

}  // namespace

Result<std::vector<JaasEntry>, std::string> parse_jaas_entries(std::string_view text) {
  JaasTokens tokens(text);
  std::vector<JaasEntry> entries;
  do {
    auto entry = parse_jaas_entry(tokens);
    if (!entry) return std::unexpected(entry.error());
    entries.push_back(std::move(*entry));
  } while (!tokens.at_end());
  return entries;
}

Result<std::map<std::string, std::vector<JaasEntry>, std::less<>>, std::string> parse_jaas_file(std::string_view text) {
  JaasTokens tokens(text);
  std::map<std::string, std::vector<JaasEntry>, std::less<>> sections;
  while (!tokens.at_end()) {
    if (!tokens.at_text() || sections.contains(tokens.text())) return tokens.expected("the name of a new section");
    std::vector<JaasEntry>& entries = sections[tokens.take_text()];
    if (!tokens.take('{')) {
      if (text.starts_with("\xEF\xBB\xBF")) return std::unexpected("it starts with a byte order mark; remove that");
      return tokens.expected("an opening brace");
    }
    while (!tokens.take('}')) {
      auto entry = parse_jaas_entry(tokens);
      if (!entry) return std::unexpected(entry.error());
      entries.push_back(std::move(*entry));
    }
    if (!tokens.take(';')) return tokens.expected("a semicolon");
  }
  return sections;
}

}  // namespace pelton::proto::sasl
