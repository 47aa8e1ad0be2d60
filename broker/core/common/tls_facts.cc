#include "broker/core/common/tls_facts.h"

#include <algorithm>

#include "reactor/tls/tls_session.h"

namespace pelton::broker {

const char* name(TlsPath path) { return path == TlsPath::kKernel ? "kernel" : "user_space"; }

std::shared_ptr<const TlsFacts> describe(const TlsSession& session) {
  auto facts = std::make_shared<TlsFacts>();
  facts->protocol = SSL_get_version(session.ssl());
  facts->cipher = SSL_get_cipher_name(session.ssl());
  facts->path = session.offloaded() ? TlsPath::kKernel : TlsPath::kUserSpace;
  if (const char* asked = SSL_get_servername(session.ssl(), TLSEXT_NAMETYPE_host_name)) facts->server_name = asked;
  return facts;
}

TlsCounters::Kind& TlsCounters::of(const TlsFacts& facts) {
  auto same = [&](const Kind& kind) {
    return kind.protocol == facts.protocol && kind.cipher == facts.cipher && kind.path == facts.path;
  };
  auto kind = std::ranges::find_if(kinds, same);
  if (kind == kinds.end()) kind = kinds.insert(kind, {facts.protocol, facts.cipher, facts.path, 0});
  return *kind;
}

void TlsCounters::count(const TlsFacts& facts) { ++of(facts).connections; }

}  // namespace pelton::broker
