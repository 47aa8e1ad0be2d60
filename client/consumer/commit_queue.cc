#include "client/consumer/commit_queue.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace pelton::client::detail {

CommitQueue::Batch* CommitQueue::add(uint64_t term, const Consumer::Commits& offsets,
                                     Consumer::CommitCallback callback) {
  bool is_new = batches_.empty() || batches_.back().sealed || batches_.back().term != term;
  if (is_new) {
    seal();
    batches_.emplace_back().term = term;
  }
  Batch& batch = batches_.back();
  size_t added = is_new ? 1 : 0;
  for (const auto& [partition, offset] : offsets) {
    if (batch.offsets.insert_or_assign(partition, offset).second) ++added;
  }
  if (callback) {
    added += 1 + offsets.size();
    batch.waiters.push_back({std::move(callback), offsets});
  }
  batch.entries += added;
  entries_ += added;
  return is_new ? &batch : nullptr;
}

void CommitQueue::seal() {
  if (!batches_.empty()) batches_.back().sealed = true;
}

void CommitQueue::finish(Batch& batch, const Error& error) {
  batch.sealed = true;
  batch.finished = true;
  batch.error = error;
  if (!batch.waiters.empty()) return;
  entries_ -= batch.entries;
  auto found = std::find_if(batches_.rbegin(), batches_.rend(), [&](const Batch& other) { return &other == &batch; });
  batches_.erase(std::next(found).base());
}

std::list<CommitQueue::Batch> CommitQueue::take_results() {
  std::list<Batch> results;
  while (has_results()) {
    entries_ -= batches_.front().entries;
    results.splice(results.end(), batches_, batches_.begin());
  }
  return results;
}

}  // namespace pelton::client::detail
