// What it costs to send a file's bytes over TLS that the kernel does not encrypt: our stream against a program that
// calls SSL_write on the mapped file. The sender's processor time counts; the other end throws the bytes away unread.
#include <algorithm>
#include <memory>
#include <thread>

#include <benchmark/benchmark.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "reactor/tls/tls_stream.h"
#include "reactor/uring/uring_io.h"
#include "tests/unit/reactor/backends.h"
#include "tests/unit/reactor/temp_dir.h"
#include "tests/unit/reactor/tls/tls_identity.h"

namespace pelton {
namespace {

constexpr size_t kFileBytes = size_t{64} << 20;

std::shared_ptr<const TlsContext> make_context() {
  TlsSettings settings = test::settings_of(test::make_identity("bench"));
  settings.kernel_offload = false;
  return TlsContext::make(std::move(settings)).value();
}

// A client that shakes hands and then reads without decrypting.
class Sink {
 public:
  explicit Sink(uint16_t port) : client_(port), thread_([this] { run(); }) {}
  ~Sink() {
    ::shutdown(client_.fd(), SHUT_RDWR);
    thread_.join();
  }

 private:
  void run() {
    std::unique_ptr<SSL_CTX, FreeWith<SSL_CTX_free>> context(SSL_CTX_new(TLS_client_method()));
    std::unique_ptr<SSL, FreeWith<SSL_free>> ssl(SSL_new(context.get()));
    SSL_set_fd(ssl.get(), client_.fd());
    CHECK(SSL_connect(ssl.get()) == 1, "a handshake");
    int large = 4 << 20;
    ::setsockopt(client_.fd(), SOL_SOCKET, SO_RCVBUF, &large, sizeof large);
    while (::recv(client_.fd(), nullptr, 1 << 20, MSG_TRUNC) > 0) {
    }
  }

  test::Client client_;
  std::thread thread_;
};

struct File {
  File() : fd(files.open(directory / "data", OpenMode::kCreate).value()) {
    std::string data(kFileBytes, 'x');
    iovec piece{data.data(), data.size()};
    CHECK(files.pwritev(fd, &piece, 1, 0).has_value());
  }
  ~File() { ::close(fd); }
  test::TempDir directory;
  std::unique_ptr<Io> io = test::make_uring({});
  FileSystem& files = io->files();
  FileFd fd;
};

// One connected socket of a loop.
struct Accepted {
  Accepted() {
    SocketFd listener = io->listen({"127.0.0.1", 0}, 16).value();
    io->accept(listener, op);
    sink = std::make_unique<Sink>(io->local_address(listener)->port);
    while (accepted.empty()) loop.run_turn(true);
    socket = accepted.last();
    io->stop_accept(op);
    while (accepted.last() != -ECANCELED) loop.run_turn(true);
    io->close(listener);
  }
  ~Accepted() {
    sink.reset();
    io->close(socket);
  }
  std::unique_ptr<Io> io = test::make_uring({});
  Loop loop{*io};
  test::Results accepted;
  AcceptOp op{accepted.completion()};
  std::unique_ptr<Sink> sink;
  SocketFd socket = -1;
};

void raw_ssl_write(benchmark::State& state) {
  File file;
  Accepted end;
  auto context = make_context();
  std::unique_ptr<SSL, FreeWith<SSL_free>> ssl(SSL_new(context->get()));
  SSL_set_fd(ssl.get(), end.socket);
  ::fcntl(end.socket, F_SETFL, 0);  // it waits in SSL_write
  CHECK(SSL_accept(ssl.get()) == 1, "a handshake");
  auto* data = static_cast<uint8_t*>(::mmap(nullptr, kFileBytes, PROT_READ, MAP_SHARED | MAP_POPULATE, file.fd, 0));
  auto piece = static_cast<size_t>(state.range(0));
  size_t at = 0;
  for (auto _ : state) {
    CHECK(SSL_write(ssl.get(), data + at, static_cast<int>(piece)) == static_cast<int>(piece), "written");
    at = (at + piece) % kFileBytes;
  }
  state.SetBytesProcessed(static_cast<int64_t>(state.iterations() * piece));
  ::munmap(data, kFileBytes);
}

void tls_stream(benchmark::State& state) {
  File file;
  Accepted end;
  BufferPool pool(end.loop, 8 << 20, 8 << 20);
  SendOptions options;
  SendTurns turns(end.loop);
  options.buffers = &pool;
  options.turns = &turns;
  HandshakeLine line(end.loop);
  TlsStream stream(end.loop, end.socket, std::make_unique<TlsSession>(make_context(), end.socket, false), options);
  test::Results results;
  Completion done = results.completion();
  stream.handshake(line, done);
  while (results.empty()) end.loop.run_turn(true);
  CHECK(results.last() == 0, "a handshake");
  struct Reply {
    void on_end(SendEnd) { sent = true; }
    SendReply end = SendReply::bind<&Reply::on_end>(this);
    bool sent = false;
  } reply;
  auto piece = static_cast<size_t>(state.range(0));
  size_t at = 0;
  for (auto _ : state) {
    reply.sent = false;
    stream.sender().push(file.fd, at, piece);
    stream.sender().end_reply(reply.end);
    stream.sender().flush();
    while (!reply.sent) end.loop.run_turn(true);
    at = (at + piece) % kFileBytes;
  }
  state.SetBytesProcessed(static_cast<int64_t>(state.iterations() * piece));
}

// SetBytesProcessed counts by processor time unless wall time is asked for.
BENCHMARK(raw_ssl_write)->Name("tls/raw_ssl_write")->Arg(64 << 10)->Arg(1 << 20);
BENCHMARK(tls_stream)->Name("tls/stream")->Arg(64 << 10)->Arg(1 << 20);

}  // namespace
}  // namespace pelton
