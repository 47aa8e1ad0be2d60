// MemberStartup: the part of the server's startup that a member of a cluster performs on the running event loops.
//
// The server owns it. It belongs to kCatalogShard.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "broker/control/cluster/member_directories.h"
#include "broker/control/cluster/membership.h"
#include "broker/server/startup/shard_pause.h"

namespace pelton::broker {

class Server;

class MemberStartup {
 public:
  enum class Logs : uint8_t { kUntouched, kPartlyLoaded, kLoaded };

  // Gives every shard an empty catalog. It runs before the event loops.
  MemberStartup(Server& server, MemberDirectories directories, bool has_threads, void (*give_up)());

  Membership& membership() { return *membership_; }
  [[nodiscard]] Logs logs() const { return logs_; }
  // Ends a shutdown while the logs are untouched, so that the next startup needs no recovery because of this one.
  Status renew_markers();

 private:
  Result<void, std::string> load(const std::shared_ptr<const CatalogSnapshot>& catalog);
  void serve();

  Server& server_;
  BrokerShard& first_;
  MemberDirectories directories_;
  ShardPause pause_;
  Logs logs_ = Logs::kUntouched;
  std::unique_ptr<Membership> membership_;
};

}  // namespace pelton::broker
