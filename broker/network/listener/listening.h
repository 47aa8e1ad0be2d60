// Listening: keeps the listeners that are open those that the configuration names: all of the files at the start, and
// what dynamic configuration adds, moves and takes away (config/dynamic_listeners.h).
//
// One listener at a time is opened or closed, on one shard after the other; who closes goes first, since another may
// want its port. One that cannot be opened is told, and tried again every second.
//
// Owner: Server; lives on the catalog's shard. Outlives the helper threads, whose job is in it.
// Invariant: the errand comes home between two shards, so a shard has a listener's TLS (TlsWatch sends it from here)
// before its socket.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/metadata_listener.h"
#include "broker/core/shard/sharded.h"
#include "broker/network/net/acceptors.h"
#include "broker/security/sasl/sasl_shard.h"
#include "broker/security/tls/listener_tls.h"
#include "reactor/workers/helper_threads.h"

namespace pelton::broker {

class ConnectionSet;
class TlsWatch;

class Listening final : public MetadataListener {
 public:
  Listening(BrokerShard& here, const Sharded<ConnectionSet>& connections, sasl::SaslShard& sasl, TlsWatch& tls_watch);

  // While no loop runs: binds those of the files that still hold. The others follow when the loops run. Accepting
  // begins with ConnectionSet::start(). The error is one sentence for the user.
  Result<void, std::string> start(const BrokerConfig& of_files);
  // The configuration has changed.
  void on_config_changed() override;
  bool is_wanted(const ListenerConfig& listener) const;
  // Whether a listener of this broker has the port, or is about to.
  bool holds(const SocketAddress& address) const;

 private:
  // What is under way; the shard that the errand is on holds it, but for `listener`, which does not change.
  struct Errand {
    ListenerConfig listener;
    Opening opening{};
    bool opens = true;
    ShardId shard = 0;
    uint16_t port = 0;  // that the last shard has taken
    std::string fault;  // why it cannot be opened

    void run(ShardId id, ConnectionSet& there);
  };

  Result<void, std::string> open_advertised_port(const BrokerConfig& of_files);
  void go_on();
  void try_again();
  void load_tls(HelperContext&);
  void on_tls_loaded(Shard&);
  void send_errand();
  void on_back();
  void finish();
  void note_open(const Errand& done);

  BrokerShard& here_;
  const Sharded<ConnectionSet>& connections_;
  sasl::SaslShard& sasl_;
  TlsWatch& tls_watch_;
  bool started_ = false;
  uint32_t openings_ = 0;
  std::vector<ListenerConfig> open_;
  std::optional<Errand> errand_;
  std::vector<std::string> put_off_;         // names that wait for the next try
  std::map<std::string, std::string> told_;  // faults, by name
  std::optional<SslTexts> texts_;            // between submit and done the helper's, as loaded_
  std::optional<Result<ListenerTls, TlsFault>> loaded_;
  Timer timer_;
  HelperJob job_;
};

}  // namespace pelton::broker
