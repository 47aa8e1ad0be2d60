// A FUSE server for a single file in memory, which stands in for a disk below a loop device. It serves one request at a
// time. A read, write or discard takes a fixed time plus its bytes at a fixed rate, and a flush takes a fixed time.
//
// The program mounts the file over an existing regular file, and prints an empty line. Each line on standard input
// sets a new model, as "REQUEST_US MB_PER_S FLUSH_US", and is confirmed with an empty line. The initial model is
// "0 0 0", which has no delays. The end of the input unmounts the file.
//
// A discard keeps the data and its memory, because the first use of a page can cost more time than the model allows.
//
// usage: modelled_disk --file path [--mib 1536]
#include <fcntl.h>
#include <fmt/core.h>
#include <linux/fuse.h>
#include <poll.h>
#include <sched.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <iostream>
#include <span>
#include <string>
#include <vector>

#include "bench/load/client/options.h"
#include "bench/load/client/sockets.h"

namespace pelton::bench {
namespace {

constexpr uint32_t kMaxTransfer = 1 << 20;
constexpr uint32_t kBlock = 4096;
constexpr size_t kLargeRead = 64 << 10;
constexpr int64_t kSecondNs = 1'000'000'000;
constexpr uint64_t kAttributeSeconds = 86'400;

void check(bool succeeded, const char* what) {
  if (!succeeded) fail(what);
}

void confirm() {
  fmt::print("\n");
  std::fflush(stdout);
}

template <typename T>
std::span<std::byte> bytes_of(T& value) {
  return std::as_writable_bytes(std::span(&value, 1));
}

struct Model {
  int64_t request_us = 0;
  int64_t mb_per_s = 0;
  int64_t flush_us = 0;

  int64_t transfer_ns(uint64_t bytes) const {
    return (request_us * 1000) + (mb_per_s > 0 ? static_cast<int64_t>(bytes) * 1000 / mb_per_s : 0);
  }
};

class Server {
 public:
  Server(int device, std::span<std::byte> image) : device_(device), image_(image), buffer_(kMaxTransfer + kBlock) {}

  // Returns at the end of standard input.
  void run() {
    std::array<pollfd, 2> sources{
        {{.fd = STDIN_FILENO, .events = POLLIN, .revents = 0}, {.fd = device_, .events = POLLIN, .revents = 0}}};
    while (true) {
      // A request that is already waiting starts when the previous one was due, so late wake-ups do not add up.
      if (::poll(sources.data(), sources.size(), 0) <= 0) {
        if (::poll(sources.data(), sources.size(), -1) <= 0) continue;
        busy_until_ns_ = monotonic_ns();
      }
      if (sources[1].revents != 0) serve();
      if (sources[0].revents == 0) continue;
      if (!(std::cin >> model_.request_us >> model_.mb_per_s >> model_.flush_us)) return;
      busy_until_ns_ = monotonic_ns();
      confirm();
    }
  }

 private:
  void serve() {
    const ssize_t size = ::read(device_, buffer_.data(), buffer_.size());
    if (size < 0 && (errno == ENOENT || errno == EINTR || errno == EAGAIN)) return;
    check(size > 0, "reading from /dev/fuse");
    unread_ = std::span(buffer_).first(static_cast<size_t>(size));
    request_ = take<fuse_in_header>();
    dispatch();
  }

  void dispatch() {
    switch (request_.opcode) {
      case FUSE_INIT:
        return initialize();
      case FUSE_GETATTR:
      case FUSE_SETATTR:
        return describe();
      case FUSE_OPEN:
        return respond_with(fuse_open_out{.open_flags = FOPEN_DIRECT_IO | FOPEN_PARALLEL_DIRECT_WRITES});
      case FUSE_STATFS:
        return respond_with(fuse_statfs_out{.st = {.bsize = kBlock, .frsize = kBlock}});
      case FUSE_READ:
        return read();
      case FUSE_WRITE:
        return write();
      case FUSE_FALLOCATE:
        occupy(model_.transfer_ns(take<fuse_fallocate_in>().length));
        return respond({});
      case FUSE_FSYNC:
        occupy(model_.flush_us * 1000);
        return respond({});
      case FUSE_FORGET:
      case FUSE_BATCH_FORGET:
      case FUSE_INTERRUPT:
        return;
      default:
        return respond({}, ENOSYS);
    }
  }

  void initialize() {
    const auto offer = take<fuse_init_in>();
    respond_with(fuse_init_out{.major = FUSE_KERNEL_VERSION,
                               .minor = FUSE_KERNEL_MINOR_VERSION,
                               .flags = offer.flags & (FUSE_BIG_WRITES | FUSE_MAX_PAGES | FUSE_ASYNC_DIO),
                               .max_background = 256,
                               .congestion_threshold = 256,
                               .max_write = kMaxTransfer,
                               .max_pages = kMaxTransfer / kBlock});
  }

  void describe() {
    respond_with(
        fuse_attr_out{.attr_valid = kAttributeSeconds,
                      .attr = {.ino = FUSE_ROOT_ID, .size = image_.size(), .mode = S_IFREG | 0600, .nlink = 1}});
  }

  void read() {
    const auto wanted = take<fuse_read_in>();
    const auto data = range(wanted.offset, wanted.size);
    // The response copies the data, so it has to start early by the time that the last such copy took.
    const int64_t copy_ns = data.size() >= kLargeRead ? static_cast<int64_t>(data.size()) * ns_per_kib_ / 1024 : 0;
    occupy(model_.transfer_ns(data.size()), copy_ns);
    const int64_t began_ns = thread_cpu_ns();
    respond(data);
    if (data.size() >= kLargeRead) ns_per_kib_ = (thread_cpu_ns() - began_ns) * 1024 / std::ssize(data);
  }

  void write() {
    const auto wanted = take<fuse_write_in>();
    const auto data = range(wanted.offset, wanted.size);
    take(data);
    occupy(model_.transfer_ns(data.size()));
    respond_with(fuse_write_out{.size = static_cast<uint32_t>(data.size())});
  }

  std::span<std::byte> range(uint64_t offset, uint64_t size) const {
    const auto rest = image_.subspan(std::min<uint64_t>(offset, image_.size()));
    return rest.first(std::min<uint64_t>(size, rest.size()));
  }

  // Sleeps until `early_ns` before the end of a request that takes `duration_ns`.
  void occupy(int64_t duration_ns, int64_t early_ns = 0) {
    if (duration_ns == 0) return;
    busy_until_ns_ += duration_ns;
    const int64_t until_ns = busy_until_ns_ - early_ns;
    const timespec until{.tv_sec = until_ns / kSecondNs, .tv_nsec = until_ns % kSecondNs};
    ::clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &until, nullptr);
  }

  // An older kernel sends shorter structures, whose other fields stay 0.
  template <typename T>
  T take() {
    T value{};
    take(bytes_of(value));
    return value;
  }

  void take(std::span<std::byte> into) {
    const size_t size = std::min(into.size(), unread_.size());
    std::memcpy(into.data(), unread_.data(), size);
    unread_ = unread_.subspan(size);
  }

  template <typename T>
  void respond_with(T body) {
    respond(bytes_of(body));
  }

  void respond(std::span<std::byte> body, int error = 0) const {
    fuse_out_header header{
        .len = static_cast<uint32_t>(sizeof header + body.size()), .error = -error, .unique = request_.unique};
    const std::array<iovec, 2> parts{
        {{.iov_base = &header, .iov_len = sizeof header}, {.iov_base = body.data(), .iov_len = body.size()}}};
    check(::writev(device_, parts.data(), parts.size()) > 0 || errno == ENOENT, "writing to /dev/fuse");
  }

  int device_;
  std::span<std::byte> image_;
  std::vector<std::byte> buffer_;
  Model model_;
  fuse_in_header request_{};
  std::span<std::byte> unread_;  // This part of the request has not been taken from the buffer yet.
  int64_t busy_until_ns_ = 0;
  int64_t ns_per_kib_ = 0;
};

std::span<std::byte> allocate(size_t size) {
  void* memory = ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  check(memory != MAP_FAILED, "allocating the image");
  ::madvise(memory, size, MADV_HUGEPAGE);
  check(::madvise(memory, size, MADV_POPULATE_WRITE) == 0, "populating the image");
  return {static_cast<std::byte*>(memory), size};
}

// A real disk does not wait for a core. Without the privilege for this, the model is less exact on a busy machine.
void request_prompt_wake_ups() {
  const sched_param priority{.sched_priority = 1};
  ::sched_setscheduler(0, SCHED_FIFO, &priority);
  ::prctl(PR_SET_TIMERSLACK, 1);
}

}  // namespace
}  // namespace pelton::bench

int main(int argc, char** argv) {
  using namespace pelton::bench;
  Options options(argc, argv);
  const std::string file = options.text("--file", "image");
  const auto size = static_cast<size_t>(options.number("--mib", 1536)) << 20;
  options.done();
  const auto image = allocate(size);
  const int device = ::open("/dev/fuse", O_RDWR | O_NONBLOCK);
  check(device >= 0, "opening /dev/fuse");
  Server server(device, image);
  const std::string settings = fmt::format("fd={},rootmode={:o},user_id=0,group_id=0,allow_other", device, S_IFREG);
  check(::mount("modelled_disk", file.c_str(), "fuse", 0, settings.c_str()) == 0, "mounting the file");
  request_prompt_wake_ups();
  confirm();
  server.run();
  ::umount2(file.c_str(), MNT_DETACH);
}
