// Creates the library's clients from the options that all commands share.
#pragma once

#include <cstddef>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/consumer/batch_fetcher.h"
#include "pelton/admin.h"
#include "pelton/consumer.h"
#include "pelton/producer.h"
#include "pelton/share_consumer.h"
#include "tools/cli/base/command.h"
#include "tools/cli/connection/client_properties.h"

namespace pelton::cli {

using client::detail::BatchFetcher;
using client::detail::FetchedBatches;

// Each factory returns the usage error of the Arguments, if there is one. Otherwise it checks the properties, and then
// that a broker responds, because the clients themselves would retry silently for a minute or more.
class Clients {
 public:
  explicit Clients(Arguments& arguments);

  void set(const std::string& name, const std::string& value) { properties_[name] = value; }
  void set_default(const std::string& name, const std::string& value) { properties_.emplace(name, value); }
  // Sets the property to the value of the option, if the option is present.
  void set_from_option(const std::string& name, std::string_view option);
  [[nodiscard]] std::string get(const std::string& name) const;
  // The observer receives all log messages of the clients that are created afterwards, on their threads.
  void observe_log(client::LogSink observer) { log_observer_ = std::move(observer); }

  Expected<client::Producer> producer();
  Expected<client::Consumer> consumer();
  Expected<BatchFetcher> batch_fetcher();
  // Unlike consumer(), this passes on group.id and the other group properties.
  Expected<client::Consumer> group_member();
  Expected<client::ShareConsumer> share_consumer();
  Expected<client::Admin> admin();
  // Serves queries whose results a command can do without. The user's default.api.timeout.ms overrides the timeout.
  [[nodiscard]] Expected<client::Admin> admin_with_timeout(int timeout_ms = 5000) const;

  // Returns the brokers that were registered but fenced when the first client was created.
  [[nodiscard]] const std::vector<int32_t>& down_brokers() const { return down_brokers_; }

 private:
  template <class Client, class Options>
  Expected<Client> create(ClientKind kind);
  void warn_of_classes(std::initializer_list<const char*> names);
  [[nodiscard]] Error with_backslash_hint(const Error& error) const;
  Error check_reachable();
  void warn_of_down_brokers(client::Admin& admin);

  Arguments& arguments_;
  Arguments::Pairs properties_;
  FileNotes notes_;
  client::LogSink log_observer_;
  std::vector<int32_t> down_brokers_;
  bool reachable_ = false;
};

Error no_such_topic(const std::string& topic);

// Adds the permission that a command needs, such as "Alter on the cluster", to an authorization error.
Error explain_denial(const Error& error, std::string_view permission);

// Waits up to max.block.ms for the topic, which the broker may create for this request. Returns its partition count.
Expected<size_t> await_topic(client::Producer& producer, const std::string& topic);

// Returns the partitions of a topic in ascending order. It is an error if the topic does not exist.
Expected<client::Consumer::Partitions> partitions_of(client::Consumer& consumer, const std::string& topic);

}  // namespace pelton::cli
