// TlsWatch: keeps the TLS of listeners as their files and the dynamic configuration say. Every second a helper thread
// reads the files; when they have changed, every shard is given a new context for the connections that begin from then
// on. Those that are there keep theirs. What cannot be used leaves the old one in its place, and is told: one line of
// the log and a counter.
//
// Owner: Server; lives on the catalog's shard, and rests while no listener speaks TLS. Outlives the helper threads,
// whose job is in it.
// Invariant: a change is judged when two looks in a row found the same: a file may be half written at the first.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/shard/sharded.h"
#include "broker/security/sasl/sasl_shard.h"
#include "broker/security/tls/listener_tls.h"
#include "broker/security/tls/tls_contexts.h"
#include "reactor/core/shard.h"
#include "reactor/core/timer_wheel.h"
#include "reactor/workers/helper_threads.h"

namespace pelton::broker {

class ConnectionSet;
struct BrokerConfig;
struct BrokerShard;
class TlsContexts;

struct ListenerTlsAtStart {
  std::string listener;
  ListenerTls tls;
};

// The TLS of all listeners that have it, as the configuration's files say. Waits for the disk; before the loops run.
// The error has its place in front.
Result<std::vector<ListenerTlsAtStart>, std::string> load_tls_at_start(const BrokerConfig& config);

class TlsWatch {
 public:
  TlsWatch(BrokerShard& here, const Sharded<ConnectionSet>& connections, sasl::SaslShard& sasl);
  // Takes what was loaded, or what the dynamic configuration puts in its place. Before the loops run: waits for the
  // disk.
  void start(std::vector<ListenerTlsAtStart> loaded);
  // What is in force, into a shard's contexts; before the loops run.
  void fill(TlsContexts& contexts) const;
  // A listener that is opened later: every shard is sent its context.
  void add(const std::string& listener, ListenerTls tls);
  void remove(std::string_view listener);
  // What is in force; nullptr: the listener is not watched.
  const ListenerTls* find(std::string_view listener) const;

  struct Facts {
    std::string listener;
    int64_t expires_s = 0;  // Unix time
    int64_t loaded_s = 0;
    uint64_t failures = 0;  // changes that could not be used
    std::string rejection{};  // It says why the present files are not in use, or is empty.
  };
  std::vector<Facts> facts() const;

 private:
  // Of one listener; between submit and done the helper's.
  struct Look {
    std::string listener;
    SslTexts texts;
    ListenerTls now;
    TlsDigest last_seen;
    TlsDigest refused;
    std::shared_ptr<const BrokerConfig> config;
    TlsDigest seen{};
    std::optional<Result<ListenerTls, TlsFault>> outcome;  // none: nothing new
    void run();
  };
  struct Watched {
    std::string listener;
    ListenerTls tls;
    int64_t loaded_s;
    uint64_t failures = 0;
    TlsDigest last_seen{};
    TlsDigest refused{};  // what was told of already
    std::string rejection{};
    bool end_told = false;  // that the certificate has ended, or has not begun
    std::optional<int64_t> retry_s{};  // The refused files become valid at this Unix time.
  };

  void use_dynamic(Watched& watched);
  void look();
  void read_files(HelperContext&);
  void have_read(Shard&);
  void judge(Watched& watched, Look& look);
  void warn_of_end(Watched& watched);
  void publish(const Watched& watched);
  void start_timer();

  BrokerShard& here_;
  const Sharded<ConnectionSet>& connections_;
  sasl::SaslShard& sasl_;
  std::vector<Watched> watched_;
  std::vector<Look> looks_;  // while the job is away: one for each that was watched when it left
  Timer timer_;
  HelperJob job_;
};

}  // namespace pelton::broker
