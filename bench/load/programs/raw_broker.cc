// The reference for produce and fetch loads: a server that the load's own client uses like a broker, so that request
// sizes, connections and pace are those of the broker's sample. One thread waits in epoll_wait and blocks in every
// other call. It checks, appends, syncs and delivers batches. It has no producer state, index files, limits or
// recovery, and anything unexpected ends it. As in Pelton, a topic is synced unless its flush.messages is above 1.
//
// usage: raw_broker --dir path [--tls-server pem]
// Prints {"ports": [...]}: plaintext, and with --tls-server also TLS and TLS that never uses the kernel's encryption.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/epoll.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdio>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "bench/load/client/options.h"
#include "bench/load/programs/raw_batch_check.h"
#include "bench/load/programs/raw_control.h"
#include "bench/load/programs/raw_fetch.h"

namespace pelton::bench {
namespace {

class RawBroker {
 public:
  explicit RawBroker(const std::string& directory) : topics_(directory) {}

  uint16_t listen(std::shared_ptr<SSL_CTX> tls) {
    uint16_t port = 0;
    Fd socket = listen_loopback(port);
    const int fd = watch(socket);
    listeners_[fd] = {std::move(socket), std::move(tls), port};
    return port;
  }

  [[noreturn]] void run() {
    std::array<epoll_event, 64> events{};
    while (true) {
      const int count = ::epoll_wait(epoll_.get(), events.data(), static_cast<int>(events.size()), timeout_ms());
      if (count < 0 && errno != EINTR) fail("epoll_wait");
      if (count <= 0) complete_fetches();
      for (int i = 0; i < count; ++i) on_readable(events[static_cast<size_t>(i)].data.fd);
    }
  }

 private:
  struct Listener {
    Fd socket;
    std::shared_ptr<SSL_CTX> tls;
    uint16_t port = 0;
  };
  struct Client {
    RawConnection connection;
    uint16_t port;
    RawFetch fetch;
  };

  int watch(const Fd& socket) {
    epoll_event event{.events = EPOLLIN, .data = {.fd = socket.get()}};
    if (::epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, socket.get(), &event) != 0) fail("epoll_ctl");
    return socket.get();
  }

  int timeout_ms() const {
    int64_t first = INT64_MAX;
    for (const auto& [fd, client] : clients_) {
      if (client.fetch.waiting()) first = std::min(first, client.fetch.deadline_ns());
    }
    return first == INT64_MAX ? -1 : static_cast<int>(std::max<int64_t>(first - monotonic_ns(), 0) / 1'000'000 + 1);
  }

  void on_readable(int fd) {
    const auto found = clients_.find(fd);
    if (found == clients_.end()) return accept(listeners_.at(fd));
    Client& client = found->second;
    if (!client.connection.receive()) {
      clients_.erase(found);
      return;
    }
    while (const auto head = client.connection.next_request()) handle(client, *head);
    write_logs();
    complete_fetches();
    client.connection.flush();
  }

  void accept(const Listener& listener) {
    Fd socket = accept_one(listener.socket);
    const int fd = watch(socket);
    clients_.emplace(fd, Client{RawConnection(std::move(socket), listener.tls.get()), listener.port, {}});
  }

  void handle(Client& client, const proto::RequestHead& head) {
    arena_.reset(proto::Arena::limit_for(head.body.size()));
    const auto api = static_cast<proto::ApiKey>(head.api_key);
    if (api != proto::ApiKey::kProduce) write_logs();
    // Responses keep the order of the requests, so a further request ends the wait.
    if (client.fetch.waiting()) client.fetch.respond(client.connection);
    if (api == proto::ApiKey::kProduce) return produce(client.connection, head);
    if (api == proto::ApiKey::kFetch)
      return client.fetch.begin(head, decoded<proto::FetchRequest>(head, arena_), topics_);
    RawControl(topics_, arena_, head, client.port).respond(client.connection);
  }

  void produce(RawConnection& from, const proto::RequestHead& head) {
    using Response = proto::ProduceResponse;
    const auto data = only(decoded<proto::ProduceRequest>(head, arena_).topic_data);
    const RawTopic& topic = *topics_.find(data.name, data.topic_id);
    const auto results = arena_.array<Response::PartitionProduceResponse>(data.partition_data.size());
    for (size_t i = 0; const auto& partition : data.partition_data) {
      const Bytes batch = partition.records.bytes;
      check_.check(batch);
      RawLog& log = topic.log(partition.index);
      if (!log.has_unwritten()) unwritten_.push_back(&log);
      // The batch is in the connection's own receive buffer.
      const int64_t offset = log.append({const_cast<uint8_t*>(batch.data()), batch.size()});
      results[i++] = {.index = partition.index, .base_offset = offset};
    }
    Response::TopicProduceResponse result{.name = topic.name, .topic_id = topic.id, .partition_responses = results};
    from.respond(Response{.responses = {&result, 1}}, head);
  }

  // The requests of one receive share one write for each log, and one sync.
  void write_logs() {
    for (RawLog* log : unwritten_) log->write(topics_.journal(), unwritten_.size() == 1);
    unwritten_.clear();
    if (topics_.journal() != nullptr) topics_.journal()->commit();
  }

  void complete_fetches() {
    const int64_t now = monotonic_ns();
    for (auto& [fd, client] : clients_) {
      RawFetch& fetch = client.fetch;
      if (fetch.waiting() && (now >= fetch.deadline_ns() || fetch.has_records())) fetch.respond(client.connection);
    }
  }

  Fd epoll_{::epoll_create1(EPOLL_CLOEXEC)};
  RawTopics topics_;
  RawBatchCheck check_;
  proto::Arena arena_{0};
  std::map<int, Listener> listeners_;
  std::map<int, Client> clients_;
  std::vector<RawLog*> unwritten_;
};

}  // namespace
}  // namespace pelton::bench

int main(int argc, char** argv) {
  using namespace pelton::bench;
  Options options(argc, argv);
  const std::string directory = options.text("--dir", "");
  const std::string certificate = options.text("--tls-server", "");
  options.done();
  require(!directory.empty(), "--dir is required");
  raise_descriptor_limit();
  (void)std::signal(SIGPIPE, SIG_IGN);

  RawBroker broker(directory);
  std::vector<uint16_t> ports = {broker.listen(nullptr)};
  if (!certificate.empty()) {
    const auto offloading = make_server_tls(certificate);
    SSL_CTX_set_options(offloading.get(), SSL_OP_ENABLE_KTLS);
    ports.push_back(broker.listen(offloading));
    ports.push_back(broker.listen(make_server_tls(certificate)));
  }
  fmt::print("{{\"ports\": [{}]}}\n", fmt::join(ports, ", "));
  std::fflush(stdout);
  broker.run();
}
