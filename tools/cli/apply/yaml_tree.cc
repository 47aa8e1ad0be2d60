#include "tools/cli/apply/yaml_tree.h"

#include <fmt/format.h>
#include <yaml.h>

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <map>
#include <ranges>
#include <span>
#include <string_view>

namespace pelton::cli {
namespace {

constexpr size_t kMaxYamlDepth = 16;
// Aliases are copies, so a small file could otherwise fill the memory.
constexpr size_t kMaxYamlTreeBytes = size_t{128} << 20;

std::string yaml_text(const yaml_char_t* text) { return text == nullptr ? "" : reinterpret_cast<const char*>(text); }

// Names the nearest leftover of copied text up to a syntax error. libyaml often fails only some lines after it.
std::string copied_text_hint(std::string_view text, size_t error_line) {
  std::string hint;
  size_t number = 0;
  for (const auto part : text | std::views::split('\n')) {
    if (++number > error_line) break;
    std::string_view line(part.begin(), part.end());
    line.remove_prefix(std::min(line.size(), line.find_first_not_of(" \t")));
    if (line.starts_with("```")) {
      hint = fmt::format("; remove the Markdown fence in line {}", number);
    } else if (line.starts_with("//") || line.starts_with("/*")) {
      hint = fmt::format("; start the comment in line {} with #", number);
    } else if (line.substr(0, line.find('#')).contains("\xC2\xA0")) {
      hint = fmt::format("; line {} has a no-break space (U+00A0)", number);
    }
  }
  return hint;
}

// Returns the code of the escape \uXXXX at the start of the text, or 0.
uint32_t leading_utf16_escape(std::string_view text) {
  if (text.size() < 6 || !text.starts_with("\\u")) return 0;
  uint32_t code = 0;
  return std::from_chars(text.data() + 2, text.data() + 6, code, 16).ptr == text.data() + 6 ? code : 0;
}

// JSON escapes a character above U+FFFF as two surrogates, which libyaml rejects. This class replaces each pair with
// YAML's \UXXXXXXXX before parsing, and restores it in the scalars in which a backslash is an ordinary character.
class SurrogatePairs {
 public:
  std::string replace(std::string_view text) {
    constexpr size_t kPairLength = 12;
    std::string result;
    while (!text.empty()) {
      const uint32_t high = leading_utf16_escape(text);
      const uint32_t low = high >> 10 == 0xd800 >> 10 ? leading_utf16_escape(text.substr(6)) : 0;
      const bool is_pair = low >> 10 == 0xdc00 >> 10;
      const std::string_view part = text.substr(0, is_pair ? kPairLength : text.starts_with("\\\\") ? 2 : 1);
      text.remove_prefix(part.size());
      if (is_pair) {
        const std::string escape = fmt::format("\\U{:08X}", 0x10000 + ((high & 0x3ff) << 10) + (low & 0x3ff));
        pairs_.emplace(escape, part);
        result += escape;
      } else {
        result += part;
      }
    }
    return result;
  }

  [[nodiscard]] std::string restore(std::string_view text) const {
    constexpr size_t kEscapeLength = 10;
    std::string result;
    while (!text.empty()) {
      const auto pair =
          text.starts_with("\\U") ? pairs_.find(std::string(text.substr(0, kEscapeLength))) : pairs_.end();
      result += pair == pairs_.end() ? text.substr(0, 1) : pair->second;
      text.remove_prefix(pair == pairs_.end() ? 1 : kEscapeLength);
    }
    return result;
  }

 private:
  std::map<std::string, std::string> pairs_;  // It maps each replacement to the original text.
};

class YamlParser {
 public:
  YamlParser(const std::string& text, LineMessages& errors) : text_(surrogates_.replace(text)), errors_(errors) {
    if (yaml_parser_initialize(&parser_) == 0) fail(1, "there is not enough memory");
    yaml_parser_set_input_string(&parser_, reinterpret_cast<const yaml_char_t*>(text_.data()), text_.size());
  }
  YamlParser(const YamlParser&) = delete;
  YamlParser& operator=(const YamlParser&) = delete;
  ~YamlParser() {
    yaml_event_delete(&event_);
    yaml_parser_delete(&parser_);
  }

  std::vector<YamlNode> read_documents() {
    std::vector<YamlNode> documents;
    while (advance() && event_.type != YAML_STREAM_END_EVENT) {
      if (event_.type == YAML_DOCUMENT_START_EVENT && advance()) documents.push_back(read_node(0));
    }
    if (failed_) documents.clear();
    return documents;
  }

 private:
  using Kind = YamlNode::Kind;

  [[nodiscard]] size_t event_line() const { return event_.start_mark.line + 1; }

  void fail(size_t line, std::string message) {
    if (!std::exchange(failed_, true)) errors_.emplace(line, std::move(message));
  }

  bool advance() {
    if (failed_) return false;
    yaml_event_delete(&event_);
    if (yaml_parser_parse(&parser_, &event_) != 0) return true;
    std::string message = fmt::format("syntax error: {}", parser_.problem != nullptr ? parser_.problem : "no memory");
    if (parser_.context != nullptr) {
      message += fmt::format(" {} that starts in line {}", parser_.context, parser_.context_mark.line + 1);
    }
    if (const std::string hint = copied_text_hint(text_, parser_.problem_mark.line + 1); !hint.empty()) {
      message += hint;
    } else if (message.contains("cannot start any token") || message.contains("scanning an alias")) {
      message += "; indent with spaces, and quote a value that starts with a symbol such as *";
    }
    // An invalid character has only an offset.
    const auto breaks = std::ranges::count(std::string_view(text_).substr(0, parser_.problem_offset), '\n');
    fail(1 + (parser_.error == YAML_READER_ERROR ? static_cast<size_t>(breaks) : parser_.problem_mark.line), message);
    return false;
  }

  // Counts a node and its descendants against the limits.
  void charge(const YamlNode& node, size_t depth) {
    bytes_ += sizeof(node) + node.key.size() + node.text.size();
    if (bytes_ > kMaxYamlTreeBytes) fail(event_line(), "the content exceeds 128 MiB; split the file");
    if (depth > kMaxYamlDepth) fail(event_line(), "the values are nested too deeply");
    for (const YamlNode& child : node.children) charge(child, depth + 1);
  }

  // Returns the anchor of a node, and rejects tags such as !include, whose meaning would be lost.
  template <class Data>
  std::string read_properties(const Data& data) {
    const std::string tag = yaml_text(data.tag);
    if (!tag.empty() && !tag.starts_with("tag:yaml.org,2002:")) {
      fail(event_line(), fmt::format("the tag {} is not supported; write the value itself", tag));
    }
    return yaml_text(data.anchor);
  }

  // Reads the node that starts with the current event.
  YamlNode read_node(size_t depth) {
    if (event_.type == YAML_ALIAS_EVENT) return read_alias(depth);
    YamlNode node{.line = event_line()};
    charge(node, depth);
    std::string anchor;
    if (event_.type == YAML_SCALAR_EVENT) {
      const auto& scalar = event_.data.scalar;
      anchor = read_properties(scalar);
      node.text.assign(reinterpret_cast<const char*>(scalar.value), scalar.length);
      if (scalar.style != YAML_DOUBLE_QUOTED_SCALAR_STYLE) node.text = surrogates_.restore(node.text);
      const std::string& text = node.text;
      const bool is_null = text.empty() || text == "~" || text == "null" || text == "Null" || text == "NULL";
      node.kind = is_null && scalar.plain_implicit != 0 ? Kind::kNull : Kind::kScalar;
    } else if (event_.type == YAML_SEQUENCE_START_EVENT) {
      anchor = read_properties(event_.data.sequence_start);
      node.kind = Kind::kList;
      while (advance() && event_.type != YAML_SEQUENCE_END_EVENT) node.children.push_back(read_node(depth + 1));
    } else {
      anchor = read_properties(event_.data.mapping_start);
      node.kind = Kind::kMapping;
      node.children = read_members(depth + 1);
    }
    if (!anchor.empty() && !failed_) charge(anchors_[anchor] = node, depth);
    return node;
  }

  YamlNode read_alias(size_t depth) {
    const std::string name = yaml_text(event_.data.alias.anchor);
    const auto found = anchors_.find(name);
    if (found == anchors_.end()) {
      fail(event_line(), fmt::format("no earlier value has the anchor &{}", name));
      return {};
    }
    charge(found->second, depth);
    YamlNode copy = found->second;
    copy.line = event_line();
    return copy;
  }

  std::vector<YamlNode> read_members(size_t depth) {
    std::vector<YamlNode> members;
    std::map<std::string, size_t> lines;
    YamlNode merged{.kind = Kind::kList};
    while (advance() && event_.type != YAML_MAPPING_END_EVENT) {
      const YamlNode key = read_node(depth);
      if (key.text.empty()) fail(key.line, "a key must be a name");
      if (!advance()) break;
      YamlNode& member = key.text == "<<" ? merged : members.emplace_back();
      member = read_node(depth);
      member.key = key.text;
      member.line = key.line;
      if (const auto [first, is_new] = lines.emplace(key.text, key.line); !is_new) {
        errors_.emplace(key.line, fmt::format("'{}' is already set in line {}", key.text, first->second));
      }
    }
    for (YamlNode& source : merged.kind == Kind::kList ? std::span(merged.children) : std::span(&merged, 1)) {
      if (source.kind != Kind::kMapping) fail(source.line, "<< needs a mapping or a list of mappings");
      for (YamlNode& member : source.children) {
        if (lines.emplace(member.key, member.line).second) members.push_back(std::move(member));
      }
    }
    return members;
  }

  SurrogatePairs surrogates_;
  std::string text_;
  LineMessages& errors_;
  yaml_parser_t parser_{};
  yaml_event_t event_{};
  std::map<std::string, YamlNode> anchors_;
  size_t bytes_ = 0;
  bool failed_ = false;
};

}  // namespace

const YamlNode* YamlNode::find(std::string_view name) const {
  const auto found = std::ranges::find(children, name, &YamlNode::key);
  return found == children.end() ? nullptr : &*found;
}

std::vector<YamlNode> parse_yaml(const std::string& text, LineMessages& errors) {
  return YamlParser(text, errors).read_documents();
}

}  // namespace pelton::cli
