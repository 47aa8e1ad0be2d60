#include "tools/cli/apply/yaml_writer.h"

#include <strings.h>
#include <yaml.h>

#include <algorithm>
#include <cctype>

namespace pelton::cli {
namespace {

// libyaml quotes only what would break the syntax. Other parsers would also give a type to 007, 1e3, 12:30 and no.
bool is_plain_word(const std::string& text) {
  constexpr const char* kTypedWords[] = {"y", "n", "yes", "no", "on", "off", "true", "false", "null"};
  const auto is_ordinary = [](unsigned char c) { return std::isalnum(c) != 0 || c == '.' || c == '_' || c == '-'; };
  return std::isalpha(static_cast<unsigned char>(text[0])) != 0 && std::ranges::all_of(text, is_ordinary) &&
         std::ranges::none_of(kTypedWords, [&](const char* word) { return ::strcasecmp(word, text.c_str()) == 0; });
}

// This function and the next return the index of the new node, or 0 after a failure.
int add_yaml_scalar(yaml_document_t& document, const std::string& text, bool is_typed) {
  const auto style = is_typed || is_plain_word(text) ? YAML_PLAIN_SCALAR_STYLE : YAML_DOUBLE_QUOTED_SCALAR_STYLE;
  return yaml_document_add_scalar(&document, nullptr, reinterpret_cast<const yaml_char_t*>(text.data()),
                                  static_cast<int>(text.size()), style);
}

int add_yaml_node(yaml_document_t& document, const YamlNode& node) {
  using enum YamlNode::Kind;
  if (node.kind != kList && node.kind != kMapping) return add_yaml_scalar(document, node.text, node.is_typed);
  const bool is_flat = std::ranges::all_of(node.children, [](const YamlNode& child) { return child.kind == kScalar; });
  const auto list_style = is_flat ? YAML_FLOW_SEQUENCE_STYLE : YAML_BLOCK_SEQUENCE_STYLE;
  const int parent = node.kind == kList ? yaml_document_add_sequence(&document, nullptr, list_style)
                                        : yaml_document_add_mapping(&document, nullptr, YAML_BLOCK_MAPPING_STYLE);
  for (const YamlNode& child : node.children) {
    const int value = add_yaml_node(document, child);
    if (parent == 0 || value == 0) return 0;
    if (node.kind == kList) {
      if (yaml_document_append_sequence_item(&document, parent, value) == 0) return 0;
      continue;
    }
    const int key = add_yaml_scalar(document, child.key, false);
    if (key == 0 || yaml_document_append_mapping_pair(&document, parent, key, value) == 0) return 0;
  }
  return parent;
}

int append_yaml_output(void* text, unsigned char* bytes, size_t size) {
  static_cast<std::string*>(text)->append(reinterpret_cast<const char*>(bytes), size);
  return 1;
}

}  // namespace

std::optional<std::string> write_yaml(const YamlNode& root) {
  yaml_document_t document{};
  yaml_emitter_t emitter{};
  std::string text;
  bool ok = yaml_document_initialize(&document, nullptr, nullptr, nullptr, 1, 1) != 0 &&
            add_yaml_node(document, root) != 0 && yaml_emitter_initialize(&emitter) != 0;
  if (ok) {
    yaml_emitter_set_output(&emitter, append_yaml_output, &text);
    yaml_emitter_set_unicode(&emitter, 1);
    yaml_emitter_set_width(&emitter, -1);
    ok = yaml_emitter_dump(&emitter, &document) != 0;  // It frees the document, even if it fails.
  } else {
    yaml_document_delete(&document);
  }
  yaml_emitter_delete(&emitter);
  return ok ? std::optional(text) : std::nullopt;
}

}  // namespace pelton::cli
