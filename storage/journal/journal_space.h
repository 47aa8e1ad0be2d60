// JournalSpace decides where in its file a commit journal writes the next round.
//
// Rounds follow each other and wrap, as in a ring. They skip what is live, so space that is added to the file can be
// used at once, even after a wrap. The JournalRing owns the object.
#pragma once

#include <cstdint>
#include <vector>

#include "storage/format/journal_file.h"

namespace pelton::storage {

class JournalSpace {
 public:
  [[nodiscard]] uint64_t size() const { return size_; }
  // Returns the bytes of the rounds that have not been released.
  [[nodiscard]] uint64_t live() const { return before_cut_.bytes + since_cut_.bytes; }
  [[nodiscard]] uint64_t before_cut() const { return before_cut_.bytes; }
  [[nodiscard]] uint64_t since_cut() const { return since_cut_.bytes; }
  // Returns the length of the largest round that fits.
  [[nodiscard]] uint64_t room() const;

  void extend(uint64_t size);
  // Does nothing, and returns false, if a round after `size` is live.
  bool shorten(uint64_t size);
  // Returns the position for a round that fits into room(). It wraps at `preferred_end` if there is room before that.
  uint64_t take(uint64_t bytes, uint64_t preferred_end);
  // Separates the rounds so far from later ones.
  void cut();
  // Frees the rounds before the cut.
  void release();

 private:
  struct Rounds {
    std::vector<JournalExtent> extents;
    uint64_t bytes = 0;

    void add(JournalExtent extent);
  };

  void add_free(JournalExtent extent);

  std::vector<JournalExtent> free_;  // The extents ascend, and no two are adjacent.
  Rounds before_cut_;
  Rounds since_cut_;
  uint64_t size_ = kJournalRingStart;
  uint64_t head_ = 0;  // The newest round ends here.
};

}  // namespace pelton::storage
