#include "broker/monitoring/http/http_connection.h"

#include <algorithm>
#include <utility>

#include "broker/monitoring/http/http_server.h"
#include "reactor/base/bytes.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kRequestNs = 2'000'000'000;
constexpr size_t kBodyStepBytes = 64 * 1024;
constexpr size_t kMaxCookieBytes = 64 * 1024;

}  // namespace

HttpConnection::HttpConnection(HttpServer& server, Loop& loop, SocketFd socket)
    : server_(server),
      loop_(loop),
      socket_(socket),
      recv_(Completion::bind<&HttpConnection::on_received>(this)),
      send_(Completion::bind<&HttpConnection::on_sent>(this)),
      deadline_(Timer::bind<&HttpConnection::on_deadline>(this)),
      end_(Completion::bind<&HttpConnection::on_end>(this)) {}

HttpConnection::~HttpConnection() = default;

void HttpConnection::start() {
  loop_.timers().start(deadline_, loop_.now_ns() + kRequestNs);
  receive();
}

void HttpConnection::receive() {
  recv_.into = MutableBytes(head_).subspan(received_);
  loop_.io().recv(socket_, recv_);
}

void HttpConnection::close_on_hangup() {
  awaits_hangup_ = true;
  received_ = 0;
  receive();
}

void HttpConnection::on_received(int32_t result) {
  if (result <= 0 || closed_) return close();
  if (awaits_hangup_) return receive();
  if (parsed_) {
    body_received_ += static_cast<size_t>(result);
    return continue_body();
  }
  received_ += static_cast<size_t>(result);
  auto parse = [&] { return parse_http(as_text(Bytes(head_).first(received_)), server_.limits().body_bytes); };
  parsed_ = parse();
  if (parsed_ && parsed_->status == 431 && dropped_ < kMaxCookieBytes) {
    received_ = drop_cookies({reinterpret_cast<char*>(head_.data()), head_.size()});
    dropped_ += head_.size() - received_;
    parsed_ = parse();
  }
  if (!parsed_) return receive();
  loop_.timers().cancel(deadline_);
  loop_.timers().start(deadline_, loop_.now_ns() + server_.limits().response_ns);
  head_only_ = parsed_->request.head;
  if (parsed_->status != 200 || !parsed_->request.post) return server_.serve(*this, *parsed_);
  request_body_ = parsed_->request.body;
  body_received_ = request_body_.size();
  continue_body();
}

// The buffer grows with the received bytes, so a Content-Length alone allocates little.
void HttpConnection::continue_body() {
  const size_t step = std::min(*parsed_->request.content_length - body_received_, kBodyStepBytes);
  request_body_.resize(body_received_ + step);
  if (step == 0) {
    parsed_->request.body = request_body_;
    return server_.serve(*this, *parsed_);
  }
  recv_.into = {reinterpret_cast<uint8_t*>(request_body_.data()) + body_received_, step};
  loop_.io().recv(socket_, recv_);
}

void HttpConnection::answer(int status, std::string_view content_type,
                            std::shared_ptr<const std::string> body, std::string_view extra_fields) {
  if (closed_) return;
  answer_head_ = http_head(status, content_type, body->size(), extra_fields);
  if (!head_only_) body_ = std::move(body);
  send_rest();
}

void HttpConnection::send_rest() {
  size_t body_size = body_ ? body_->size() : 0;
  size_t left_of_head = answer_head_.size() - std::min(sent_, answer_head_.size());
  size_t body_at = sent_ - (answer_head_.size() - left_of_head);
  if (left_of_head == 0 && body_at == body_size) return close();
  int count = 0;
  auto add = [&](const char* data, size_t size) {
    if (size > 0) pieces_[static_cast<size_t>(count++)] = {const_cast<char*>(data), size};
  };
  add(answer_head_.data() + sent_ - body_at, left_of_head);
  if (body_) add(body_->data() + body_at, body_size - body_at);
  send_.pieces = pieces_.data();
  send_.count = count;
  loop_.io().send(socket_, send_);
}

void HttpConnection::on_sent(int32_t result) {
  if (result <= 0 || closed_) return close();
  sent_ += static_cast<size_t>(result);
  send_rest();
}

void HttpConnection::on_deadline() { close(); }

void HttpConnection::close() {
  if (!closed_) {
    closed_ = true;
    loop_.timers().cancel(deadline_);
    loop_.io().shutdown(socket_);
  }
  // The shutdown ends what is pending; its completion comes by here again.
  if (!recv_.done.pending() && !send_.done.pending() && !end_.pending()) loop_.post(end_);
}

void HttpConnection::on_end(int32_t) {
  loop_.io().close(socket_);
  server_.remove(*this);
}

}  // namespace pelton::broker
