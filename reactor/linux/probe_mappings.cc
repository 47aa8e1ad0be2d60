#include "reactor/linux/probe_mappings.h"

#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/resource.h>

#include <algorithm>
#include <array>
#include <atomic>

namespace pelton::probe_mappings {
namespace {

constexpr int kMaxDescriptors = 1 << 18;
constexpr size_t kMaxMappings = 4096;
constexpr uint32_t kProbesPerAttempt = 16;

// The fields are accessed through atomic_ref. A trivial type needs no initialization, so unused slots take no memory.
struct Slot {
  uint8_t* mapping;
  uint32_t probes;
  bool allowed;
};

Slot* slot_of(int file) {
  static std::array<Slot, kMaxDescriptors> slots;
  return file >= 0 && file < kMaxDescriptors ? &slots[static_cast<size_t>(file)] : nullptr;
}

std::atomic<size_t>& mapping_count() {
  static constinit std::atomic<size_t> count{0};
  return count;
}

// The mappings may take 1/16 of the address space. AT_RANDOM points into the initial stack, which is at its end.
size_t max_mappings() {
  static const size_t kLimit = [] {
    rlimit limit{};
    if (::getrlimit(RLIMIT_AS, &limit) != 0) return size_t{0};
    return std::min(std::min<size_t>(limit.rlim_cur, ::getauxval(AT_RANDOM)) / 16 / kBytes, kMaxMappings);
  }();
  return kLimit;
}

uint8_t* map_file(int file) {
  if (mapping_count()++ < max_mappings()) {
    void* mapping = ::mmap(nullptr, kBytes, PROT_READ, MAP_SHARED, file, 0);
    if (mapping != MAP_FAILED) {
      ::madvise(mapping, kBytes, MADV_DONTDUMP);
      return static_cast<uint8_t*>(mapping);
    }
  }
  --mapping_count();
  return nullptr;
}

void unmap_file(uint8_t* mapping) {
  if (mapping == nullptr) return;
  ::munmap(mapping, kBytes);
  --mapping_count();
}

}  // namespace

void allow(int file) {
  forget(file);
  if (Slot* slot = slot_of(file)) std::atomic_ref(slot->allowed) = true;
}

void forget(int file) {
  Slot* slot = slot_of(file);
  if (slot == nullptr || !std::atomic_ref(slot->allowed)) return;
  std::atomic_ref(slot->allowed) = false;
  std::atomic_ref(slot->probes) = 0;
  unmap_file(std::atomic_ref(slot->mapping).exchange(nullptr));
}

uint8_t* for_probe(int file) {
  Slot* slot = slot_of(file);
  if (slot == nullptr || !std::atomic_ref(slot->allowed)) return nullptr;
  uint8_t* existing = std::atomic_ref(slot->mapping);
  if (existing != nullptr || ++std::atomic_ref(slot->probes) % kProbesPerAttempt != 0) return existing;
  uint8_t* created = map_file(file);
  if (std::atomic_ref(slot->mapping).compare_exchange_strong(existing, created)) return created;
  unmap_file(created);
  return existing;
}

}  // namespace pelton::probe_mappings
