#include "reactor/linux/direct_read.h"

#include <linux/aio_abi.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <memory>

#include "reactor/core/file_system.h"

namespace pelton::posix {
namespace {

struct alignas(kDirectAlignment) DirectBlock {
  std::array<uint8_t, kDirectAlignment> bytes;
};

// A thread keeps its context, because io_destroy(2) takes tens of milliseconds.
class AioContext {
 public:
  AioContext() = default;
  ~AioContext() { destroy(); }
  AioContext(const AioContext&) = delete;
  AioContext& operator=(const AioContext&) = delete;

  // Returns the request's result, or -EOPNOTSUPP if it could not be run.
  int64_t run(iocb& request) {
    if (id_ == 0 && ::syscall(SYS_io_setup, 1L, &id_) != 0) return -EOPNOTSUPP;
    std::array<iocb*, 1> requests{&request};
    if (::syscall(SYS_io_submit, id_, 1L, requests.data()) != 1) return -EOPNOTSUPP;
    io_event event{};
    while (::syscall(SYS_io_getevents, id_, 1L, 1L, &event, nullptr) != 1) {
      if (errno == EINTR) continue;
      destroy();  // This waits for the request, which still uses the caller's buffer.
      return -EOPNOTSUPP;
    }
    return event.res;
  }

 private:
  void destroy() {
    if (id_ != 0) (void)::syscall(SYS_io_destroy, id_);
    id_ = 0;
  }

  aio_context_t id_ = 0;
};

}  // namespace

Result<size_t> read_direct(int file, MutableBytes into, uint64_t position) {
  thread_local AioContext context;
  const size_t skipped = position % sizeof(DirectBlock);
  const size_t count = (skipped + into.size() + sizeof(DirectBlock) - 1) / sizeof(DirectBlock);
  const auto blocks = std::make_unique_for_overwrite<DirectBlock[]>(count);
  iocb request{};
  request.aio_lio_opcode = IOCB_CMD_PREAD;
  request.aio_fildes = static_cast<uint32_t>(file);
  request.aio_buf = reinterpret_cast<uintptr_t>(blocks.get());
  request.aio_nbytes = count * sizeof(DirectBlock);
  request.aio_offset = static_cast<int64_t>(position - skipped);
  request.aio_rw_flags = RWF_NOWAIT;
  int64_t got = context.run(request);
  // FUSE refuses the flag, but its reads do not take the inode lock.
  if (got == -EOPNOTSUPP) {
    request.aio_rw_flags = 0;
    got = context.run(request);
  }
  if (got < 0) return sys_error(got == -EINVAL ? EOPNOTSUPP : static_cast<int>(-got));
  const size_t length = std::clamp(static_cast<size_t>(got), skipped, skipped + into.size()) - skipped;
  std::copy_n(reinterpret_cast<const uint8_t*>(blocks.get()) + skipped, length, into.data());
  return length;
}

}  // namespace pelton::posix
