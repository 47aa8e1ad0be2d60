// Io: everything a shard asks of the kernel, stated as intentions, so that io_uring, a simulated
// machine and a poll-based backend in the tests can stand behind it. No ring detail (entries, buffer
// groups, completion flags) shows here.
//
// Owner shard: one Io for each shard; only that shard's thread calls it, except wake().
// Lifetime: outlives every operation started on it.
// Invariant: a completion handed to an operation is queued on the ready list exactly once, in
// poll(); never inside the call that starts the operation.
#pragma once

#include <cerrno>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <sys/socket.h>
#include <sys/uio.h>

#include "reactor/base/bytes.h"
#include "reactor/base/result.h"
#include "reactor/base/uuid.h"
#include "reactor/core/completion.h"
#include "reactor/core/file_system.h"

namespace pelton {

using SocketFd = int;  // a connected or listening socket; -1 is none

// An IPv4 or IPv6 address and port in text-free form.
struct SocketAddress {
  std::string host;  // numeric: "127.0.0.1", "::1"; empty = every address (dual stack)
  uint16_t port = 0;
  std::string to_string() const;  // "127.0.0.1:9092", "[::1]:9092"
  friend bool operator==(const SocketAddress&, const SocketAddress&) = default;
};

// A receive buffer on loan from the Io's pool. Give it back with Io::release, once.
struct Lease {
  uint8_t* data = nullptr;
  uint32_t size = 0;      // bytes received
  uint32_t capacity = 0;  // of the buffer
  uint32_t id = 0;        // the pool's own mark
};

// Receives what is there, once. With `into` empty the Io lends a buffer when bytes arrive (an idle
// connection holds none) and fills `lease`; otherwise it receives into `into`.
// Result: bytes received; 0 = the peer has finished sending; -ENOBUFS = the pool is empty, try again
// after a release (the Io does not retry by itself); other negative = errno.
struct RecvOp {
  explicit RecvOp(Completion on_done) : done(on_done) {}
  Completion done;
  MutableBytes into;
  Lease lease;
  // So many bytes are sure to come, and fewer are of no use: the Io may wait for them instead of waking the shard for
  // each packet. The end of the stream and errors are told at once.
  uint32_t awaited = 0;
  SocketFd held_back = -1;  // for Io: the socket that was told to wait for them
  bool more_waits = false;  // for Io: the last receive on this op's socket left something
};

// Sends bytes; `pieces` and what they point to stay until the end. Result: bytes sent, maybe fewer
// than asked; negative = errno. more = another send follows at once (MSG_MORE).
struct SendOp {
  explicit SendOp(Completion on_done) : done(on_done) {}
  Completion done;
  iovec* pieces = nullptr;
  int count = 0;
  bool more = false;
  msghdr message{};  // for Io
};

// Accepts connections until stopped: `done` runs for each one, with its descriptor or an error as the
// result; the Io starts the next accept by itself.
struct AcceptOp {
  explicit AcceptOp(Completion on_done) : done(on_done) {}
  Completion done;
};

// Looks up a host name without blocking the loop. The result is 0, -ECANCELED, or -ENOENT with the reason in `failure`.
struct ResolveOp {
  explicit ResolveOp(Completion on_done) : done(on_done) {}
  Completion done;
  std::string host;
  std::vector<std::string> addresses;  // These are numeric, in the resolver's order of preference.
  std::string failure;
};

// Any operation without data of its own: sync, unlink, poll.
struct Op {
  explicit Op(Completion on_done) : done(on_done) {}
  Completion done;
};

// Reads a range of a file that may not be in the page cache, without blocking the shard.
// Result: bytes read (short at the end of the file) or negative errno.
struct ReadOp {
  explicit ReadOp(Completion on_done) : done(on_done) {}
  Completion done;
  MutableBytes into;
};

// Writes to a file without blocking the shard. `pieces` (at most IOV_MAX) and their bytes must stay until the end. The
// result is the number of bytes written, which may be fewer than asked for, or a negative errno.
struct WriteOp {
  explicit WriteOp(Completion on_done) : done(on_done) {}
  Completion done;
  const iovec* pieces = nullptr;
  int count = 0;
};

// Blocking calls of FileSystem that run on a worker thread. `work` must touch nothing that the shard uses until `done`
// runs, and its return value is the result of `done`.
//   FileTask task_ = FileTask::bind<&Roll::create_files, &Roll::on_created>(this);
struct FileTask {
  template <auto Work, auto Done, class Owner>
  static FileTask bind(Owner* owner) {
    return {Completion::bind<Done>(owner), owner,
            [](void* self, FileSystem& files) -> int32_t { return (static_cast<Owner*>(self)->*Work)(files); }};
  }

  // Names the log directory that `work` may wait for. The tasks of all shards with the same `work` and `disk` share a
  // queue, so a task that names no disk may wait behind one whose disk hangs.
  FileTask& on_disk(std::string_view log_directory) {
    disk = std::hash<std::string_view>{}(log_directory);
    return *this;
  }

  Completion done;
  void* owner;
  int32_t (*work)(void* owner, FileSystem& files);
  uint64_t disk = 0;
  bool paced = false;  // It mostly waits for its turn on that disk, so such tasks get only a few threads together.
};

// Bytes of a file.
struct FileRange {
  FileFd file = -1;
  uint64_t position = 0;
  uint64_t length = 0;
};

// A kernel pipe on loan from the Io's pool. Give it back with Io::give_back, once.
struct Pipe {
  int out = -1;  // the end that is read
  int in = -1;   // the end that is written
};

// Lets the cold reads of one disk take turns with other work. Any thread may call it.
class ReadPacer {
 public:
  virtual ~ReadPacer() = default;
  // Returns whether a read of this size has to call load() first.
  [[nodiscard]] virtual bool paces(uint64_t bytes) const = 0;
  // Brings the range into the page cache, as far as the disk is still paced. It blocks.
  virtual void load(FileSystem& files, const FileRange& range) = 0;
};

struct StalledReads {
  void add(FileFd file, const char* path) { path != nullptr ? paths.push_back(path) : files.push_back(file); }

  std::vector<FileFd> files;
  std::vector<std::string> paths;
};

class Io {
 public:
  virtual ~Io() = default;

  // --- clock and randomness ---
  virtual uint64_t now_ns() = 0;  // monotonic; cheap: read once a turn by the loop
  virtual int64_t wall_ms() = 0;  // since the epoch
  virtual uint64_t random() = 0;
  // Returns whether now_ns() is the kernel's monotonic clock. If not, time stands still in a task, so none may wait.
  virtual bool has_real_time() const { return false; }

  virtual FileSystem& files() = 0;

  // --- the loop's two calls ---
  // Submits what was started, waits until something ends or `deadline_ns` passes (nullopt = no
  // deadline; a deadline in the past = do not wait), and appends what ended to `ready`.
  virtual void poll(ReadyList& ready, std::optional<uint64_t> deadline_ns) = 0;
  // Ends another thread's poll() early. The only call that is safe from any thread.
  virtual void wake() = 0;

  // --- sockets; all are non-blocking, TCP_NODELAY is set on accepted ones ---
  // Binds and listens. Port 0 picks one; `local_address` tells which.
  virtual Result<SocketFd> listen(const SocketAddress& address, int backlog) = 0;
  // On a port where another Io of the process listens already: the kernel shares the connections out.
  virtual Result<SocketFd> listen_too(const SocketAddress& address, int backlog) { return listen(address, backlog); }
  // Starts to connect a new socket, with TCP_NODELAY. poll_writable() completes when the attempt has ended, and
  // shutdown() aborts the attempt. The caller closes the socket in every case.
  virtual Result<SocketFd> start_connect(const SocketAddress& address) = 0;
  // Returns how the attempt has ended.
  virtual Status connect_result(SocketFd socket) = 0;
  virtual void resolve(ResolveOp& op) = 0;
  // Makes a pending lookup complete in the next poll(), with -ECANCELED unless it has already ended.
  virtual void cancel_resolve(ResolveOp& op) = 0;
  virtual Result<SocketAddress> local_address(SocketFd socket) = 0;
  virtual Result<SocketAddress> peer_address(SocketFd socket) = 0;
  // 0 leaves the kernel's own tuning on.
  virtual void set_buffer_sizes(SocketFd socket, int send_bytes, int receive_bytes) = 0;
  // The socket is full when so many bytes wait that have not left yet (TCP_NOTSENT_LOWAT); 0: the machine's setting.
  virtual void limit_unsent(SocketFd, uint32_t /*bytes*/) {}
  // While it is on only full packets leave (TCP_CORK); the rest when it is taken off, or after 200 ms.
  virtual void cork(SocketFd, bool /*on*/) {}
  virtual void accept(SocketFd listener, AcceptOp& op) = 0;
  // Stops an accept; `op.done` runs once more with -ECANCELED.
  virtual void stop_accept(AcceptOp& op) = 0;
  virtual void recv(SocketFd socket, RecvOp& op) = 0;
  // A buffer of the pool without a receive, of lease_bytes(); nullopt when they are scarce: the last quarter
  // is for receives alone, and whoever holds a lease for longer then finds other memory.
  virtual uint32_t lease_bytes() const = 0;
  virtual std::optional<Lease> lease() = 0;
  virtual bool leases_are_scarce() const = 0;
  virtual void release(const Lease& lease) = 0;
  virtual void send(SocketFd socket, SendOp& op) = 0;
  // Inline attempts: bytes taken by the kernel, or -EAGAIN, or a negative errno. try_sendfile may block
  // for the disk when the range is not cached: ask cached() first. A short count from try_sendfile
  // with the range past the end of the file is 0. It returns -EBUSY instead of waiting for a worker's lock on the file.
  virtual int64_t try_send(SocketFd socket, const iovec* pieces, int count, bool more) = 0;
  virtual int64_t try_sendfile(SocketFd socket, FileFd file, uint64_t position, size_t length) = 0;
  // A pipe through which a file's bytes go to a socket without passing through the process; nullopt when all of
  // the pool are lent. Given back `empty` or not: what is left in it goes nowhere.
  virtual std::optional<Pipe> borrow_pipe() = 0;
  virtual void give_back(const Pipe& pipe, bool empty) = 0;
  // Fills an empty pipe from the file, off the shard's path. Result: bytes that are in it now, maybe fewer than
  // asked; 0 = the file ends there; negative = errno, which is the disk's.
  virtual void fill(const Pipe& pipe, FileFd file, uint64_t position, size_t length, Op& op) = 0;
  // As fill(), but inline, for a range that cached() has confirmed. A backend need not support it.
  virtual int64_t try_fill(const Pipe&, const FileRange&) { return -EOPNOTSUPP; }
  // Inline attempt: bytes that went from the pipe to the socket, or -EAGAIN, or a negative errno, the peer's.
  virtual int64_t try_drain(SocketFd socket, const Pipe& pipe, size_t length, bool more) = 0;
  // Whether the kernel can encrypt what is sent over TLS on these sockets.
  virtual bool encrypts_tls() { return false; }
  // Runs when the socket can take bytes (or has an error or hang-up).
  virtual void poll_writable(SocketFd socket, Op& op) = 0;
  // The peer reads an end behind what was sent; receiving goes on.
  virtual void finish_sending(SocketFd socket) = 0;
  // Shuts the socket down both ways so that pending operations on it end; close() after they have.
  virtual void shutdown(SocketFd socket) = 0;
  virtual void close(SocketFd socket) = 0;

  // --- files ---
  // Inline, when the names of `path` and its file's inode are in memory: a descriptor; -EAGAIN when some of that is
  // not, or the file system cannot say; other negative = errno. `mode` is one that needs the file to exist.
  virtual int64_t try_open(const std::string& path, OpenMode mode) = 0;
  // Brings them into memory, off the shard's path; `path` must stay until the end.
  virtual void look_up(const char* path, Op& op) = 0;
  // Inline, when all of the range is in the page cache: bytes read, short at the end of the file; -EAGAIN
  // when some of it is not; other negative = errno.
  virtual int64_t try_read(FileFd file, MutableBytes into, uint64_t position) = 0;
  // The rest goes on off the shard's path.
  virtual void read(FileFd file, uint64_t position, ReadOp& op) = 0;
  // Asks that the range be brought into the page cache, off the shard's path. Nothing is told; the file may be closed
  // meanwhile.
  virtual void read_ahead(FileFd file, uint64_t position, uint64_t length) = 0;
  // As read(), and `around`, which holds what is read, is brought into the page cache. What is read is asked for with
  // the rest, not before it: if that is the last part, then all of it is there at the end.
  virtual void read_with(FileRange around, uint64_t position, ReadOp& op) {
    read_ahead(around.file, around.position, around.length);
    read(around.file, position, op);
  }
  // The reads of files on this device, which is that of FileSystemSpace, go through `pacer` from now on.
  virtual void pace_reads(uint64_t /*device*/, const std::shared_ptr<ReadPacer>& /*pacer*/) {}
  // Returns the unfinished reads and lookups of each disk that has completed none during the last `calls` calls.
  virtual StalledReads stalled_reads(uint32_t /*calls*/) { return {}; }
  // Returns whether the kernel is writing back so much, or is about to, that a buffered write may block. The call costs
  // tens of microseconds and never waits for a disk.
  virtual bool writeback_pressure() { return false; }
  virtual void write(FileFd file, uint64_t position, WriteOp& op) = 0;
  // Tasks run in any order, and several at a time. Reads, writes and syncs do not wait behind them.
  virtual void run_task(FileTask& task) = 0;
  // fdatasync: covers the writes that had returned before it was started.
  virtual void sync(FileFd file, Op& op) = 0;
  // fsync of a directory: covers the names that had been created, renamed and removed in it before it was started.
  virtual void sync_directory(FileFd directory, Op& op) = 0;
  // `path` must stay until the end.
  virtual void unlink(const char* path, Op& op) = 0;
  // Of an empty one; as unlink.
  virtual void remove_directory(const char* path, Op& op) = 0;
  // Whether a range is wholly in the page cache (cachestat, or mincore before Linux 6.5), and read.
  virtual bool cached(FileFd file, uint64_t position, size_t length) = 0;
};

inline Uuid random_uuid(Io& io) {
  uint64_t first = io.random();
  return Uuid::from_random(first, io.random());
}

}  // namespace pelton
