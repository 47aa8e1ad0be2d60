// FakeBroker: a scriptable Kafka broker on loopback, for tests of the client library.
//
// Each connection has a thread. Scripts run on those threads, one at a time. A request that no script handles gets a
// default response if it is ApiVersions or Metadata, and no response otherwise.
#pragma once

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "proto/messages/api_versions.h"
#include "proto/messages/frame.h"
#include "proto/messages/metadata.h"
#include "reactor/base/check.h"

namespace pelton::client::test {

// One request, and the means to respond to it.
class FakeExchange {
 public:
  FakeExchange(int socket, const proto::RequestHead& head) : socket_(socket), head_(head) {}

  [[nodiscard]] int16_t version() const { return head_.api_version; }
  [[nodiscard]] const proto::RequestHead& head() const { return head_; }

  template <class Request>
  Request decode() {
    proto::WireReader in(head_.body, arena_);
    Request request;
    request.decode(in, version());
    CHECK(in.ok() && in.left() == 0, "the client's request is valid");
    return request;
  }

  template <class Message>
  static std::string encode(const Message& message, int16_t version) {
    std::string body(message.size(version), '\0');
    proto::WireWriter out(writable(body));
    message.encode(out, version);
    return body;
  }
  // Returns the complete frame of a response with this body.
  [[nodiscard]] std::string frame(std::string_view body) const {
    std::string header(proto::kFrameSizeBytes + proto::response_header_size(head_.api_key, version()), '\0');
    proto::WireWriter out(writable(header));
    out.write_i32(static_cast<int32_t>(header.size() - proto::kFrameSizeBytes + body.size()));
    proto::write_response_header(out, head_.api_key, version(), head_.correlation_id);
    return header.append(body);
  }

  template <class Message>
  void respond(const Message& message) const {
    write(frame(encode(message, version())));
  }
  void write(std::string_view bytes) const {
    while (!bytes.empty()) {
      ssize_t sent = ::send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
      if (sent <= 0) return;
      bytes.remove_prefix(static_cast<size_t>(sent));
    }
  }
  void disconnect() const { ::shutdown(socket_, SHUT_RDWR); }

 private:
  static MutableBytes writable(std::string& text) { return {reinterpret_cast<uint8_t*>(text.data()), text.size()}; }

  int socket_;
  proto::RequestHead head_;
  proto::Arena arena_{size_t{64} << 20};
};

// The contents of the default Metadata response.
struct FakeMetadata {
  struct Broker {
    int32_t id = 0;
    int32_t port = 0;
  };
  struct Partition {
    int32_t index = 0;
    int32_t leader = 0;
    int32_t epoch = 0;
    int32_t follower = -1;
  };
  struct Topic {
    std::vector<Partition> partitions;
    Uuid id{{1}};
    int16_t error_code = 0;
  };
  std::vector<Broker> brokers;
  std::map<std::string, Topic, std::less<>> topics;
  std::string cluster_id = "fake";
  int16_t error_code = 0;
};

class FakeBroker {
 public:
  using Script = std::function<void(FakeExchange& exchange)>;

  // The default metadata lists this broker alone, and no topics.
  explicit FakeBroker(int32_t id = 0) : id_(id), listener_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address;
    auto* generic = reinterpret_cast<sockaddr*>(&address);
    CHECK(::bind(listener_, generic, size) == 0 && ::listen(listener_, 64) == 0 &&
              ::getsockname(listener_, generic, &size) == 0,
          "the fake broker can listen");
    port_ = ntohs(address.sin_port);
    metadata_.brokers = {entry()};
    acceptor_ = std::thread([this] { accept_connections(); });
  }
  FakeBroker(const FakeBroker&) = delete;
  FakeBroker& operator=(const FakeBroker&) = delete;
  ~FakeBroker() {
    ::shutdown(listener_, SHUT_RDWR);
    acceptor_.join();
    drop_connections();
    for (auto& [socket, thread] : connections_) {
      thread.join();
      ::close(socket);
    }
    ::close(listener_);
  }

  [[nodiscard]] uint16_t port() const { return port_; }
  [[nodiscard]] std::string address() const { return "127.0.0.1:" + std::to_string(port_); }
  [[nodiscard]] FakeMetadata::Broker entry() const { return {id_, port_}; }
  [[nodiscard]] int accepted() const { return accepted_; }
  [[nodiscard]] int requests(proto::ApiKey key) {
    std::lock_guard lock(mutex_);
    return requests_[key];
  }

  // An empty script restores the default behavior.
  void on(proto::ApiKey key, Script script) {
    std::lock_guard lock(script_mutex_);
    scripts_[key] = std::move(script);
  }
  void set_metadata(FakeMetadata metadata) {
    std::lock_guard lock(mutex_);
    metadata_ = std::move(metadata);
  }
  void drop_connections() {
    std::lock_guard lock(mutex_);
    for (auto& [socket, thread] : connections_) ::shutdown(socket, SHUT_RDWR);
  }
  // Drops all connections, now and from now on. The port stays bound, so that no other process can take it.
  void go_down() {
    down_ = true;
    drop_connections();
  }

  // Advertises every version of every API.
  static void respond_with_versions(FakeExchange& exchange) {
    std::vector<proto::ApiVersionsResponse::ApiVersion> apis;
    for (const proto::ApiInfo& api : proto::all_apis()) {
      apis.push_back({static_cast<int16_t>(api.key), api.min_version, api.max_version});
    }
    proto::ApiVersionsResponse response;
    response.api_keys = apis;
    exchange.respond(response);
  }

  void respond_with_metadata(FakeExchange& exchange) {
    using Response = proto::MetadataResponse;
    std::unique_lock lock(mutex_);
    FakeMetadata metadata = metadata_;
    lock.unlock();
    proto::Arena arena(size_t{64} << 20);
    Response response;
    response.error_code = metadata.error_code;
    response.cluster_id = metadata.cluster_id;
    response.brokers = arena.array<Response::MetadataResponseBroker>(metadata.brokers.size());
    for (size_t i = 0; i < metadata.brokers.size(); ++i) {
      response.brokers[i] = {proto::BrokerId(metadata.brokers[i].id), "127.0.0.1", metadata.brokers[i].port, {}};
    }
    std::vector<Response::MetadataResponseTopic> topics;
    auto add_topic = [&](std::string_view name) {
      auto& topic = topics.emplace_back();
      topic.name = name;
      auto found = metadata.topics.find(name);
      topic.error_code = found == metadata.topics.end() ? int16_t{3} : found->second.error_code;
      if (topic.error_code != 0) return;
      topic.topic_id = found->second.id;
      topic.partitions = arena.array<Response::MetadataResponsePartition>(found->second.partitions.size());
      for (size_t i = 0; i < topic.partitions.size(); ++i) {
        const FakeMetadata::Partition& partition = found->second.partitions[i];
        std::span<proto::BrokerId> replicas = arena.array<proto::BrokerId>(partition.follower < 0 ? 1 : 2);
        replicas.back() = proto::BrokerId(partition.follower);
        replicas[0] = proto::BrokerId(partition.leader);
        topic.partitions[i] = {0, partition.index, replicas[0], partition.epoch, replicas, replicas, {}};
      }
    };
    if (auto request = exchange.decode<proto::MetadataRequest>(); request.topics) {
      for (const auto& topic : *request.topics) add_topic(topic.name.value_or(""));
    } else {
      for (const auto& [name, topic] : metadata.topics) add_topic(name);
    }
    response.topics = topics;
    exchange.respond(response);
  }

 private:
  void accept_connections() {
    for (int socket = 0; (socket = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC)) >= 0;) {
      int on = 1;
      ::setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
      std::lock_guard lock(mutex_);
      ++accepted_;
      if (down_) ::shutdown(socket, SHUT_RDWR);
      connections_.emplace_back(socket, std::thread([this, socket] { serve(socket); }));
    }
  }

  void serve(int socket) {
    auto read = [socket](std::vector<uint8_t>& into, size_t size) {
      into.resize(size);
      return ::recv(socket, into.data(), size, MSG_WAITALL) == static_cast<ssize_t>(size);
    };
    std::vector<uint8_t> bytes;
    while (read(bytes, proto::kFrameSizeBytes) && read(bytes, load_be<uint32_t>(bytes.data())) && !down_) {
      auto head = proto::read_request_head(bytes);
      CHECK(head.has_value(), "the client's request header is valid");
      auto key = static_cast<proto::ApiKey>(head->api_key);
      FakeExchange exchange(socket, *head);
      std::lock_guard script_lock(script_mutex_);
      {
        std::lock_guard lock(mutex_);
        ++requests_[key];
      }
      if (const Script& script = scripts_[key]) {
        script(exchange);
      } else if (key == proto::ApiKey::kApiVersions) {
        respond_with_versions(exchange);
      } else if (key == proto::ApiKey::kMetadata) {
        respond_with_metadata(exchange);
      }
    }
  }

  int32_t id_;
  int listener_;
  uint16_t port_ = 0;
  std::atomic<int> accepted_{0};
  std::atomic<bool> down_{false};
  std::mutex script_mutex_;
  std::map<proto::ApiKey, Script> scripts_;
  std::mutex mutex_;  // It guards the members below.
  FakeMetadata metadata_;
  std::map<proto::ApiKey, int> requests_;
  std::list<std::pair<int, std::thread>> connections_;
  std::thread acceptor_;
};

}  // namespace pelton::client::test
