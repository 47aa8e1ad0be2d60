// Three controller nodes on the simulated network. The active one serves the ModelController and its log over the
// Kafka protocol, and the others respond as standbys.
//
// As in Apache Kafka, a connection has one request in progress, and a response waits until its records are committed.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "proto/messages/frame.h"
#include "tests/sim/cluster/model_controller.h"
#include "tests/sim/world/sim_network.h"

namespace pelton::sim {

inline constexpr MachineId kControllerMachine = 100;

class ControllerQuorum {
 public:
  enum class Outage : uint8_t {
    kNoLeader,
    // In these two, the leader writes records that delete every topic, and then serves only fetches.
    kUncommittedTail,
    kOpenTransaction,
  };
  struct Interference {
    uint64_t request_delay_ns = 0;  // The request takes effect even if its connection is closed meanwhile.
    uint64_t response_delay_ns = 0;
    bool loses_response = false;  // The connection is reset instead.
  };

  ControllerQuorum(World& world, SimNetwork& network, const Report& report, QuorumLog& log,
                   ModelController& controller);

  // If it is set, it decides the fate of each request.
  std::function<Interference(proto::ApiKey)> interfere;
  // This further delay applies to one broker's report of another.
  uint64_t report_delay_ns = 0;
  bool denies_describe_configs = false;
  bool denies_describe_quorum = false;
  // DescribeQuorum reports that the other nodes fetched this long ago.
  int64_t standby_silence_ms = 0;

  // Returns the value for controller.quorum.voters.
  static std::string voters();
  bool available() const { return !outage_; }
  void begin_outage(Outage kind);
  // Elects a node in a new epoch.
  void end_outage();
  void take_snapshot();

 private:
  struct Session {
    SimNetwork::ConnectionPtr connection;
    int32_t node = 0;
    std::string input;
    std::string output;
    std::string request;  // It is empty if no request is in progress.
    proto::RequestHead head;
    Interference interference;
    uint64_t fetch_deadline_ns = 0;
    std::function<void()> resume;  // It runs when the log changes.
  };

  void tick();
  void accept(SocketFd listener, int32_t node);
  void transfer(Session& session);
  void dispatch(Session& session);
  template <class Request>
  Request decode(const Session& session);
  template <class Request>
  void serve(Session& session);
  void serve_api_versions(Session& session);
  void serve_describe_configs(Session& session);
  void serve_describe_quorum(Session& session);
  void serve_fetch(Session& session);
  void serve_snapshot(Session& session);
  template <class Response>
  void respond(Session& session, const Response& response, int64_t required_offset = 0);
  void send_when_committed(Session& session, const std::string& frame, int64_t required_offset);

  World& world_;
  SimNetwork& network_;
  const Report& report_;
  QuorumLog& log_;
  ModelController& controller_;
  std::vector<std::unique_ptr<Session>> sessions_;  // They are never removed, because events point to them.
  proto::Arena arena_{SIZE_MAX};                    // It holds the request that was decoded last.
  int32_t leader_ = -1;
  std::optional<Outage> outage_;
};

}  // namespace pelton::sim
