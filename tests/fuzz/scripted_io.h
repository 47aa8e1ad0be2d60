// ScriptedIo: an Io with a virtual clock, whose sockets lead to a function instead of a network.
//
// Every connection attempt succeeds. One thread at a time uses it, except for now_ns() and wake().
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "reactor/linux/linux_io.h"

namespace pelton::test {

// One connection, as its peer sees it.
struct ScriptedSocket {
  std::vector<uint8_t> from_client;
  std::vector<uint8_t> to_client;
  size_t receive_limit = SIZE_MAX;  // The client receives at most this many bytes at once.
  bool ended = false;
  RecvOp* receiver = nullptr;
};

class ScriptedIo final : public LinuxIo {
 public:
  // `peer` runs after each send.
  explicit ScriptedIo(std::function<void(ScriptedSocket&)> peer) : LinuxIo(false), peer_(std::move(peer)) {}
  ~ScriptedIo() override { CHECK(sockets_.empty(), "the client has closed its sockets"); }

  uint64_t now_ns() override { return now_ns_; }
  int64_t wall_ms() override { return static_cast<int64_t>(now_ns_ / 1'000'000); }
  uint64_t random() override { return (random_ = random_ * 6364136223846793005 + 1442695040888963407) >> 16; }
  void wake() override {}

  void poll(ReadyList& ready, std::optional<uint64_t> deadline_ns) override {
    for (auto& [descriptor, socket] : sockets_) {
      if (socket.receiver == nullptr || (socket.to_client.empty() && !socket.ended)) continue;
      RecvOp& op = *std::exchange(socket.receiver, nullptr);
      auto size = static_cast<int32_t>(std::min({socket.to_client.size(), op.into.size(), socket.receive_limit}));
      std::copy_n(socket.to_client.begin(), size, op.into.begin());
      socket.to_client.erase(socket.to_client.begin(), socket.to_client.begin() + size);
      op.done.set_result(size);
      ended_.push_back(op.done);
    }
    now_ns_ = std::max(now_ns_ + 1000, ended_.empty() ? deadline_ns.value_or(0) : 0);
    ready.splice(ready.end(), ended_);
  }

  void resolve(ResolveOp& op) override {
    op.addresses = {"127.0.0.1"};
    complete(op.done, 0);
  }
  void cancel_resolve(ResolveOp& /*op*/) override {}
  Result<SocketFd> start_connect(const SocketAddress& /*address*/) override {
    return sockets_.try_emplace(next_socket_++).first->first;
  }
  Status connect_result(SocketFd /*socket*/) override { return {}; }
  void poll_writable(SocketFd /*socket*/, Op& op) override { complete(op.done, 0); }
  void recv(SocketFd socket, RecvOp& op) override {
    CHECK(!op.into.empty(), "the client receives into its own memory");
    op.done.mark_started();
    sockets_.at(socket).receiver = &op;
  }
  int64_t try_send(SocketFd descriptor, const iovec* pieces, int count, bool /*more*/) override {
    ScriptedSocket& socket = sockets_.at(descriptor);
    if (socket.ended) return -EPIPE;
    int64_t sent = 0;
    for (int i = 0; i < count; ++i) {
      const auto* data = static_cast<const uint8_t*>(pieces[i].iov_base);
      socket.from_client.insert(socket.from_client.end(), data, data + pieces[i].iov_len);
      sent += static_cast<int64_t>(pieces[i].iov_len);
    }
    peer_(socket);
    return sent;
  }
  void send(SocketFd socket, SendOp& op) override {
    complete(op.done, static_cast<int32_t>(try_send(socket, op.pieces, op.count, op.more)));
  }
  void shutdown(SocketFd socket) override { sockets_.at(socket).ended = true; }
  void close(SocketFd socket) override {
    CHECK(sockets_.at(socket).receiver == nullptr, "a socket is closed after its operations have ended");
    sockets_.erase(socket);
  }
  void set_buffer_sizes(SocketFd /*socket*/, int /*send_bytes*/, int /*receive_bytes*/) override {}
  void limit_unsent(SocketFd /*socket*/, uint32_t /*bytes*/) override {}

  // A plaintext client uses none of these.
  Result<SocketFd> listen(const SocketAddress&, int) override { return sys_error(ENOSYS); }
  void accept(SocketFd, AcceptOp& op) override { complete(op.done, -ENOSYS); }
  void stop_accept(AcceptOp&) override {}
  uint32_t lease_bytes() const override { return 0; }
  std::optional<Lease> lease() override { return std::nullopt; }
  bool leases_are_scarce() const override { return true; }
  void release(const Lease&) override {}
  void run_task(FileTask& task) override { complete(task.done, task.work(task.owner, files())); }

 private:
  FileWorkers& workers() override { std::abort(); }  // A client starts no other file operation.

  void complete(Completion& done, int32_t result) {
    done.mark_started();
    done.set_result(result);
    ended_.push_back(done);
  }

  std::function<void(ScriptedSocket&)> peer_;
  std::map<SocketFd, ScriptedSocket> sockets_;
  ReadyList ended_;
  std::atomic<uint64_t> now_ns_{1'000'000'000};
  uint64_t random_ = 0;
  SocketFd next_socket_ = 1 << 30;  // No real descriptor has such a number.
};

}  // namespace pelton::test
