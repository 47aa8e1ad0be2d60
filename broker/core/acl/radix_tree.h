// RadixTree: an ordered map from byte strings to values. A copy takes constant time and shares all nodes with the
// original. A change then copies only the nodes on the path to its key. A lookup takes time in proportion to the length
// of the key and allocates nothing.
//
// Any thread may read or destroy a copy while one other thread changes a different copy.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <ranges>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace pelton::broker {

// A Value converts to false when it is absent, as a default-constructed Value does.
template <class Value>
class RadixTree {
  // A node without a value has at least two children.
  struct Node {
    std::string label;        // The bytes that the node adds to the key of its parent.
    std::string first_bytes;  // The first byte of each child's label, in ascending order.
    std::vector<std::shared_ptr<Node>> children;
    Value value{};

    const Node* child(char first) const {
      size_t index = first_bytes.find(first);
      return index == std::string::npos ? nullptr : children[index].get();
    }
  };
  using Link = std::shared_ptr<Node>;

 public:
  // Returns the values of a tree in the order of their keys. The tree must outlive the cursor and must not change.
  class Cursor {
   public:
    void start(const RadixTree& tree) {
      pending_.clear();
      if (tree) pending_.push_back(tree.root_.get());
    }
    // Returns null at the end.
    const Value* next() {
      while (!pending_.empty()) {
        const Node* node = pending_.back();
        pending_.pop_back();
        for (const Link& child : std::views::reverse(node->children)) pending_.push_back(child.get());
        if (node->value) return &node->value;
      }
      return nullptr;
    }

   private:
    std::vector<const Node*> pending_;
  };

  explicit operator bool() const { return root_ != nullptr; }

  const Value* find(std::string_view key) const {
    const Node* node = descend(key);
    return node != nullptr && key == node->label && node->value ? &node->value : nullptr;
  }

  // Returns whether any key is not empty.
  bool has_nonempty_key() const { return root_ != nullptr && !(root_->label.empty() && root_->children.empty()); }

  // Calls visit(value) for each key that is a prefix of `text`, including `text` itself.
  template <class Visit>
  void visit_prefixes_of(std::string_view text, const Visit& visit) const {
    for (const Node* node = root_.get(); node != nullptr && text.starts_with(node->label);) {
      if (node->value) visit(node->value);
      text.remove_prefix(node->label.size());
      node = text.empty() ? nullptr : node->child(text.front());
    }
  }

  // Returns whether test(value) holds for any key that starts with `prefix`.
  template <class Test>
  bool any_under(std::string_view prefix, const Test& test) const {
    const Node* node = descend(prefix);
    return node != nullptr && node->label.starts_with(prefix) && any_in(*node, test);
  }
  bool has_key_under(std::string_view prefix) const {
    return any_under(prefix, [](const Value&) { return true; });
  }

  // Calls change(value) for the key. The value is absent for a new key, and leaving it absent removes the key.
  template <class Change>
  void update(std::string_view key, const Change& change) {
    update_below(root_, key, change);
  }
  void set(std::string_view key, const Value& value) {
    update(key, [&](Value& stored) { stored = value; });
  }

 private:
  // Returns the node in whose label `key` ends, and removes the labels of the node's ancestors from `key`.
  const Node* descend(std::string_view& key) const {
    const Node* node = root_.get();
    while (node != nullptr && key.size() > node->label.size()) {
      if (!key.starts_with(node->label)) return nullptr;
      key.remove_prefix(node->label.size());
      node = node->child(key.front());
    }
    return node;
  }

  template <class Test>
  static bool any_in(const Node& node, const Test& test) {
    if (node.value && test(node.value)) return true;
    return std::ranges::any_of(node.children, [&](const Link& child) { return any_in(*child, test); });
  }

  // Makes the node changeable. The tree that holds `link` must be the only owner of the node's parent.
  static Node& own(Link& link) {
    if (link.use_count() > 1) {
      link = std::make_shared<Node>(*link);
    } else {
      // use_count() is a relaxed load. Releasing a reference synchronizes with the threads that released theirs.
      Link(link).reset();
    }
    return *link;
  }

  // Puts a new node above `link` that takes over the first `length` bytes of its label.
  static void split(Link& link, size_t length) {
    auto parent = std::make_shared<Node>();
    parent->label = link->label.substr(0, length);
    own(link).label.erase(0, length);
    parent->first_bytes.push_back(link->label.front());
    parent->children.push_back(std::move(link));
    link = std::move(parent);
  }

  // Removes an owned node that has no value and fewer than two children.
  static void prune(Link& link) {
    if (link->value || link->children.size() > 1) return;
    Link child = link->children.empty() ? nullptr : std::move(link->children.front());
    if (child != nullptr) own(child).label.insert(0, link->label);
    link = std::move(child);
  }

  template <class Change>
  static void update_below(Link& link, std::string_view key, const Change& change) {
    if (link == nullptr) {
      link = std::make_shared<Node>();
      link->label = key;
    }
    auto common = static_cast<size_t>(std::ranges::mismatch(key, link->label).in1 - key.begin());
    if (common < link->label.size()) split(link, common);
    Node& node = own(link);
    key.remove_prefix(common);
    if (key.empty()) {
      change(node.value);
      return prune(link);
    }
    auto index = std::ranges::lower_bound(node.first_bytes, key.front()) - node.first_bytes.begin();
    auto child = node.children.begin() + index;
    if (child == node.children.end() || node.first_bytes[index] != key.front()) {
      node.first_bytes.insert(index, 1, key.front());
      child = node.children.emplace(child);
    }
    update_below(*child, key, change);
    if (*child != nullptr) return;
    node.first_bytes.erase(index, 1);
    node.children.erase(child);
    prune(link);
  }

  Link root_;
};

}  // namespace pelton::broker
