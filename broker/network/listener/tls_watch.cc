#include "broker/network/listener/tls_watch.h"

#include <algorithm>

#include <fmt/format.h>

#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/connection_set.h"
#include "broker/security/sasl/sasl_shard.h"
#include "broker/security/tls/renewal_check.h"
#include "broker/security/tls/tls_contexts.h"
#include "reactor/base/log.h"
#include "reactor/tls/certificate_info.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kPeriodNs = 1'000'000'000;

std::string with_place(const BrokerConfig& config, const TlsFault& fault, const std::string& listener) {
  auto place = config.places.find(fault.name);
  if (place != config.places.end()) return fmt::format("{}: {}", place->second, fault.why);
  return fmt::format("listener {}: {}", listener, fault.why);
}

void log_warnings(const std::string& listener, const ListenerTls& tls) {
  for (const std::string& warning : tls.warnings) log_warn("Listener {}: {}", listener, warning);
}

}  // namespace

Result<std::vector<ListenerTlsAtStart>, std::string> load_tls_at_start(const BrokerConfig& config) {
  std::vector<ListenerTlsAtStart> loaded;
  for (const auto* group : {&config.listeners, &config.controller_listeners}) {
    for (const ListenerConfig& listener : *group) {
      if (!listener.tls) continue;
      SslTexts texts(config.layers, listener.name);
      auto tls = load_listener_tls(texts, StoreFiles::read(texts));
      if (!tls) return std::unexpected(with_place(config, tls.error(), listener.name));
      loaded.push_back({listener.name, std::move(*tls)});
    }
  }
  return loaded;
}

TlsWatch::TlsWatch(BrokerShard& here, const Sharded<ConnectionSet>& connections, sasl::SaslShard& sasl)
    : here_(here),
      connections_(connections),
      sasl_(sasl),
      timer_(Timer::bind<&TlsWatch::look>(this)),
      job_(HelperJob::bind<&TlsWatch::read_files, &TlsWatch::have_read>(this)) {}

void TlsWatch::start(std::vector<ListenerTlsAtStart> loaded) {
  int64_t now_s = here_.shard.loop().wall_ms() / 1'000;
  for (ListenerTlsAtStart& each : loaded) {
    watched_.push_back({std::move(each.listener), std::move(each.tls), now_s});
    use_dynamic(watched_.back());
    log_warnings(watched_.back().listener, watched_.back().tls);
    warn_of_end(watched_.back());
  }
  start_timer();
}

void TlsWatch::add(const std::string& listener, ListenerTls tls) {
  watched_.push_back({listener, std::move(tls), here_.shard.loop().wall_ms() / 1'000});
  publish(watched_.back());
  log_warnings(listener, watched_.back().tls);
  if (looks_.empty() && !timer_.active()) start_timer();
}

void TlsWatch::remove(std::string_view listener) {
  std::erase_if(watched_, [&](const Watched& each) { return each.listener == listener; });
}

const ListenerTls* TlsWatch::find(std::string_view listener) const {
  auto found = std::ranges::find(watched_, listener, &Watched::listener);
  return found == watched_.end() ? nullptr : &found->tls;
}

// What was changed while the broker ran before. Its files may have gone since.
void TlsWatch::use_dynamic(Watched& watched) {
  SslTexts texts(here_.config.layers, watched.listener);
  StoreFiles files = StoreFiles::read(texts);
  if (files.digest == watched.tls.digest) return;
  auto tls = load_listener_tls(texts, files);
  if (tls) {
    watched.tls = std::move(*tls);
    return;
  }
  ++watched.failures;
  watched.refused = files.digest;
  watched.rejection = tls.error().why;
  log_error("Cannot use the dynamic TLS configuration of listener {}; using the static configuration: {}",
            watched.listener, tls.error().why);
}

void TlsWatch::fill(TlsContexts& contexts) const {
  for (const Watched& each : watched_) contexts.set(each.listener, each.tls.context, each.tls.principals);
}

void TlsWatch::start_timer() {
  looks_.clear();
  if (watched_.empty()) return;
  here_.start_timer(timer_, kPeriodNs);
}

void TlsWatch::look() {
  if (here_.stopping) return;
  for (Watched& each : watched_) {
    warn_of_end(each);
    if (each.retry_s && here_.shard.loop().wall_ms() / 1'000 >= *each.retry_s) {
      each.retry_s.reset();
      each.refused = {};
    }
    looks_.push_back({each.listener, sasl_.tls_settings(each.listener), each.tls, each.last_seen, each.refused,
                      here_.catalog->broker_config()});
  }
  if (looks_.empty() || !here_.helpers->submit(here_.shard, job_, {})) start_timer();
}

void TlsWatch::Look::run() {
  StoreFiles files = StoreFiles::read(texts);
  seen = files.digest;
  if (seen == now.digest || seen == refused || seen != last_seen) return;
  outcome = load_listener_tls(texts, files);
  if (!*outcome) return;
  if (auto allowed = check_replacement(now, **outcome); !allowed) {
    outcome = std::unexpected(allowed.error());
  } else if (auto usable = check_renewal(now.as_client.get(), (*outcome)->as_client.get(), texts, *config); !usable) {
    outcome = std::unexpected(TlsFault{{}, usable.error()});
  }
}

void TlsWatch::read_files(HelperContext&) {
  for (Look& each : looks_) each.run();
}

void TlsWatch::have_read(Shard&) {
  if (here_.stopping) return;
  for (Look& look : looks_) {
    // It may have gone meanwhile, and another of its name may have come.
    auto watched = std::ranges::find(watched_, look.listener, &Watched::listener);
    if (watched != watched_.end() && watched->tls.context == look.now.context) judge(*watched, look);
  }
  start_timer();
}

void TlsWatch::judge(Watched& watched, Look& look) {
  watched.last_seen = look.seen;
  // Back to what is in use: the next change is told again.
  if (look.seen == watched.tls.digest) watched.refused = {};
  if (look.seen == watched.tls.digest || look.outcome) watched.rejection.clear();
  if (!look.outcome) return;
  if (!*look.outcome) {
    ++watched.failures;
    watched.refused = look.seen;
    watched.rejection = look.outcome->error().why;
    return log_error("Cannot use the new TLS files or settings of listener {}; keeping the previous ones: {}",
                     watched.listener, look.outcome->error().why);
  }
  watched.retry_s = renewal_deferred_until(watched.tls.context.get(), (*look.outcome)->context.get());
  if (watched.retry_s) {
    watched.refused = look.seen;
    return log_warn("The new certificate of listener {} is not valid before {}; keeping the previous one until then",
                    watched.listener, utc_date(*watched.retry_s));
  }
  int64_t now_s = here_.shard.loop().wall_ms() / 1'000;
  watched.tls = std::move(**look.outcome);
  watched.loaded_s = now_s;
  watched.refused = {};
  publish(watched);
  log_info("Listener {} has a new certificate: {}", watched.listener, description_of(watched.tls));
  log_warnings(watched.listener, watched.tls);
  watched.end_told = false;
  warn_of_end(watched);
}

// Once for each certificate.
void TlsWatch::warn_of_end(Watched& watched) {
  if (watched.end_told) return;
  auto warning = validity_warning(watched.tls, watched.listener, here_.shard.loop().wall_ms() / 1'000);
  if (!warning) return;
  watched.end_told = true;
  log_warn("{}", *warning);
}

void TlsWatch::publish(const Watched& watched) {
  auto install = [this, listener = watched.listener, tls = watched.tls](BrokerShard& there) {
    connections_[there.shard.id()].tls_contexts().set(listener, tls.context, tls.principals);
  };
  for (ShardId id = 0; id < here_.shard.count(); ++id) here_.calls.post(id, install);
}

std::vector<TlsWatch::Facts> TlsWatch::facts() const {
  std::vector<Facts> all;
  for (const Watched& each : watched_)
    all.push_back({each.listener, each.tls.expires_s(), each.loaded_s, each.failures, each.rejection});
  return all;
}

}  // namespace pelton::broker
