// Creates the ByteStream for a connected socket, with or without TLS.
#pragma once

#include <memory>

#include "reactor/net/byte_stream.h"

namespace pelton {

// `tls` is the established session of a connection that migrated from another shard. If it is null, the stream is not
// encrypted.
std::unique_ptr<ByteStream> make_stream(Loop& loop, SocketFd socket, std::unique_ptr<TlsSession> tls,
                                        const SendOptions& options);

}  // namespace pelton
