#include "reactor/linux/file_gates.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <thread>

namespace pelton::posix {

// Each side raises its own count before it reads the other, so at least one of them sees the other.
struct FileGate {
  std::atomic<uint32_t> changes = 0;
  std::atomic<uint32_t> sends = 0;
};

namespace {

// The count is prime, because the inode numbers of XFS's allocation groups differ by powers of 2.
constexpr size_t kFileGates = 4093;
constexpr std::chrono::microseconds kGatePollPause{20};

constinit std::atomic<bool> file_gates_enabled = false;
constinit std::array<FileGate, kFileGates> file_gates;
constinit thread_local bool on_file_thread = false;

// Unlike fstat(2), this does not ask the server of a FUSE or network file system.
FileGate* find_file_gate(int file, const char* path) {
  if (!file_gates_enabled.load(std::memory_order_relaxed)) return nullptr;
  struct statx info{};
  if (::statx(file, path, AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_INO, &info) != 0) return nullptr;
  return &file_gates[(info.stx_ino + info.stx_dev_minor) % kFileGates];
}

}  // namespace

void enable_file_gates() { file_gates_enabled = true; }

void mark_file_thread() { on_file_thread = true; }

bool is_file_thread() { return on_file_thread; }

ClosedGate::ClosedGate(int file) : ClosedGate(find_file_gate(file, "")) {}

ClosedGate::ClosedGate(const char* path) : ClosedGate(find_file_gate(AT_FDCWD, path)) {}

ClosedGate::ClosedGate(FileGate* gate) : gate_(gate) {
  if (gate_ == nullptr) return;
  ++gate_->changes;
  while (gate_->sends > 0) std::this_thread::sleep_for(kGatePollPause);
}

ClosedGate::~ClosedGate() {
  if (gate_ != nullptr) --gate_->changes;
}

GatePass::GatePass(int file) : gate_(find_file_gate(file, "")) {
  if (gate_ == nullptr) return;
  ++gate_->sends;
  admitted_ = gate_->changes == 0;
}

GatePass::~GatePass() {
  if (gate_ != nullptr) --gate_->sends;
}

}  // namespace pelton::posix
