// CommitQueue: the asynchronous commits from commit_async() until their callbacks run. Every use requires the
// assignment's mutex.
//
// One commit is in flight at a time. Those that wait behind it merge into a batch, so an application may commit after
// every record.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <vector>

#include "pelton/consumer.h"
#include "pelton/error.h"

namespace pelton::client::detail {

class CommitQueue {
 public:
  // The limit counts batches, callbacks and the offsets of both. The last commit may exceed it.
  static constexpr size_t kMaxEntries = 100'000;

  struct Waiter {
    Consumer::CommitCallback callback;
    Consumer::Commits offsets;
  };
  struct Batch {
    uint64_t term = 0;
    Consumer::Commits offsets;  // Once the batch is sealed, they may be read without the mutex.
    std::vector<Waiter> waiters;
    size_t entries = 0;
    bool sealed = false;
    bool finished = false;
    Error error;
  };

  [[nodiscard]] bool full() const { return entries_ >= kMaxEntries; }
  // Returns the batch if it is new and has to be sent. It is valid until finish().
  Batch* add(uint64_t term, const Consumer::Commits& offsets, Consumer::CommitCallback callback);
  // Keeps later commits out of the present batches, where they would overtake a commit of another kind.
  void seal();
  void finish(Batch& batch, const Error& error);

  [[nodiscard]] bool has_results() const { return !batches_.empty() && batches_.front().finished; }
  std::list<Batch> take_results();

 private:
  std::list<Batch> batches_;
  size_t entries_ = 0;
};

}  // namespace pelton::client::detail
