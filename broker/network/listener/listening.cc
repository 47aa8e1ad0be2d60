#include "broker/network/listener/listening.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "broker/core/config/anonymous_super_user.h"
#include "broker/core/config/listeners.h"
#include "broker/network/listener/listen_error.h"
#include "broker/network/listener/tls_watch.h"
#include "broker/network/net/connection_set.h"
#include "broker/security/sasl/sasl_shard.h"
#include "reactor/base/log.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kRetryNs = 1'000'000'000;

const char* encrypts(ConnectionSet& set, const ListenerConfig& listener) {
  if (!set.tls_contexts().find(listener.name)->kernel_offload())
    return "in user space because pelton.tls.kernel.offload is off";
  if (!set.kernel_encrypts())
    return "in user space: the kernel TLS module is not loaded or not available (modprobe tls)";
  return "by the kernel (kTLS) for the ciphers it supports";
}

}  // namespace

Listening::Listening(BrokerShard& here, const Sharded<ConnectionSet>& connections, sasl::SaslShard& sasl,
                     TlsWatch& tls_watch)
    : here_(here),
      connections_(connections),
      sasl_(sasl),
      tls_watch_(tls_watch),
      timer_(Timer::bind<&Listening::try_again>(this)),
      job_(HelperJob::bind<&Listening::load_tls, &Listening::on_tls_loaded>(this)) {}

bool Listening::is_wanted(const ListenerConfig& listener) const {
  return std::ranges::count(here_.config.listeners, listener) > 0 ||
         std::ranges::count(here_.config.controller_listeners, listener) > 0;
}

bool Listening::holds(const SocketAddress& address) const {
  auto has = [&](const ListenerConfig& each) { return each.bind.port == address.port && may_meet(each.bind, address); };
  return std::ranges::any_of(open_, has) || std::ranges::any_of(here_.config.listeners, has) ||
         (errand_ && has(errand_->listener));
}

Result<void, std::string> Listening::start(const BrokerConfig& of_files) {
  for (const auto* group : {&of_files.listeners, &of_files.controller_listeners}) {
    for (const ListenerConfig& listener : *group) {
      if (!is_wanted(listener)) continue;
      Errand errand{.listener = listener, .opening = Opening{++openings_}};
      for (ShardId id = 0; id < here_.shard.count(); ++id) {
        errand.run(id, connections_[id]);
        if (!errand.fault.empty()) return std::unexpected(errand.fault);
      }
      note_open(errand);
    }
  }
  if (auto opened = open_advertised_port(of_files); !opened) return opened;
  started_ = true;
  if (here_.config.replaced_listeners.empty()) return {};
  log_warn("Dynamic configuration overrides the listeners of the static configuration; to undo this, run "
           "'pelton-cli config set' with --delete-config listeners --delete-config listener.security.protocol.map");
  Loop& loop = here_.shard.loop();
  loop.timers().start(timer_, loop.now_ns());
  return {};
}

// A second socket of the same listener shares its security settings and limits. It is optional, because a proxy that
// forwards to the default port may have the advertised port.
Result<void, std::string> Listening::open_advertised_port(const BrokerConfig& of_files) {
  const ListenerConfig& standard = of_files.listeners.front();
  if (!of_files.advertised_bind || standard.direct()) return {};
  const SocketAddress& address = *of_files.advertised_bind;
  auto uses_port = [&](const ListenerConfig& each) { return each.bind.port == address.port; };
  if (std::ranges::any_of(here_.config.listeners, uses_port)) return {};
  if (of_files.metrics_listener && of_files.metrics_listener->port == address.port) return {};
  Errand errand{.listener = standard, .opening = Opening{++openings_}};
  errand.listener.bind = address;
  for (ShardId id = 0; id < here_.shard.count(); ++id) {
    errand.run(id, connections_[id]);
    if (errand.fault.empty()) continue;
    if (id > 0) return std::unexpected(errand.fault);
    log_warn("The advertised port stays closed: {}. If that port is forwarded to port {}, set listeners={}://:{}",
             errand.fault.substr(0, errand.fault.find(';')), standard.bind.port, standard.name, standard.bind.port);
    return {};
  }
  log_info("Listening on {}://{} too, because that port is advertised and listeners is not set", standard.name,
           address.to_string());
  return {};
}

void Listening::Errand::run(ShardId id, ConnectionSet& there) {
  if (!opens) return there.close_listener(listener.name);
  ListenerConfig on_port = listener;
  if (id > 0) on_port.bind.port = static_cast<uint16_t>(port + (listener.direct() ? 1 : 0));
  auto taken = there.listen(on_port, opening);
  if (taken) {
    port = *taken;
    return;
  }
  fault = listener_error(on_port.bind, listener.name, taken.error());
}

void Listening::note_open(const Errand& done) {
  const ListenerConfig& listener = open_.emplace_back(done.listener);
  if (listener.direct())
    log_info("Listening on {}://{} to {}, one port a shard, as brokers {} to {}", listener.name,
             listener.bind.to_string(), done.port, listener.first_broker_id,
             listener.first_broker_id + here_.shard.count() - 1);
  else
    log_info("Listening on {}://{}", listener.name, SocketAddress{listener.bind.host, done.port}.to_string());
  if (listener.tls)
    log_info("{}: outgoing data is encrypted {}", listener.name, encrypts(connections_[kCatalogShard], listener));
  if (auto warning = anonymous_super_user_warning(here_.config, listener)) log_warn("{}", *warning);
}

// ---------------------------------------------------------------- while the broker runs

void Listening::on_config_changed() {
  std::erase_if(told_, [&](const auto& each) {
    return std::ranges::count(here_.config.listeners, each.first, &ListenerConfig::name) == 0;
  });
  if (started_) try_again();
}

void Listening::try_again() {
  put_off_.clear();
  go_on();
}

void Listening::go_on() {
  if (errand_ || here_.stopping) return;
  auto unwanted = std::ranges::find_if(open_, [&](const ListenerConfig& each) { return !is_wanted(each); });
  if (unwanted != open_.end()) {
    errand_ = {.listener = *unwanted, .opens = false};
    open_.erase(unwanted);
    return send_errand();
  }
  for (const ListenerConfig& each : here_.config.listeners) {
    if (std::ranges::count(open_, each) > 0 || std::ranges::count(put_off_, each.name) > 0) continue;
    if (each.tls) {
      texts_ = sasl_.tls_settings(each.name);
      if (!here_.helpers->submit(here_.shard, job_, {})) {
        put_off_.push_back(each.name);
        continue;
      }
    }
    errand_ = {.listener = each, .opening = Opening{++openings_}};
    if (!each.tls) send_errand();
    return;
  }
  if (!put_off_.empty()) here_.start_timer(timer_, kRetryNs);
}

void Listening::load_tls(HelperContext&) { loaded_ = load_listener_tls(*texts_, StoreFiles::read(*texts_)); }

void Listening::on_tls_loaded(Shard&) {
  Result<ListenerTls, TlsFault> tls = *std::exchange(loaded_, std::nullopt);
  if (!tls) {
    errand_->fault = fmt::format("cannot open listener {}: {}", errand_->listener.name, tls.error().why);
    return finish();
  }
  tls_watch_.add(errand_->listener.name, std::move(*tls));
  send_errand();
}

void Listening::send_errand() {
  auto run = [this](BrokerShard& there) {
    if (!there.stopping) errand_->run(there.shard.id(), connections_[there.shard.id()]);
  };
  here_.calls.post(errand_->shard, run, [this] { on_back(); });
}

void Listening::on_back() {
  if (here_.stopping) return;
  Errand& errand = *errand_;
  if (errand.opens && !errand.fault.empty()) {
    // What the shards before have opened is taken back.
    errand.opens = false;
    errand.shard = 0;
  } else if (++errand.shard == here_.shard.count()) {
    return finish();
  }
  send_errand();
}

void Listening::finish() {
  Errand done = *std::exchange(errand_, std::nullopt);
  const std::string& name = done.listener.name;
  if (!done.opens) tls_watch_.remove(name);
  if (!done.fault.empty()) {
    put_off_.push_back(name);
    if (std::exchange(told_[name], done.fault) != done.fault) log_error("{}; will retry", done.fault);
  } else if (done.opens) {
    told_.erase(name);
    note_open(done);
  } else {
    log_info("No longer listening on {}://{}", name, done.listener.bind.to_string());
  }
  go_on();
}

}  // namespace pelton::broker
