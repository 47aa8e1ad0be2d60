#include "broker/api/admin/listener_trial.h"

#include <algorithm>
#include <cerrno>
#include <optional>
#include <ranges>
#include <vector>

#include <fmt/format.h>

#include "broker/api/services/services.h"
#include "broker/control/controller/config_request.h"
#include "broker/core/common/helper_turn.h"
#include "broker/core/config/config_resource.h"
#include "broker/core/config/dynamic_listeners.h"
#include "broker/core/config/keys.h"
#include "broker/core/request/controller_client.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/network/listener/listen_error.h"
#include "broker/network/listener/listening.h"
#include "broker/network/listener/tls_watch.h"
#include "broker/security/sasl/sasl_shard.h"
#include "reactor/linux/posix_sockets.h"

namespace pelton::broker {
namespace {

using proto::ErrorCode;

// Whether the key says something of the listener's TLS: its own, or one for all listeners.
bool concerns(std::string_view name, std::string_view listener) {
  std::string_view key = without_listener(name);
  return is_listener_ssl_key(key) && (key == name || name == listener_key(listener, key));
}

bool touches_sasl(const ConfigChange& change) {
  return change.replaces || std::ranges::any_of(change.alterations, [](const ConfigAlteration& alteration) {
           std::string_view key = without_listener(alteration.name);
           return is_mechanism_key(key) || key == "principal.builder.class";
         });
}

// Of one listener.
struct Trial {
  size_t change;                      // its index
  std::string listener;
  std::optional<SocketAddress> port;  // has to be free
  bool becomes_free = false;          // a listener that goes has it
  std::optional<SslTexts> texts;      // have to be sound
  std::optional<ListenerTls> now;     // and to be allowed after this
  std::optional<ConfigLayers> sasl_layers;  // The listener's SASL settings must be valid under this configuration.
  std::shared_ptr<const sasl::SaslSetup> sasl_setup;
  bool offers_gssapi = false;  // A change that made it unusable would lock its clients out at the next restart.
  std::string fault;

  std::string run() const {
    if (sasl_layers) {
      auto built = sasl_setup->build(*sasl_layers, listener);
      if (!built) return built.error();
      if (offers_gssapi && !built->gssapi_error.empty()) return built->gssapi_error;
    }
    Status free = port ? posix::check_free(*port) : Status();
    if (!free && !(becomes_free && free.error().code == EADDRINUSE))
      return listener_error(*port, listener, free.error());
    if (!texts) return {};
    SslTexts current = *texts;
    auto tls = load_listener_tls(current, StoreFiles::read(current));
    if (!tls) return tls.error().why;
    auto allowed = now ? check_replacement(*now, *tls) : Result<void, TlsFault>();
    return allowed ? std::string() : allowed.error().why;
  }
};

class ListenerTrial {
 public:
  ListenerTrial(BrokerShard& here, Request& request)
      : here_(here),
        request_(request),
        asked_(*static_cast<ConfigRequest*>(request.state)),
        job_(HelperJob::bind<&ListenerTrial::run, &ListenerTrial::have_run>(this)) {}

  // False: nothing is to be tried.
  bool collect() {
    for (size_t i = 0; i < asked_.changes.size(); ++i) {
      const ConfigChange& change = asked_.changes[i];
      bool of_broker = static_cast<ConfigResourceType>(change.type) == ConfigResourceType::kBroker &&
                       check_broker_name(change.name, here_.config.node_id, false).error == ErrorCode::kNone;
      if (of_broker && asked_.outcomes[i].error == ErrorCode::kNone) collect(i, change);
    }
    return !trials_.empty();
  }

  bool submit() { return here_.helpers->submit(here_.shard, job_, turn_of(request_.connection())); }

  void refuse_all(ErrorCode error, const char* why) {
    for (const Trial& trial : trials_) asked_.outcomes[trial.change] = {error, why};
  }

 private:
  // What is wrong without trying is told when the change is planned.
  void collect(size_t index, const ConfigChange& change) {
    ConfigLayers layers = here_.config.layers;
    if (alter_texts(change, layers.dynamic_broker).error != ErrorCode::kNone) return;
    auto next = listeners_with(here_.config, layers.dynamic_broker);
    if (!next || !check_protocols_stay(here_.config.listeners, *next)) return;
    for (const auto* group : {&std::as_const(*next), &here_.config.controller_listeners}) {
      for (const ListenerConfig& listener : *group) {
        bool is_new = group == &*next && std::ranges::count(here_.config.listeners, listener) == 0;
        Trial trial{.change = index, .listener = listener.name};
        if (is_new) trial.port = listener.bind;
        trial.becomes_free = is_new && here_.services->catalog_shard->listening.holds(listener.bind);
        if (listener.tls && (is_new || touches_tls(change, listener.name))) trial.texts.emplace(layers, listener.name);
        if (const ListenerTls* now = here_.services->catalog_shard->tls_watch.find(listener.name)) trial.now = *now;
        if (listener.sasl && (is_new || touches_sasl(change))) {
          trial.sasl_layers = layers;
          trial.sasl_setup = here_.services->sasl.setup();
          if (auto offered = here_.services->sasl.find(listener.name))
            trial.offers_gssapi = std::ranges::count(offered->mechanisms, "GSSAPI", &sasl::EnabledMechanism::name) > 0;
        }
        if (trial.port || trial.texts || trial.sasl_layers) trials_.push_back(std::move(trial));
      }
    }
  }

  bool touches_tls(const ConfigChange& change, std::string_view listener) const {
    auto is_its = [&](std::string_view name) { return concerns(name, listener); };
    return std::ranges::any_of(change.alterations, is_its, &ConfigAlteration::name) ||
           (change.replaces && std::ranges::any_of(std::views::keys(here_.config.layers.dynamic_broker), is_its));
  }

  void run(HelperContext&) {
    for (Trial& trial : trials_) trial.fault = trial.run();
  }

  void have_run(Shard&) {
    for (const Trial& trial : trials_) {
      if (!trial.fault.empty()) asked_.outcomes[trial.change] = {ErrorCode::kInvalidRequest, trial.fault};
    }
    trials_.clear();  // Their copies of the configuration need not wait for the controller.
    here_.services->controller.submit(request_);
  }

  BrokerShard& here_;
  Request& request_;
  ConfigRequest& asked_;
  std::vector<Trial> trials_;
  HelperJob job_;
};

void try_listener_changes(BrokerShard& here, Request& request) {
  auto& trial = request.make_state<ListenerTrial>(here, request);
  if (!trial.collect()) return here.services->controller.submit(request);
  if (trial.submit()) return;
  trial.refuse_all(ErrorCode::kThrottlingQuotaExceeded, "the worker queue is full; try again");
  here.services->controller.submit(request);
}

}  // namespace

void change_configs(BrokerShard& here, Request& request, ConfigRequest& asked) {
  if (!prepare_config_changes(here, request, asked)) return asked.respond(request, asked);
  here.services->controller.keep_order(request);
  request.state = &asked;
  request.hop(kCatalogShard, try_listener_changes);
}

}  // namespace pelton::broker
