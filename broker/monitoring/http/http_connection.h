// HttpConnection: one client of an HttpServer: reads one request, gets its answer, ends.
//
// Owner shard: the server's. Lifetime: made by HttpServer with an accepted socket; tells the
// server when nothing of it is pending any more, and is destroyed by it.
// Bounds: 4 KiB of request head and the server's limit on a body; a deadline for it, and one for everything.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "broker/monitoring/http/http_message.h"
#include "reactor/base/intrusive_list.h"
#include "reactor/core/io.h"
#include "reactor/core/loop.h"

namespace pelton::broker {

class HttpServer;

struct HttpTag;
struct HttpWaitTag;
class HttpConnection final : public ListHook<HttpTag>, public ListHook<HttpWaitTag> {
 public:
  HttpConnection(HttpServer& server, Loop& loop, SocketFd socket);
  ~HttpConnection();
  void start();
  // The answer; once, unless the connection has ended meanwhile.
  void answer(int status, std::string_view content_type, std::shared_ptr<const std::string> body,
              std::string_view extra_fields = {});
  void close();
  // Ends the connection as soon as the client closes its side. It invalidates the views of the request.
  void close_on_hangup();
  bool reading() const { return recv_.done.pending() && !awaits_hangup_; }
  bool closed() const { return closed_; }

 private:
  void receive();
  void on_received(int32_t result);
  void continue_body();
  void on_sent(int32_t result);
  void on_deadline();
  void on_end(int32_t);
  void send_rest();

  HttpServer& server_;
  Loop& loop_;
  SocketFd socket_;
  std::array<uint8_t, kMaxHttpHead> head_;
  size_t received_ = 0;
  size_t dropped_ = 0;  // These bytes of cookies have been discarded.
  std::optional<HttpParsed> parsed_;
  std::string request_body_;
  size_t body_received_ = 0;
  bool head_only_ = false;
  bool awaits_hangup_ = false;
  bool closed_ = false;
  std::string answer_head_;
  std::shared_ptr<const std::string> body_;
  size_t sent_ = 0;
  std::array<iovec, 2> pieces_;
  RecvOp recv_;
  SendOp send_;
  Timer deadline_;
  Completion end_;
};

}  // namespace pelton::broker
