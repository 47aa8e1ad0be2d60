#include "bench/load/client/stream.h"

#include <algorithm>
#include <cerrno>
#include <climits>

namespace pelton::bench {

Stream::Stream(const Endpoint& endpoint) : socket_(connect_to(endpoint.host, endpoint.port, endpoint.receive_buffer)) {
  if (!endpoint.tls) return;
  ssl_.reset(SSL_new(endpoint.tls.get()));
  if (!ssl_ || SSL_set_fd(ssl_.get(), socket_.get()) != 1 || SSL_connect(ssl_.get()) != 1) fail_tls("TLS handshake");
}

void Stream::send_all(Bytes bytes) {
  if (!ssl_) return bench::send_all(socket_, bytes);
  while (!bytes.empty()) {
    int sent = SSL_write(ssl_.get(), bytes.data(), static_cast<int>(std::min<size_t>(bytes.size(), INT_MAX)));
    if (sent <= 0) fail_tls("SSL_write");
    bytes = bytes.subspan(static_cast<size_t>(sent));
  }
}

bool Stream::receive_exact(MutableBytes into) {
  if (!ssl_) return bench::receive_exact(socket_, into);
  for (size_t got = 0; got < into.size();) {
    int more = SSL_read(ssl_.get(), into.data() + got, static_cast<int>(std::min<size_t>(into.size() - got, INT_MAX)));
    if (more <= 0 && got == 0 && SSL_get_error(ssl_.get(), more) == SSL_ERROR_ZERO_RETURN) return false;
    if (more <= 0) fail_tls("SSL_read");
    got += static_cast<size_t>(more);
  }
  return true;
}

}  // namespace pelton::bench
