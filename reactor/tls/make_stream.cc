#include "reactor/tls/make_stream.h"

#include "reactor/net/direct_sender.h"
#include "reactor/tls/tls_stream.h"

namespace pelton {
namespace {

class PlainStream final : public ByteStream {
 public:
  PlainStream(Loop& loop, SocketFd socket, const SendOptions& options)
      : loop_(loop), socket_(socket), options_(options) {}
  void recv(RecvOp& op) override { loop_.io().recv(socket_, op); }
  SendQueue& sender() override {
    if (!sender_) sender_ = std::make_unique<DirectSender>(loop_, DirectSocket::without_tls(socket_), options_);
    return *sender_;
  }
  bool release_sender() override {
    if (sender_) options_.unsent_limit_is_set = sender_->has_unsent_limit();
    sender_.reset();
    return true;
  }
  bool finish() override { return true; }
  bool can_move() const override { return true; }
  std::unique_ptr<TlsSession> take_tls() override { return nullptr; }

 private:
  Loop& loop_;
  SocketFd socket_;
  SendOptions options_;
  std::unique_ptr<DirectSender> sender_;
};

}  // namespace

std::unique_ptr<ByteStream> make_stream(Loop& loop, SocketFd socket, std::unique_ptr<TlsSession> tls,
                                        const SendOptions& options) {
  if (tls == nullptr) return std::make_unique<PlainStream>(loop, socket, options);
  return std::make_unique<TlsStream>(loop, socket, std::move(tls), options);
}

}  // namespace pelton
