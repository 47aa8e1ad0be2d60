// Keeps a shard's sendfile or splice away from a file that a worker is changing (docs/design/storage.md#file-locks).
//
// On XFS both calls take the inode lock, and neither has a flag that refuses to wait for it. A worker therefore closes
// the file's gate before a call that takes the lock exclusively, and a shard that finds it closed lets a worker read
// the range. Files share a fixed number of gates, so a gate can be closed for the sake of another file.
//
// Any thread may use these classes. They make no system call until the process has used a file on XFS.
#pragma once

namespace pelton::posix {

struct FileGate;

// Turns the gates on for the rest of the process's life.
void enable_file_gates();
// A shard's own appends close no gate, so a write has to know the kind of its thread. A file thread calls the first.
void mark_file_thread();
bool is_file_thread();

// ClosedGate closes the gate of a file while it lives. Its constructor waits for the sends in progress, so it is meant
// for threads that may block.
class ClosedGate {
 public:
  explicit ClosedGate(int file);
  explicit ClosedGate(const char* path);
  ~ClosedGate();
  ClosedGate(const ClosedGate&) = delete;
  ClosedGate& operator=(const ClosedGate&) = delete;

 private:
  explicit ClosedGate(FileGate* gate);

  FileGate* gate_;
};

// GatePass keeps an open gate from closing while it lives. It never waits.
class GatePass {
 public:
  explicit GatePass(int file);
  ~GatePass();
  GatePass(const GatePass&) = delete;
  GatePass& operator=(const GatePass&) = delete;

  // Returns false if the gate was closed.
  [[nodiscard]] bool admitted() const { return admitted_; }

 private:
  FileGate* gate_;
  bool admitted_ = true;
};

}  // namespace pelton::posix
