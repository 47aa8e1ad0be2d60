// ClientPool keeps the console's producer, its idle fetchers and its probing client, so that a request needs no new
// login. After open(), any thread may use it.
#pragma once

#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/cli/connection/clients.h"

namespace pelton::cli::console {

class ClientPool {
 public:
  explicit ClientPool(Clients clients) : clients_(std::move(clients)) {}
  ~ClientPool();

  // Creates the first clients, which checks their properties.
  Error open(bool with_producer);
  client::Producer& producer() { return *producer_; }
  // This client has a short timeout, and connections of its own, so that its requests never wait behind a survey.
  client::Admin& prober() { return *prober_; }
  // Calls `use` with a fetcher that has no requests.
  Expected<std::string> with_fetcher(const std::function<Expected<std::string>(BatchFetcher&)>& use);

 private:
  Expected<BatchFetcher> take();

  std::optional<client::Producer> producer_;
  std::optional<client::Admin> prober_;
  std::mutex mutex_;
  Clients clients_;
  std::vector<BatchFetcher> idle_;
};

}  // namespace pelton::cli::console
