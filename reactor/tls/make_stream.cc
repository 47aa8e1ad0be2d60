#include "reactor/tls/make_stream.h"

#include "reactor/net/direct_sender.h"
#include "reactor/tls/tls_stream.h"

namespace pelton {
namespace {

class PlainStream final : public ByteStream {
 public:
  PlainStream(Loop& loop, SocketFd socket, const SendOptions& options)
      : source_(loop.io(), socket), sender_(loop, DirectSocket::without_tls(socket), options) {}
  void recv(RecvOp& op) override { source_.recv(op); }
  SendQueue& sender() override { return sender_; }
  bool finish() override { return true; }
  bool can_move() const override { return true; }
  std::unique_ptr<TlsSession> take_tls() override { return nullptr; }

 private:
  SocketSource source_;
  DirectSender sender_;
};

}  // namespace

std::unique_ptr<ByteStream> make_stream(Loop& loop, SocketFd socket, std::unique_ptr<TlsSession> tls,
                                        const SendOptions& options) {
  if (tls == nullptr) return std::make_unique<PlainStream>(loop, socket, options);
  return std::make_unique<TlsStream>(loop, socket, std::move(tls), options);
}

}  // namespace pelton
