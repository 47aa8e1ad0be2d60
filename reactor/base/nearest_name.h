// Finds the name that a misspelt name most probably stands for.
#pragma once

#include <string_view>

namespace pelton {

// All names must outlive the object.
class NearestName {
 public:
  explicit NearestName(std::string_view wanted) : wanted_(wanted), best_(wanted.size() >= 8 ? 3 : 2) {}

  void consider(std::string_view name);
  // Returns an empty name if no candidate was within two edits, or within one edit of a short name.
  [[nodiscard]] std::string_view found() const { return nearest_; }

 private:
  std::string_view wanted_;
  int best_;  // A candidate must have a smaller distance than this.
  std::string_view nearest_;
};

}  // namespace pelton
