#include "storage/log/read/cold_read.h"

#include <algorithm>

#include "storage/file/drain.h"
#include "storage/log/core/log.h"

namespace pelton::storage {

ColdRead::ColdRead(ShardStorage& storage, void* owner, Done done)
    : storage_(storage), owner_(owner), done_(done),
      read_(Completion::bind<&ColdRead::on_read>(this)),
      look_up_(Completion::bind<&ColdRead::on_looked_up>(this)) {}

ColdRead::~ColdRead() {
  done_ = [](void*) {};  // the lookup is no more
  range_end_ = 0;
  if (awaits_work_) storage_.files->work().detach(known_.back().path, this);
  drain(storage_.loop.io(), [this] { return read_.done.pending() || look_up_.done.pending(); });
}

void ColdRead::start(const MissingPiece& piece) {
  bool goes_on = !piece.untold && !known_.empty() && piece.goes_on_from(known_.back());
  range_ = std::max<uint64_t>(piece.length, goes_on ? 2 * range_ : 0);
  known_.push_back(piece);
  ++storage_.counters.cold_lookups;
  if (piece.is_work) return await_work(piece.path);
  if (!piece.path.empty()) return storage_.loop.io().look_up(known_.back().path.c_str(), look_up_);
  uint64_t piece_end = piece.position + piece.length;
  range_end_ = std::max(piece_end, std::min(piece.position + range_, piece.file_size));
  piece_there_ = false;
  bring_in(piece.position, std::max(piece_end, std::min(range_end_, piece.position + kStep)), piece_end);
}

// The jobs of a queue run in order, so an empty one ends after those before it.
void ColdRead::await_work(const std::string& queue) {
  awaits_work_ = true;
  storage_.files->work().run(queue, this, nullptr, [this](Status) {
    awaits_work_ = false;
    done_(owner_);
  });
  storage_.files->work().prioritize(queue);
}

// Asks for what lies between `begin` and `end`, and waits for what of it lies before `awaited`. Pages are filled in
// their order: when the last ones are there, all are.
void ColdRead::bring_in(uint64_t begin, uint64_t end, uint64_t awaited) {
  Io& io = storage_.loop.io();
  FileFd file = known_.back().file;
  auto last = static_cast<size_t>(std::min(kAwaitedBytes, awaited - begin));
  asked_end_ = end;
  bytes_.resize(last);
  read_.into = bytes_;
  if (begin + last == end) return io.read(file, begin, read_);
  io.read_with({file, begin, end - begin}, awaited - last, read_);
}

// An error is the lookup's to find: of the disk it is told, after any other it reads the piece itself.
void ColdRead::on_read(int32_t result) {
  MissingPiece& piece = known_.back();
  if (result < 0 && !piece_there_ && says_disk_failed({-result})) piece.error = -result;
  piece_there_ = true;
  if (result > 0 && asked_end_ < range_end_) {
    uint64_t end = std::min(range_end_, asked_end_ + kStep);
    return bring_in(asked_end_, end, end);
  }
  storage_.files->give_back(piece.file);
  done_(owner_);
}

void ColdRead::on_looked_up(int32_t) { done_(owner_); }

}  // namespace pelton::storage
