// A FUSE server for a single file in memory, which stands in for a disk below a loop device. It has two kinds of model:
//
// - With OPERATIONS_PER_S at 0, it serves one request at a time. A read, write or discard takes REQUEST_US plus its
//   bytes at MB_PER_S, and a flush takes FLUSH_US.
// - Otherwise, reads and writes overlap, as on a cloud volume. Each takes REQUEST_US after two token buckets have
//   admitted it, one for the operations and one for the bytes.
//
// The program mounts the file over an existing regular file, and then reads commands from standard input:
//
//   model REQUEST_US MB_PER_S FLUSH_US OPERATIONS_PER_S    The initial model is "0 0 0 0", which has no delays.
//   stall MS                                               No request starts or ends during this time.
//
// After the mount and after each command, it prints its totals as "WRITES WRITTEN_BYTES READS USED_MEMORY_BYTES". The
// end of the input unmounts the file.
//
// The first use of a page can cost more time than a model allows, so all memory is allocated at the start. The file may
// be larger than that memory. Its parts take memory when they are first written, and a write fails if none is left.
// A discard frees no memory. It also keeps the data, except with --zeroing 1. The loop device sends a request for
// zeroes in the same way as a discard.
//
// usage: modelled_disk --file path [--mib 1536] [--memory-mib 1536] [--zeroing 0]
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
#include <deque>
#include <iostream>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "bench/load/client/options.h"
#include "bench/load/client/sockets.h"

namespace pelton::bench {
namespace {

constexpr uint32_t kMaxTransfer = 1 << 20;
constexpr uint32_t kBlock = 4096;
constexpr size_t kLargeRead = 64 << 10;
constexpr int64_t kSecondNs = 1'000'000'000;
// A token bucket holds the tokens of this time.
constexpr int64_t kBurstNs = 20'000'000;
constexpr uint64_t kAttributeSeconds = 86'400;

void check(bool succeeded, const char* what) {
  if (!succeeded) fail(what);
}

timespec timespec_of(int64_t ns) { return {.tv_sec = ns / kSecondNs, .tv_nsec = ns % kSecondNs}; }

void sleep_until(int64_t ns) {
  const timespec until = timespec_of(ns);
  ::clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &until, nullptr);
}

template <typename T>
std::span<std::byte> bytes_of(T& value) {
  return std::as_writable_bytes(std::span(&value, 1));
}

struct Model {
  int64_t request_us = 0;
  int64_t mb_per_s = 0;
  int64_t flush_us = 0;
  int64_t operations_per_s = 0;

  bool overlaps() const { return operations_per_s > 0; }
  int64_t bytes_ns(uint64_t bytes) const { return mb_per_s > 0 ? static_cast<int64_t>(bytes) * 1000 / mb_per_s : 0; }
  int64_t transfer_ns(uint64_t bytes) const { return (request_us * 1000) + bytes_ns(bytes); }
};

class TokenBucket {
 public:
  // Returns the time at which a request is admitted. The bucket needs `cost_ns` to earn that request's tokens.
  int64_t admit(int64_t arrival_ns, int64_t cost_ns) {
    empty_at_ns_ = std::max(empty_at_ns_, arrival_ns - kBurstNs) + cost_ns;
    return std::max(empty_at_ns_, arrival_ns);
  }

 private:
  int64_t empty_at_ns_ = 0;
};

// The contents of the file. A chunk gets the next part of the memory when it is first written.
class Image {
 public:
  Image(size_t size, std::span<std::byte> memory) : memory_(memory), chunks_(size / kChunk), zeroes_(kChunk) {}

  uint64_t size() const { return chunks_.size() * kChunk; }
  size_t used_memory() const { return used_; }

  // Returns false if the memory is used up.
  bool write(uint64_t offset, std::span<const std::byte> data) {
    bool fits = true;
    for_each_part(offset, data.size(), [&](std::byte*& chunk, size_t within, size_t length) {
      if (chunk == nullptr && used_ < memory_.size()) chunk = &memory_[std::exchange(used_, used_ + kChunk)];
      fits = fits && chunk != nullptr;
      if (fits) std::memcpy(chunk + within, data.data(), length);
      data = data.subspan(length);
    });
    return fits;
  }

  void zero(uint64_t offset, uint64_t bytes) {
    for_each_part(offset, bytes, [](std::byte* chunk, size_t within, size_t length) {
      if (chunk != nullptr) std::memset(chunk + within, 0, length);
    });
  }

  std::vector<iovec> parts(uint64_t offset, uint64_t bytes) {
    std::vector<iovec> found;
    for_each_part(offset, bytes, [&](std::byte* chunk, size_t within, size_t length) {
      found.push_back({.iov_base = chunk != nullptr ? chunk + within : zeroes_.data(), .iov_len = length});
    });
    return found;
  }

 private:
  static constexpr size_t kChunk = 64 << 10;

  template <typename Visit>
  void for_each_part(uint64_t offset, uint64_t bytes, Visit visit) {
    for (const uint64_t end = std::min(offset + bytes, size()); offset < end;) {
      const size_t length = std::min(end - offset, kChunk - (offset % kChunk));
      visit(chunks_[offset / kChunk], offset % kChunk, length);
      offset += length;
    }
  }

  std::span<std::byte> memory_;
  size_t used_ = 0;
  std::vector<std::byte*> chunks_;  // A chunk that has never been written is null.
  std::vector<std::byte> zeroes_;
};

class Server {
 public:
  Server(int device, Image& image, bool zeroes)
      : device_(device), image_(image), zeroes_(zeroes), buffer_(kMaxTransfer + kBlock) {}

  // Returns at the end of standard input.
  void run() {
    print_totals();
    std::array<pollfd, 2> sources{
        {{.fd = STDIN_FILENO, .events = POLLIN, .revents = 0}, {.fd = device_, .events = POLLIN, .revents = 0}}};
    while (true) {
      for (; !in_flight_.empty() && in_flight_.front().due_ns <= monotonic_ns(); in_flight_.pop_front())
        complete(in_flight_.front());
      // A request that is already waiting starts when the previous one was due, so late wake-ups do not add up.
      if (::poll(sources.data(), sources.size(), 0) <= 0) {
        if (!wait_for(sources)) continue;
        busy_until_ns_ = monotonic_ns();
      }
      if (sources[1].revents != 0) serve();
      if (sources[0].revents == 0) continue;
      if (!execute_command()) return;
      busy_until_ns_ = monotonic_ns();
      print_totals();
    }
  }

 private:
  struct Transfer {
    uint64_t unique = 0;
    bool is_write = false;
    uint64_t offset = 0;
    uint32_t size = 0;
    int64_t due_ns = 0;
  };

  // Returns false if the next transfer became due before any source was readable.
  bool wait_for(std::span<pollfd> sources) const {
    if (in_flight_.empty()) return ::poll(sources.data(), sources.size(), -1) > 0;
    const timespec timeout = timespec_of(std::max<int64_t>(in_flight_.front().due_ns - monotonic_ns(), 0));
    return ::ppoll(sources.data(), sources.size(), &timeout, nullptr) > 0;
  }

  bool execute_command() {
    std::string command;
    std::cin >> command;
    if (command == "model") {
      std::cin >> model_.request_us >> model_.mb_per_s >> model_.flush_us >> model_.operations_per_s;
    } else if (int64_t ms = 0; command == "stall" && std::cin >> ms) {
      sleep_until(monotonic_ns() + (ms * 1'000'000));
    } else {
      return false;
    }
    return !std::cin.fail();
  }

  void print_totals() const {
    fmt::print("{} {} {} {}\n", writes_, written_bytes_, reads_, image_.used_memory());
    std::fflush(stdout);
  }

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
        return discard();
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
    const Transfer transfer{.unique = request_.unique, .offset = wanted.offset, .size = wanted.size};
    ++reads_;
    if (model_.overlaps()) return admit(transfer);
    // The response copies the data, so it has to start early by the time that the last such copy took.
    const int64_t copy_ns = wanted.size >= kLargeRead ? wanted.size * ns_per_kib_ / 1024 : 0;
    occupy(model_.transfer_ns(wanted.size), copy_ns);
    const int64_t began_ns = thread_cpu_ns();
    complete(transfer);
    if (wanted.size >= kLargeRead) ns_per_kib_ = (thread_cpu_ns() - began_ns) * 1024 / wanted.size;
  }

  void write() {
    const auto wanted = take<fuse_write_in>();
    const Transfer transfer{.unique = request_.unique, .is_write = true, .offset = wanted.offset, .size = wanted.size};
    if (!image_.write(wanted.offset, unread_)) {
      if (!std::exchange(is_exhausted_, true)) fmt::print(stderr, "modelled_disk: writes exceed --memory-mib\n");
      return respond({}, ENOSPC);
    }
    ++writes_;
    written_bytes_ += wanted.size;
    if (model_.overlaps()) return admit(transfer);
    occupy(model_.transfer_ns(wanted.size));
    complete(transfer);
  }

  void discard() {
    const auto wanted = take<fuse_fallocate_in>();
    if (zeroes_) image_.zero(wanted.offset, wanted.length);
    if (!model_.overlaps()) occupy(model_.transfer_ns(wanted.length));
    respond({});
  }

  // The buckets admit requests in the order of their arrival, so the due times ascend.
  void admit(Transfer transfer) {
    const int64_t now = monotonic_ns();
    const int64_t admitted_ns = std::max(operations_.admit(now, kSecondNs / model_.operations_per_s),
                                         bytes_.admit(now, model_.bytes_ns(transfer.size)));
    transfer.due_ns = admitted_ns + (model_.request_us * 1000);
    in_flight_.push_back(transfer);
  }

  void complete(const Transfer& transfer) {
    if (!transfer.is_write) return send(transfer.unique, image_.parts(transfer.offset, transfer.size));
    fuse_write_out written{.size = transfer.size};
    send(transfer.unique, {{.iov_base = &written, .iov_len = sizeof written}});
  }

  // Sleeps until `early_ns` before the end of a request that takes `duration_ns`.
  void occupy(int64_t duration_ns, int64_t early_ns = 0) {
    if (duration_ns == 0) return;
    busy_until_ns_ += duration_ns;
    sleep_until(busy_until_ns_ - early_ns);
  }

  // An older kernel sends shorter structures, whose other fields stay 0.
  template <typename T>
  T take() {
    T value{};
    const size_t size = std::min(sizeof value, unread_.size());
    std::memcpy(&value, unread_.data(), size);
    unread_ = unread_.subspan(size);
    return value;
  }

  template <typename T>
  void respond_with(T body) {
    respond(bytes_of(body));
  }

  void respond(std::span<std::byte> body, int error = 0) const {
    send(request_.unique, {{.iov_base = body.data(), .iov_len = body.size()}}, error);
  }

  void send(uint64_t unique, std::vector<iovec> parts, int error = 0) const {
    fuse_out_header header{.len = sizeof header, .error = -error, .unique = unique};
    for (const iovec& part : parts) header.len += static_cast<uint32_t>(part.iov_len);
    parts.insert(parts.begin(), {.iov_base = &header, .iov_len = sizeof header});
    const ssize_t written = ::writev(device_, parts.data(), static_cast<int>(parts.size()));
    check(written > 0 || errno == ENOENT, "writing to /dev/fuse");
  }

  int device_;
  Image& image_;
  bool zeroes_;
  std::vector<std::byte> buffer_;
  Model model_;
  fuse_in_header request_{};
  std::span<std::byte> unread_;  // This part of the request has not been taken from the buffer yet.
  int64_t busy_until_ns_ = 0;
  int64_t ns_per_kib_ = 0;
  TokenBucket operations_;
  TokenBucket bytes_;
  std::deque<Transfer> in_flight_;
  uint64_t writes_ = 0;
  uint64_t written_bytes_ = 0;
  uint64_t reads_ = 0;
  bool is_exhausted_ = false;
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
  const int64_t mib = options.number("--mib", 1536);
  const int64_t memory_mib = options.number("--memory-mib", mib);
  const bool zeroes = options.number("--zeroing", 0) != 0;
  options.done();
  Image image(static_cast<size_t>(mib) << 20, allocate(static_cast<size_t>(memory_mib) << 20));
  const int device = ::open("/dev/fuse", O_RDWR | O_NONBLOCK);
  check(device >= 0, "opening /dev/fuse");
  Server server(device, image, zeroes);
  const std::string settings = fmt::format("fd={},rootmode={:o},user_id=0,group_id=0,allow_other", device, S_IFREG);
  check(::mount("modelled_disk", file.c_str(), "fuse", 0, settings.c_str()) == 0, "mounting the file");
  request_prompt_wake_ups();
  server.run();
  ::umount2(file.c_str(), MNT_DETACH);
}
