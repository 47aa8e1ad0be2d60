#include "broker/network/net/farewell.h"

#include <cerrno>

namespace pelton::broker {

Farewell::Farewell(Io& io, SocketFd socket, ByteStream& stream, Completion over)
    : io_(io),
      socket_(socket),
      stream_(stream),
      over_(over),
      writable_(Completion::bind<&Farewell::on_writable>(this)),
      receive_(Completion::bind<&Farewell::on_received>(this)) {}

void Farewell::tell() {
  if (!stream_.finish()) return io_.poll_writable(socket_, writable_);
  io_.finish_sending(socket_);
  has_told_ = true;
}

void Farewell::on_writable(int32_t) {
  tell();
  end_if_over();
}

void Farewell::read() {
  if (!has_finished_ && !receive_.done.pending()) receive({});
}

void Farewell::receive(MutableBytes into) {
  receive_.into = into;
  io_.recv(socket_, receive_);
}

void Farewell::on_received(int32_t result) {
  bool lent = receive_.into.empty();
  if (result > 0 && lent) io_.release(receive_.lease);
  if (result > 0) return receive({});
  if (result == -ENOBUFS && lent) return receive(own_buffer_);
  has_finished_ = true;
  end_if_over();
}

void Farewell::end_if_over() {
  if (!is_over()) return;
  over_.mark_started();
  over_.set_result(0);
  over_.run();
}

}  // namespace pelton::broker
