// What a full TLS 1.3 handshake costs at the least: OpenSSL's own two ends in memory, no socket, no broker, one thread.
// Prints one JSON object with the CPU of either end.
//
// usage: raw_handshake --tls-server pem --tls-ca pem [--seconds 2]
#include <fmt/core.h>

#include <algorithm>
#include <cstdint>

#include "bench/load/client/options.h"
#include "bench/load/client/stream.h"

namespace pelton::bench {
namespace {

// One end of a pair, and the CPU that its side has taken so far.
class End {
 public:
  explicit End(SSL_CTX* context) : context_(context) {}

  void begin(BIO* bio, bool server) {
    int64_t before = thread_cpu_ns();
    ssl_.reset(SSL_new(context_));
    if (!ssl_) fail_tls("SSL_new");
    SSL_set_bio(ssl_.get(), bio, bio);
    server ? SSL_set_accept_state(ssl_.get()) : SSL_set_connect_state(ssl_.get());
    cpu_ns_ += thread_cpu_ns() - before;
  }
  // True when it has nothing more to do.
  bool step() {
    int64_t before = thread_cpu_ns();
    int result = SSL_do_handshake(ssl_.get());
    cpu_ns_ += thread_cpu_ns() - before;
    if (result != 1 && SSL_get_error(ssl_.get(), result) != SSL_ERROR_WANT_READ) fail_tls("TLS handshake");
    return result == 1;
  }
  void finish() {
    int64_t before = thread_cpu_ns();
    ssl_.reset();
    cpu_ns_ += thread_cpu_ns() - before;
  }
  int64_t cpu_ns() const { return cpu_ns_; }

 private:
  SSL_CTX* context_;
  Ssl ssl_;
  int64_t cpu_ns_ = 0;
};

void shake_hands(End& client, End& server) {
  BIO *near = nullptr, *far = nullptr;
  if (BIO_new_bio_pair(&near, 0, &far, 0) != 1) fail_tls("BIO_new_bio_pair");
  client.begin(near, false);
  server.begin(far, true);
  for (bool done = false; !done;) {
    bool client_done = client.step();
    done = server.step() && client_done;
  }
  client.finish();
  server.finish();
}

}  // namespace
}  // namespace pelton::bench

int main(int argc, char** argv) {
  using namespace pelton::bench;
  Options options(argc, argv);
  auto server_tls = make_server_tls(options.text("--tls-server", "server.pem"));
  auto client_tls = make_client_tls(options.text("--tls-ca", "ca.crt"));
  int64_t seconds = std::max<int64_t>(options.number("--seconds", 2), 1);
  options.done();
  End client(client_tls.get()), server(server_tls.get());
  int64_t count = 0, end = monotonic_ns() + seconds * 1'000'000'000;
  for (; monotonic_ns() < end; ++count) shake_hands(client, server);
  auto each_us = [&](const End& side) { return static_cast<double>(side.cpu_ns()) / 1e3 / static_cast<double>(count); };
  fmt::print(R"({{"handshakes": {}, "server_us": {:.1f}, "client_us": {:.1f}}})"
             "\n",
             count, each_us(server), each_us(client));
}
