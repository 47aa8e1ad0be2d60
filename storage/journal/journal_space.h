// JournalSpace decides where in its file a commit journal writes the next round, and which released rounds it erases.
//
// Rounds follow each other and wrap, as in a ring. They skip what is live, so space that is added to the file can be
// used at once, even after a wrap. The JournalRing owns the object.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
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

  // With `is_hole`, the new blocks have not been written.
  void extend(uint64_t size, bool is_hole = false);
  // Does nothing, and returns false, if something after `size` is in use.
  bool shorten(uint64_t size);
  // Returns the place for a round that fits into room(). It wraps at `preferred_end` if there is room before that.
  JournalExtent take(uint64_t bytes, uint64_t preferred_end);
  // The round counts from now on, so a cut never passes one that is in flight.
  void on_round_ended(JournalExtent round) { since_cut_.add(round); }
  // Separates the rounds so far from later ones.
  void cut();
  // Frees the rounds before the cut.
  void release();

  // Returns whether the file has released rounds that nothing has overwritten.
  [[nodiscard]] bool has_stale() const;
  // A released round is due to be erased after the second call.
  void age();
  // Returns blocks that are due, which no round gets until on_erased().
  std::optional<JournalExtent> take_stale(uint64_t max_bytes);
  // Does the same for the first blocks that have never been written.
  std::optional<JournalExtent> take_hole(uint64_t max_bytes);
  void on_erased(JournalExtent blocks) { free_.add(blocks); }

 private:
  struct Extents {
    void add(JournalExtent extent);
    void remove(JournalExtent extent);
    void take_from(Extents& other);

    std::vector<JournalExtent> list;  // The extents ascend, and no two are adjacent.
    uint64_t bytes = 0;
  };

  void take_out(JournalExtent extent);

  Extents free_;
  Extents before_cut_;
  Extents since_cut_;
  std::array<Extents, 3> stale_;  // These parts of `free_` ascend in age.
  Extents holes_;                 // This is a part of it too.
  uint64_t size_ = kJournalRingStart;
  uint64_t head_ = 0;  // The newest round ends here.
};

}  // namespace pelton::storage
