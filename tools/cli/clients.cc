#include "tools/cli/clients.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <memory>
#include <mutex>

#include "tools/cli/client_properties.h"
#include "tools/cli/password.h"
#include "tools/cli/terminal.h"

namespace pelton::cli {
namespace {

constexpr const char* kDefaultAddress = "127.0.0.1:9092";
constexpr const char* kFirstContactTimeoutMs = "5000";

// Prints the library's warnings, such as a lost connection, but at most one in 5 s.
client::LogSink warning_printer() {
  struct State {
    std::mutex mutex;
    std::chrono::steady_clock::time_point quiet_until;
  };
  return [state = std::make_shared<State>()](client::LogLevel level, std::string_view message) {
    if (level < client::LogLevel::kWarn) return;
    std::lock_guard lock(state->mutex);
    auto now = std::chrono::steady_clock::now();
    if (now < state->quiet_until) return;
    state->quiet_until = now + std::chrono::seconds(5);
    report(fmt::format("warning: {}", message));
  };
}

}  // namespace

Clients::Clients(Arguments& arguments) : arguments_(arguments), properties_(arguments.pairs("--command-property")) {
  set_from_option("bootstrap.servers", "--bootstrap-server");
  if (arguments.has("--command-config")) ignored_classes_ = add_command_config(arguments, properties_);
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
Expected<Client> Clients::create(const client::Properties& properties) {
  if (arguments_.error()) return arguments_.error();
  Expected<Client> created = Client::create(properties, Options{.log = warning_printer()});
  if (!created) return created;
  if (Error error = check_reachable()) return error;
  return created;
}

void Clients::warn_of_classes(std::initializer_list<const char*> names) {
  for (const char* name : names) {
    if (ignored_classes_.erase(name) > 0)
      report(fmt::format("warning: {} is ignored, because Java classes cannot be loaded", name));
  }
}

Expected<client::Producer> Clients::producer() {
  if (properties_.contains("transactional.id")) {
    arguments_.fail("this command does not write transactions; remove the property transactional.id");
  }
  warn_of_classes({"interceptor.classes", "partitioner.class"});
  return create<client::Producer, client::ProducerOptions>(properties_for(ClientKind::kProducer, properties_));
}

Expected<client::Consumer> Clients::consumer() {
  warn_of_classes({"interceptor.classes"});
  return create<client::Consumer, client::ConsumerOptions>(properties_for(ClientKind::kConsumer, properties_));
}

Expected<client::Consumer> Clients::group_member() {
  warn_of_classes({"interceptor.classes"});
  return create<client::Consumer, client::ConsumerOptions>(properties_for(ClientKind::kGroupMember, properties_));
}

Expected<client::ShareConsumer> Clients::share_consumer() {
  warn_of_classes({"interceptor.classes"});
  return create<client::ShareConsumer, client::ConsumerOptions>(properties_for(ClientKind::kShareMember, properties_));
}

Expected<client::Admin> Clients::admin() {
  return create<client::Admin, client::AdminOptions>(properties_for(ClientKind::kAdmin, properties_));
}

Error Clients::check_reachable() {
  if (reachable_) return {};
  Arguments::Pairs settings = properties_;
  settings.emplace("default.api.timeout.ms", kFirstContactTimeoutMs);
  settings["request.timeout.ms"] = settings["default.api.timeout.ms"];
  // The probe logs nothing, because its error names the cause.
  auto probe = client::Admin::create(properties_for(ClientKind::kAdmin, settings));
  // The real client has accepted the properties. If only the probe rejects one, the command runs without the check.
  if (!probe) return {};
  // This is the cheapest request, and it needs no permission. An error code from the broker is a response too.
  Error error = probe->list_brokers().error();
  reachable_ = error.code() >= ErrorCode::kUnknownServerError;
  if (!error) warn_of_down_brokers(*probe);
  if (reachable_) return {};
  if (error.code() == ErrorCode::kAuthentication) return error;
  return {error.code(), fmt::format("cannot reach a broker at {}: {}", get("bootstrap.servers"), error.message())};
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
