#include "tools/cli/connection/clients.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <memory>
#include <mutex>
#include <set>
#include <utility>

#include "tools/cli/base/password.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/connection/address_prefix.h"
#include "tools/cli/connection/client_properties.h"
#include "tools/cli/connection/first_contact.h"
#include "tools/cli/connection/java_login.h"
#include "tools/cli/connection/profiles.h"

namespace pelton::cli {
namespace {

constexpr const char* kDefaultAddress = "127.0.0.1:9092";

// The library reports on its properties while it creates a client, on the calling thread.
thread_local bool is_creating_client = false;

// A command may create several clients from the same properties.
void warn_once(std::string_view message) {
  static std::mutex mutex;
  static std::set<std::string> printed;
  std::lock_guard lock(mutex);
  if (printed.emplace(message).second) report(fmt::format("warning: {}", message));
}

// Prints each warning about the properties once. Of later warnings, such as a lost connection, it prints one in 5 s.
client::LogSink warning_printer(client::LogSink observer) {
  struct State {
    std::mutex mutex;
    std::chrono::steady_clock::time_point quiet_until;
  };
  return [state = std::make_shared<State>(), observer = std::move(observer)](client::LogLevel level,
                                                                             std::string_view message) {
    if (observer) observer(level, message);
    if (level < client::LogLevel::kWarn) return;
    if (is_creating_client) return warn_once(message);
    std::lock_guard lock(state->mutex);
    auto now = std::chrono::steady_clock::now();
    if (now < state->quiet_until) return;
    state->quiet_until = now + std::chrono::seconds(5);
    report(fmt::format("warning: {}", message));
  };
}

}  // namespace

Clients::Clients(Arguments& arguments)
    : arguments_(arguments), properties_(with_canonical_names(arguments, arguments.pairs("--command-property"))) {
  set_from_option("bootstrap.servers", "--bootstrap-server");
  notes_ = add_stored_properties(arguments, properties_);
  apply_address_prefixes(arguments, properties_);
  add_java_login(arguments, properties_);
  if (arguments.has("--sasl-password-file")) {
    std::string line = read_password_file(arguments, "--sasl-password-file");
    set("sasl.password", line.substr(0, line.find('\0')));
    auto jaas = properties_.find("sasl.jaas.config");
    if (jaas != properties_.end() && !jaas->second.empty()) {
      arguments.fail("--sasl-password-file needs sasl.username instead of sasl.jaas.config");
    }
  }
  set_default("bootstrap.servers", kDefaultAddress);
  set_default("client.id", "pelton-cli");
  set_default("allow.auto.create.topics", "false");
}

void Clients::set_from_option(const std::string& name, std::string_view option) {
  if (arguments_.has(option)) set(name, arguments_.text(option));
}

std::string Clients::get(const std::string& name) const {
  return properties_.contains(name) ? properties_.at(name) : "";
}

template <class Client, class Options>
Expected<Client> Clients::create(ClientKind kind) {
  if (arguments_.error()) return arguments_.error();
  auto build = [&] {
    is_creating_client = true;
    Expected<Client> result =
        Client::create(properties_for(kind, properties_), Options{.log = warning_printer(log_observer_)});
    is_creating_client = false;
    return result;
  };
  Expected<Client> created = build();
  if (!created) return with_backslash_hint(created.error());
  const std::string servers = get("bootstrap.servers");
  if (Error error = check_reachable()) return error;
  if (servers != get("bootstrap.servers")) return build();
  return created;
}

void Clients::warn_of_classes(std::initializer_list<const char*> names) {
  for (const char* name : names) {
    if (notes_.ignored_classes.erase(name) > 0)
      report(fmt::format("warning: {} is ignored, because Java classes cannot be loaded", name));
  }
}

Expected<client::Producer> Clients::producer() {
  if (!get("transactional.id").empty()) {
    arguments_.fail("this command does not write transactions; remove the property transactional.id");
  }
  warn_of_classes({"interceptor.classes", "partitioner.class"});
  return create<client::Producer, client::ProducerOptions>(ClientKind::kProducer);
}

Expected<client::Consumer> Clients::consumer() {
  warn_of_classes({"interceptor.classes"});
  return create<client::Consumer, client::ConsumerOptions>(ClientKind::kConsumer);
}

Expected<BatchFetcher> Clients::batch_fetcher() {
  warn_of_classes({"interceptor.classes"});
  return create<BatchFetcher, client::ConsumerOptions>(ClientKind::kConsumer);
}

Expected<client::Consumer> Clients::group_member() {
  warn_of_classes({"interceptor.classes"});
  return create<client::Consumer, client::ConsumerOptions>(ClientKind::kGroupMember);
}

Expected<client::ShareConsumer> Clients::share_consumer() {
  warn_of_classes({"interceptor.classes"});
  return create<client::ShareConsumer, client::ConsumerOptions>(ClientKind::kShareMember);
}

Expected<client::Admin> Clients::admin() { return create<client::Admin, client::AdminOptions>(ClientKind::kAdmin); }

Expected<client::Admin> Clients::admin_with_timeout(int timeout_ms) const {
  Clients copy = *this;
  if (copy.properties_.emplace("default.api.timeout.ms", std::to_string(timeout_ms)).second) {
    copy.set("request.timeout.ms", std::to_string(timeout_ms));
  }
  return copy.admin();
}

Error Clients::with_backslash_hint(const Error& error) const {
  const std::string& message = error.message();
  const bool is_related =
      error.code() == ErrorCode::kAuthentication || message.contains("password") || message.contains("sasl.");
  if (notes_.backslash_hint.empty() || !is_related) return error;
  return {error.code(), fmt::format("{}; {}", message, notes_.backslash_hint)};
}

Error Clients::check_reachable() {
  if (reachable_) return {};
  auto contact = make_first_contact(properties_);
  if (!contact) {
    const Error& error = contact.error();
    if (error.code() == ErrorCode::kAuthentication) return with_backslash_hint(error);
    return {error.code(), fmt::format("cannot reach a broker at {}: {}", get("bootstrap.servers"), error.message())};
  }
  reachable_ = true;
  // A client tries the addresses in random order, and would wait for request.timeout.ms at a silent one.
  if (!contact->silent.empty()) {
    report(fmt::format("warning: no response from {}", fmt::join(contact->silent, ",")));
    set("bootstrap.servers", fmt::format("{}", fmt::join(contact->usable, ",")));
  }
  if (contact->admin) warn_of_down_brokers(*contact->admin);
  return {};
}

// A broker that is down explains many timeouts and incomplete lists, so every command names it first.
void Clients::warn_of_down_brokers(client::Admin& admin) {
  auto cluster = admin.describe_cluster();
  if (!cluster) return;
  for (const client::BrokerDescription& broker : cluster->brokers) {
    if (!broker.fenced) continue;
    down_brokers_.push_back(broker.id);
    report(fmt::format("warning: broker {} ({}:{}) is down", broker.id, broker.host, broker.port));
  }
}

Error no_such_topic(const std::string& topic) {
  return {ErrorCode::kUnknownTopicOrPartition, fmt::format("topic '{}' does not exist", topic)};
}

Error explain_denial(const Error& error, std::string_view permission) {
  ErrorCode code = error.code();
  bool denied = code == ErrorCode::kTopicAuthorizationFailed || code == ErrorCode::kGroupAuthorizationFailed ||
                code == ErrorCode::kClusterAuthorizationFailed ||
                code == ErrorCode::kTransactionalIdAuthorizationFailed;
  std::string_view message = error.message();
  if (message.ends_with('.')) message.remove_suffix(1);
  return denied ? Error(code, fmt::format("{}; this command needs {}", message, permission)) : error;
}

Expected<size_t> await_topic(client::Producer& producer, const std::string& topic) {
  auto lookup = std::async(std::launch::async, [&] { return producer.partitions_for(topic); });
  if (lookup.wait_for(std::chrono::seconds(2)) != std::future_status::ready) {
    report(fmt::format("warning: waiting for topic '{}'; if it does not exist, use 'pelton-cli topic create'", topic));
  }
  auto partitions = lookup.get();
  if (!partitions) return partitions.error();
  return partitions->size();
}

Expected<client::Consumer::Partitions> partitions_of(client::Consumer& consumer, const std::string& topic) {
  auto infos = consumer.partitions_for(topic);
  if (!infos && infos.error().code() != ErrorCode::kUnknownTopicOrPartition) return infos.error();
  if (!infos || infos->empty()) return no_such_topic(topic);
  client::Consumer::Partitions partitions;
  for (const client::PartitionInfo& info : *infos) partitions.push_back({topic, info.partition});
  std::sort(partitions.begin(), partitions.end());
  return partitions;
}

}  // namespace pelton::cli
