// PersistentMap: an ordered map whose copies share their nodes. A copy takes constant time. A change copies only the
// nodes on the path to its key. Lookups and iteration allocate nothing.
//
// The map is a B+ tree. A node is removed when it becomes empty and is never merged with a sibling, so the height grows
// with the logarithm of the number of insertions.
//
// Any thread may read or destroy a copy while one other thread changes a different copy.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

namespace pelton::broker {

// Lookups accept any type that Less compares with Key, such as std::string_view for std::string.
template <class Key, class Value, class Less = std::less<>>
class PersistentMap {
 public:
  using Entry = std::pair<Key, Value>;

 private:
  struct Node;
  using Link = std::shared_ptr<Node>;
  using Child = std::pair<Key, Link>;  // The key is the smallest one below the child.

  // Exactly one of the two vectors has elements.
  struct Node {
    std::vector<Entry> entries;
    std::vector<Child> children;

    size_t size() const { return entries.size() + children.size(); }
    const Key& first_key() const { return children.empty() ? entries.front().first : children.front().first; }
  };

 public:
  // An iterator is valid as long as an unchanged copy of its map exists.
  class Iterator {
   public:
    using iterator_category = std::forward_iterator_tag;
    using value_type = Entry;
    using difference_type = std::ptrdiff_t;

    Iterator() = default;
    const Entry& operator*() const { return *entry_; }
    const Entry* operator->() const { return entry_; }
    Iterator& operator++() {
      if (++entry_ == leaf_end_) *this = next_leaf_ == nullptr ? Iterator() : Iterator(root_, *next_leaf_);
      return *this;
    }
    Iterator operator++(int) {
      Iterator before = *this;
      ++*this;
      return before;
    }
    bool operator==(const Iterator& other) const { return entry_ == other.entry_; }

   private:
    friend class PersistentMap;

    // Points to the first entry whose key is not less than `key`.
    template <class Probe>
    Iterator(const Node* root, const Probe& key) : root_(root) {
      const Node* node = root;
      while (!node->children.empty()) {
        size_t index = child_for(*node, key);
        if (index + 1 < node->children.size()) next_leaf_ = &node->children[index + 1].first;
        node = node->children[index].second.get();
      }
      leaf_end_ = node->entries.data() + node->entries.size();
      entry_ = node->entries.data() + entry_for(*node, key);
      if (entry_ == leaf_end_) *this = next_leaf_ == nullptr ? Iterator() : Iterator(root, *next_leaf_);
    }

    const Node* root_ = nullptr;
    const Entry* entry_ = nullptr;  // Null at the end.
    const Entry* leaf_end_ = nullptr;
    const Key* next_leaf_ = nullptr;  // The first key of the next leaf, or null in the last leaf.
  };

  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  Iterator begin() const { return empty() ? end() : lower_bound(root_->first_key()); }
  Iterator end() const { return {}; }
  template <class Probe>
  Iterator lower_bound(const Probe& key) const {
    return empty() ? end() : Iterator(root_.get(), key);
  }

  // Returns null if the key is absent.
  template <class Probe>
  const Value* find(const Probe& key) const {
    if (empty()) return nullptr;
    const Node* node = root_.get();
    while (!node->children.empty()) node = node->children[child_for(*node, key)].second.get();
    size_t index = entry_for(*node, key);
    return holds(*node, index, key) ? &node->entries[index].second : nullptr;
  }
  template <class Probe>
  bool contains(const Probe& key) const {
    return find(key) != nullptr;
  }

  // Inserts the entry, or replaces the value of an entry with an equal key.
  void set(Key key, Value value) {
    if (empty()) root_ = std::make_shared<Node>();
    Link sibling = set_below(root_, {std::move(key), std::move(value)});
    if (sibling == nullptr) return;
    auto root = std::make_shared<Node>();
    root->children = {{root_->first_key(), root_}, {sibling->first_key(), sibling}};
    root_ = std::move(root);
  }

  void erase(const Key& key) {
    if (!contains(key)) return;
    erase_below(root_, key);
    if (--size_ == 0) root_.reset();
    while (root_ != nullptr && root_->children.size() == 1) root_ = Link(root_->children.front().second);
  }

 private:
  static constexpr size_t kMaxNodeSize = 32;

  template <class Probe>
  static size_t child_for(const Node& node, const Probe& key) {
    auto second = node.children.begin() + 1;
    auto not_after = [&](const Child& child) { return !Less()(key, child.first); };
    return static_cast<size_t>(std::partition_point(second, node.children.end(), not_after) - second);
  }
  template <class Probe>
  static size_t entry_for(const Node& leaf, const Probe& key) {
    auto before = [&](const Entry& entry) { return Less()(entry.first, key); };
    return static_cast<size_t>(std::ranges::partition_point(leaf.entries, before) - leaf.entries.begin());
  }
  template <class Probe>
  static bool holds(const Node& leaf, size_t index, const Probe& key) {
    return index < leaf.entries.size() && !Less()(key, leaf.entries[index].first);
  }
  template <class Item>
  static auto at(std::vector<Item>& items, size_t index) {
    return items.begin() + static_cast<std::ptrdiff_t>(index);
  }

  // Makes the node changeable. The map that holds `link` must be the only owner of the node's parent.
  static Node& own(Link& link) {
    if (link.use_count() > 1) {
      link = std::make_shared<Node>(*link);
    } else {
      // use_count() is a relaxed load. Releasing a reference synchronizes with the threads that released theirs.
      Link(link).reset();
    }
    return *link;
  }

  template <class Item>
  static std::vector<Item> take_upper_half(std::vector<Item>& items) {
    auto middle = at(items, items.size() / 2);
    std::vector<Item> upper(std::make_move_iterator(middle), std::make_move_iterator(items.end()));
    items.erase(middle, items.end());
    items.shrink_to_fit();
    return upper;
  }

  // Returns the new right sibling of the node if the node had to be split.
  Link set_below(Link& link, Entry&& entry) {
    Node& node = own(link);
    if (!node.children.empty()) {
      size_t index = child_for(node, entry.first);
      Child& child = node.children[index];
      Link sibling = set_below(child.second, std::move(entry));
      child.first = child.second->first_key();
      if (sibling != nullptr) node.children.emplace(at(node.children, index + 1), sibling->first_key(), sibling);
    } else if (size_t index = entry_for(node, entry.first); holds(node, index, entry.first)) {
      node.entries[index] = std::move(entry);
    } else {
      node.entries.insert(at(node.entries, index), std::move(entry));
      ++size_;
    }
    if (node.size() <= kMaxNodeSize) return nullptr;
    return std::make_shared<Node>(Node{take_upper_half(node.entries), take_upper_half(node.children)});
  }

  // The key must be present.
  static void erase_below(Link& link, const Key& key) {
    Node& node = own(link);
    if (node.children.empty()) {
      node.entries.erase(at(node.entries, entry_for(node, key)));
      return;
    }
    auto child = at(node.children, child_for(node, key));
    erase_below(child->second, key);
    if (child->second->size() == 0) {
      node.children.erase(child);
    } else {
      child->first = child->second->first_key();
    }
  }

  Link root_;
  size_t size_ = 0;
};

}  // namespace pelton::broker
