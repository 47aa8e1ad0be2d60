// ClientTls: a simulated client's end of a TLS connection: plain bytes on one side, the network's on the other. All
// lengths on the wire are the same in each run of a seed, whatever the keys are.
//
// Owner: one Link, for one connection.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "reactor/base/bytes.h"
#include "reactor/tls/tls_context.h"

namespace pelton::sim {

// What the broker's TLS listener shows; made once for a run. slow_key: handshakes go to the helper threads.
std::shared_ptr<const TlsContext> make_broker_tls(bool slow_key);

class ClientTls {
 public:
  // version: TLS1_2_VERSION or TLS1_3_VERSION.
  explicit ClientTls(int version);

  // Kept until the handshake is over.
  void write(std::string_view plain);
  // From the network; what it says is added to `plain`. False: the connection is over.
  bool receive(Bytes cipher, std::string& plain);
  // For the network, once.
  std::string take_output();
  // Nothing that was written waits here.
  bool idle() const { return waiting_.empty(); }

 private:
  bool shake_hands();

  std::unique_ptr<SSL, FreeWith<SSL_free>> ssl_;
  BIO* in_;   // the session's
  BIO* out_;
  std::string waiting_;
};

}  // namespace pelton::sim
