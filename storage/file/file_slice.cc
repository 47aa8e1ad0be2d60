#include "storage/file/file_slice.h"

#include <algorithm>
#include <new>
#include <tuple>

namespace pelton::storage {

// The bytes follow it in the same allocation.
struct CountedCopy {
  std::atomic<uint32_t> pins;
  uint32_t bytes;
  ByteBudget* budget;
};

void ReleaseCopy::operator()(const uint8_t* bytes) const {
  if (pins == nullptr) return delete[] bytes;
  if (pins->fetch_sub(1, std::memory_order_acq_rel) > 1 || counted == nullptr) return;
  counted->budget->subtract(counted->bytes);
  ::operator delete(counted);
}

MutableBytes FileSlice::make_copy(ByteBudget& budget) {
  const uint32_t bytes = length - file_bytes;
  auto* counted = new (::operator new(sizeof(CountedCopy) + bytes)) CountedCopy{1, bytes, &budget};
  budget.add(bytes);
  const MutableBytes into(reinterpret_cast<uint8_t*>(counted + 1), bytes);
  copy = SliceCopy(into.data(), {&counted->pins, counted});
  return into;
}

void FileSlice::narrow(uint64_t new_position, uint32_t new_length) {
  const uint64_t skipped = new_position - std::exchange(position, new_position);
  const uint64_t skipped_in_file = std::min<uint64_t>(skipped, file_bytes);
  file_bytes -= static_cast<uint32_t>(skipped_in_file);
  length = new_length;
  if (!copy || skipped == skipped_in_file) return;
  const uint8_t* rest = copy.get() + (skipped - skipped_in_file);
  if (copy.get_deleter().pins != nullptr) {
    std::ignore = copy.release();
    return copy.reset(rest);
  }
  auto owned = std::make_unique_for_overwrite<uint8_t[]>(length);
  std::copy_n(rest, length, owned.get());
  copy = SliceCopy(owned.release());
}

Result<size_t> FileSlice::read(FileSystem& files, MutableBytes into) const {
  const uint32_t in_file = copy ? std::min(file_bytes, length) : length;
  const Result<size_t> got = in_file > 0 ? files.pread(file, into.first(in_file), position) : 0;
  if (got != in_file) return got;
  std::copy_n(copy.get(), length - in_file, into.begin() + in_file);
  return length;
}

}  // namespace pelton::storage
