#include "reactor/linux/linux_io.h"

#include <sys/socket.h>

#include <cerrno>

#include "reactor/linux/file_gates.h"
#include "reactor/linux/posix_sockets.h"

namespace pelton {

LinuxIo::LinuxIo(bool force_cache_probe) : page_cache_(force_cache_probe) {}

uint64_t LinuxIo::now_ns() { return posix::monotonic_ns(); }
int64_t LinuxIo::wall_ms() { return posix::wall_ms(); }

// Clients see some of these values (topic, member and session IDs), and others are secrets, such as a journal's ID. One
// must not reveal the other, so each value comes from the kernel.
uint64_t LinuxIo::random() { return posix::entropy(); }

Result<SocketFd> LinuxIo::start_connect(const SocketAddress& address) { return posix::start_connect(address); }
Status LinuxIo::connect_result(SocketFd socket) { return posix::connect_result(socket); }
Result<SocketAddress> LinuxIo::local_address(SocketFd socket) { return posix::local_address(socket); }
Result<SocketAddress> LinuxIo::peer_address(SocketFd socket) { return posix::peer_address(socket); }
void LinuxIo::cork(SocketFd socket, bool on) { posix::cork(socket, on); }
void LinuxIo::limit_unsent(SocketFd socket, uint32_t bytes) { posix::limit_unsent(socket, bytes); }
bool LinuxIo::encrypts_tls() { return posix::has_kernel_tls(); }
void LinuxIo::finish_sending(SocketFd socket) { (void)::shutdown(socket, SHUT_WR); }
void LinuxIo::shutdown(SocketFd socket) { (void)::shutdown(socket, SHUT_RDWR); }

void LinuxIo::set_buffer_sizes(SocketFd socket, int send_bytes, int receive_bytes) {
  posix::set_buffer_sizes(socket, send_bytes, receive_bytes);
}

int64_t LinuxIo::try_send(SocketFd socket, const iovec* pieces, int count, bool more) {
  return posix::try_send(socket, pieces, count, more);
}

int64_t LinuxIo::try_sendfile(SocketFd socket, FileFd file, uint64_t position, size_t length) {
  const posix::GatePass pass(file);
  return pass.admitted() ? posix::try_sendfile(socket, file, position, length) : -EBUSY;
}

int64_t LinuxIo::try_fill(const Pipe& pipe, const FileRange& range) {
  const posix::GatePass pass(range.file);
  return pass.admitted() ? posix::fill_pipe(pipe, range.file, range.position, range.length) : -EBUSY;
}

int64_t LinuxIo::try_drain(SocketFd socket, const Pipe& pipe, size_t length, bool more) {
  return posix::try_drain_pipe(socket, pipe, length, more);
}

int64_t LinuxIo::try_read(FileFd file, MutableBytes into, uint64_t position) {
  return PageCache::read(file, into, position);
}

bool LinuxIo::cached(FileFd file, uint64_t position, size_t length) {
  return page_cache_.cached(file, position, length);
}

void LinuxIo::read(FileFd file, uint64_t position, ReadOp& op) { LinuxIo::read_with({.file = file}, position, op); }

void LinuxIo::read_with(FileRange around, uint64_t position, ReadOp& op) {
  workers().submit(
      {.kind = FileJob::Kind::kRead, .range = around, .position = position, .into = op.into, .done = &op.done});
}

void LinuxIo::run_task(FileTask& task) {
  workers().submit({.kind = FileJob::Kind::kTask, .task = &task, .files = &files(), .done = &task.done});
}

void LinuxIo::fill(const Pipe& pipe, FileFd file, uint64_t position, size_t length, Op& op) {
  workers().submit({.kind = FileJob::Kind::kFill, .range = {file, position, length}, .pipe = pipe, .done = &op.done});
}

void LinuxIo::look_up(const char* path, Op& op) {
  workers().submit({.kind = FileJob::Kind::kLookUp, .path = path, .done = &op.done});
}

void LinuxIo::read_ahead(FileFd file, uint64_t position, uint64_t length) {
  workers().submit({.kind = FileJob::Kind::kReadAhead, .range = {file, position, length}});
}

void LinuxIo::write(FileFd file, uint64_t position, WriteOp& op) {
  workers().submit(
      {.kind = FileJob::Kind::kWrite, .range = {.file = file}, .position = position, .write = &op, .done = &op.done});
}

void LinuxIo::sync(FileFd file, Op& op) {
  workers().submit({.kind = FileJob::Kind::kSync, .range = {.file = file}, .done = &op.done});
}

void LinuxIo::sync_directory(FileFd directory, Op& op) {
  workers().submit({.kind = FileJob::Kind::kSyncDirectory, .range = {.file = directory}, .done = &op.done});
}

void LinuxIo::unlink(const char* path, Op& op) {
  workers().submit({.kind = FileJob::Kind::kUnlink, .path = path, .done = &op.done});
}

void LinuxIo::remove_directory(const char* path, Op& op) {
  workers().submit({.kind = FileJob::Kind::kRemoveDirectory, .path = path, .done = &op.done});
}

}  // namespace pelton
