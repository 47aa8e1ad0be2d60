#include "reactor/base/java_properties.h"

#include <cctype>
#include <utility>

namespace pelton {
namespace {

bool is_blank(char c) { return c == ' ' || c == '\t' || c == '\f'; }

// Joins continued lines: next() gives one logical line with its escapes still in it.
class LogicalLines {
 public:
  // A byte order mark, which some editors put in front, would be part of the first key.
  explicit LogicalLines(std::string_view text) : left_(text) {
    constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
    if (left_.starts_with(kByteOrderMark)) left_.remove_prefix(kByteOrderMark.size());
  }

  bool next(std::string& line) {
    line.clear();
    std::string_view natural;
    while (take_natural(natural)) {
      if (natural.empty() || natural == "\\" || natural.front() == '#' || natural.front() == '!') continue;
      first_ = number_;
      bool more = take_continuation_mark(natural);
      line.append(natural);
      while (more && take_natural(natural)) {
        more = take_continuation_mark(natural);
        line.append(natural);
      }
      return true;
    }
    return false;
  }
  int number() const { return first_; }

 private:
  bool take_natural(std::string_view& line) {
    if (left_.empty()) return false;
    ++number_;
    size_t end = left_.find_first_of("\r\n");
    line = left_.substr(0, end);
    if (end == std::string_view::npos) {
      left_ = {};
    } else {
      bool pair = left_.substr(end, 2) == "\r\n";
      left_.remove_prefix(end + (pair ? 2 : 1));
    }
    while (!line.empty() && is_blank(line.front())) line.remove_prefix(1);
    return true;
  }

  // An odd number of backslashes at the end continues the line, and the last backslash is removed.
  static bool take_continuation_mark(std::string_view& line) {
    size_t count = 0;
    while (count < line.size() && line[line.size() - 1 - count] == '\\') ++count;
    if (count % 2 == 0) return false;
    line.remove_suffix(1);
    return true;
  }

  std::string_view left_;
  int number_ = 0;
  int first_ = 0;
};

// Returns false if a \u is not followed by four hexadecimal digits.
bool unescape(std::string_view text, std::string& out) {
  uint32_t high = 0;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '\\' || i + 1 == text.size()) {
      out.push_back(text[i]);
      continue;
    }
    char c = text[++i];
    if (c == 'u') {
      uint32_t code = 0;
      if (text.size() - i < 5) return false;
      for (int digit = 0; digit < 4; ++digit) {
        char hex = text[++i];
        if (!std::isxdigit(static_cast<unsigned char>(hex))) return false;
        code = code * 16 + static_cast<uint32_t>(hex <= '9' ? hex - '0' : (hex | 0x20) - 'a' + 10);
      }
      if (code >= 0xD800 && code < 0xDC00) {
        high = code;
        continue;
      }
      if (high != 0 && code >= 0xDC00 && code < 0xE000) {
        code = 0x10000 + ((high - 0xD800) << 10) + (code - 0xDC00);
      }
      high = 0;
      append_utf8(out, code);
    } else {
      out.push_back(c == 't' ? '\t' : c == 'n' ? '\n' : c == 'r' ? '\r' : c == 'f' ? '\f' : c);
    }
  }
  return true;
}

// Returns the end of the key, which is the first '=', ':' or blank that no backslash escapes.
size_t key_end(std::string_view line) {
  for (size_t i = 0; i < line.size(); ++i) {
    if (line[i] == '\\') {
      ++i;
    } else if (line[i] == '=' || line[i] == ':' || is_blank(line[i])) {
      return i;
    }
  }
  return line.size();
}

std::string_view value_after(std::string_view line, size_t end) {
  line.remove_prefix(end);
  auto skip_blanks = [&line] {
    while (!line.empty() && is_blank(line.front())) line.remove_prefix(1);
  };
  skip_blanks();
  if (!line.empty() && (line.front() == '=' || line.front() == ':')) line.remove_prefix(1);
  skip_blanks();
  return line;
}

}  // namespace

void append_utf8(std::string& out, uint32_t code) {
  auto put = [&out](uint32_t byte) { out.push_back(static_cast<char>(byte)); };
  if (code < 0x80) {
    put(code);
  } else if (code < 0x800) {
    put(0xC0 | code >> 6), put(0x80 | (code & 0x3F));
  } else if (code < 0x10000) {
    put(0xE0 | code >> 12), put(0x80 | (code >> 6 & 0x3F)), put(0x80 | (code & 0x3F));
  } else {
    put(0xF0 | code >> 18), put(0x80 | (code >> 12 & 0x3F));
    put(0x80 | (code >> 6 & 0x3F)), put(0x80 | (code & 0x3F));
  }
}

Result<std::vector<JavaProperty>, JavaPropertiesError> parse_java_properties(std::string_view text) {
  std::vector<JavaProperty> properties;
  LogicalLines lines(text);
  std::string line;
  while (lines.next(line)) {
    JavaProperty property;
    property.line = lines.number();
    size_t end = key_end(line);
    if (!unescape(std::string_view(line).substr(0, end), property.key) ||
        !unescape(value_after(line, end), property.value)) {
      return std::unexpected(JavaPropertiesError{property.line, "\\u must be followed by four hexadecimal digits"});
    }
    properties.push_back(std::move(property));
  }
  return properties;
}

}  // namespace pelton
