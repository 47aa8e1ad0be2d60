#include "broker/core/config/java_pattern.h"

#include <fmt/format.h>

#include <bitset>
#include <cstddef>
#include <optional>

#include "broker/core/common/ascii.h"

namespace pelton::broker {
namespace {

// Rewrites the constructs that RE2 lacks or reads differently, and copies the rest.
class PatternTranslator {
 public:
  explicit PatternTranslator(std::string_view pattern) : rest_(pattern) {}

  Result<std::string, std::string> translate() {
    const std::string_view whole = rest_;
    std::string out;
    while (!rest_.empty()) {
      if (take("\\Z")) {
        out += "\\z";
      } else if (take("\\")) {
        out += escape(/*in_class=*/false);
      } else if (take("[")) {
        const std::optional<std::string> translated = character_class(0);
        // A pattern such as [[] is invalid in Java, but valid in RE2.
        if (!translated) return std::string(whole);
        out += *translated;
      } else if (take("(?<")) {
        out += rest_.starts_with('=') || rest_.starts_with('!') ? "(?<" : "(?P<";
      } else {
        out += take_bytes(1);
      }
    }
    if (!error_.empty()) return std::unexpected(error_);
    return out;
  }

 private:
  static constexpr size_t kAsciiSize = 128;
  static constexpr int kMaxDepth = 8;
  static constexpr int kMaxOperands = 64;
  // The last bit represents all characters outside ASCII.
  using Characters = std::bitset<kAsciiSize + 1>;

  bool take(std::string_view prefix) {
    if (!rest_.starts_with(prefix)) return false;
    rest_.remove_prefix(prefix.size());
    return true;
  }

  std::string take_bytes(size_t count) {
    std::string taken(rest_.substr(0, count));
    rest_.remove_prefix(taken.size());
    return taken;
  }

  std::string take_until(std::string_view end) {
    std::string taken = take_bytes(rest_.find(end));
    take(end);
    return taken;
  }

  // Returns the content of a character class for \p{name}, or for \P{name} if `negated` is set.
  static std::string named_class(std::string_view name, bool negated) {
    for (std::string_view posix : {"ASCII", "Alnum", "Alpha", "Blank", "Cntrl", "Digit", "Graph", "Lower", "Print",
                                   "Punct", "Space", "Upper", "XDigit"}) {
      if (name == posix) return fmt::format("[:{}{}:]", negated ? "^" : "", ascii_lowercase(name));
    }
    if (name.starts_with("Is")) name.remove_prefix(2);
    return fmt::format("\\{}{{{}}}", negated ? 'P' : 'p', name);
  }

  // Consumes the text after a backslash.
  std::string escape(bool in_class) {
    auto as_class = [&](const std::string& content) { return in_class ? content : fmt::format("[{}]", content); };
    constexpr const char* kBlanks = R"(\t \xA0\x{1680}\x{180E}\x{2000}-\x{200A}\x{202F}\x{205F}\x{3000})";
    if (take("Q")) return re2::RE2::QuoteMeta(take_until("\\E"));
    if (take("p{")) return as_class(named_class(take_until("}"), false));
    if (take("P{")) return as_class(named_class(take_until("}"), true));
    if (take("s")) return as_class("[:space:]");
    if (take("S")) return as_class("[:^space:]");
    if (take("h")) return as_class(kBlanks);
    if (!in_class && take("H")) return fmt::format("[^{}]", kBlanks);
    if (take("e")) return "\\x1B";
    if (rest_.size() > 4 && take("u")) {
      const std::string code = ascii_lowercase(take_bytes(4));
      if (code >= "d800" && code <= "dfff") error_ = "write a surrogate pair as one \\x{...}";
      return fmt::format("\\x{{{}}}", code);
    }
    // Java writes up to 3 octal digits after \0, and RE2 counts that zero as one of them.
    if (rest_.size() >= 4 && rest_.find_first_not_of("01234567") >= 4 && rest_[1] <= '3') take("0");
    if (!rest_.empty() && static_cast<unsigned char>(rest_.front()) >= kAsciiSize) return {};
    return fmt::format("\\{}", take_bytes(1));
  }

  // Consumes a class after its opening bracket. Returns nothing if the class is not closed.
  std::optional<std::string> character_class(int depth) {
    const bool negated = take("^");
    std::string items = take("]") ? "\\]" : "";
    std::string nested;  // Each nested class is an alternative that starts with a bar.
    std::optional<Characters> common;
    auto end_operand = [&] {
      if (items.empty() && nested.empty()) return;
      const std::string operand = items.empty() ? nested.substr(1) : fmt::format("[{}]{}", items, nested);
      common = common.value_or(~Characters()) & characters_of(operand);
      items.clear();
      nested.clear();
    };
    while (!take("]")) {
      if (rest_.empty()) return std::nullopt;
      if (take("\\")) {
        items += escape(/*in_class=*/true);
      } else if (at_posix_class()) {
        items += take_bytes(rest_.find(']') + 1);
      } else if (take("[")) {
        if (depth == kMaxDepth) {
          error_ = "character classes are nested too deeply";
          return "";
        }
        const std::optional<std::string> inner = character_class(depth + 1);
        if (!inner) return std::nullopt;
        nested.append("|").append(*inner);
        if (take("-")) items += "\\-";
      } else if (take("&&")) {
        end_operand();
      } else {
        if (rest_.starts_with('^') || rest_.starts_with("-[")) items += '\\';
        items += take_bytes(1);
      }
    }
    if (!common && nested.empty()) return fmt::format("[{}{}]", negated ? "^" : "", items);
    end_operand();
    return class_of(negated ? ~*common : *common);
  }

  [[nodiscard]] bool at_posix_class() const {
    if (!rest_.starts_with("[:")) return false;
    const size_t end = rest_.find_first_not_of("^abcdefghijklmnopqrstuvwxyz", 2);
    return end != std::string_view::npos && rest_.substr(end).starts_with(":]");
  }

  Characters characters_of(const std::string& operand) {
    static const re2::RE2 kBeyondAscii(R"([^[:ascii:]]|\\([pP23]|x[^0-7]))");
    if (re2::RE2::PartialMatch(operand, kBeyondAscii))
      error_ = "a character class with && or a nested class can name only ASCII characters";
    if (++operands_ > kMaxOperands) error_ = "there are too many nested character classes";
    Characters characters;
    if (!error_.empty()) return characters;
    const re2::RE2 compiled(operand, re2::RE2::Quiet);
    error_ = compiled.error();
    for (size_t code = 0; code < kAsciiSize; ++code)
      characters[code] = re2::RE2::FullMatch(std::string(1, static_cast<char>(code)), compiled);
    characters[kAsciiSize] = re2::RE2::FullMatch("\u0100", compiled);
    return characters;
  }

  static std::string class_of(const Characters& characters) {
    if (characters.all()) return "[\\d\\D]";
    if (characters.none()) return "[^\\d\\D]";
    const bool negated = characters[kAsciiSize];
    std::string out = negated ? "[^" : "[";
    for (size_t code = 0; code < kAsciiSize; ++code) {
      if (characters[code] != negated) out += fmt::format("\\x{:02x}", code);
    }
    return out + ']';
  }

  std::string_view rest_;
  std::string error_;
  int operands_ = 0;
};

}  // namespace

Result<std::unique_ptr<re2::RE2>, std::string> compile_java_pattern(std::string_view pattern) {
  auto translated = PatternTranslator(pattern).translate();
  if (!translated) return std::unexpected(translated.error());
  auto compiled = std::make_unique<re2::RE2>(*translated, re2::RE2::Quiet);
  if (!compiled->ok()) return std::unexpected(compiled->error());
  return compiled;
}

}  // namespace pelton::broker
