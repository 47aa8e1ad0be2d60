// Client: what every simulated client does: connect, work until the connection is lost, wait a little,
// connect again. And what they share.
//
// Owner: the run. Lifetime: the whole run; events under way point here.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "reactor/base/uuid.h"
#include "tests/sim/client/link.h"
#include "tests/sim/client/routes.h"
#include "tests/sim/expected_errors.h"
#include "tests/sim/model.h"

namespace pelton::sim {

class SimBucket;

struct Context {
  World& world;
  SimNetwork& network;
  Model& model;
  ExpectedErrors& trouble;      // what errors are possible answers
  uint16_t port;
  bool producing = true;        // false: clients finish what they have begun
  uint32_t next_producer = 1;   // numbers for RecordId
  int64_t next_offset = 1;      // commits of groups: each another one, rising
  std::vector<Uuid> topic_ids;  // of the model's topics, once they exist
  size_t max_batch_filler = SIZE_MAX;  // It limits the record values of one batch of a Producer.
  const Routes* routes = nullptr;  // It is null unless the brokers form a cluster.
  SimBucket* bucket = nullptr;     // It is null unless the topics of the model are tiered.

  // Returns whether a read of remote records may get this error now.
  bool store_explains(proto::ErrorCode error) const;
};

class Client {
 public:
  Client(Context& context, std::string name);
  virtual ~Client() = default;
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  // From now on it works by itself.
  void start();
  // Gives up its connection until the next start().
  void stop();
  // Nothing it has begun is open.
  virtual bool settled() const { return true; }
  const std::string& name() const { return name_; }
  // In a cluster, each new connection goes to the leader of this partition.
  void set_route(Route route) { route_ = std::move(route); }
  // Gives up a connection to a broker that is known to have lost the leadership.
  void leave_former_leader();

 protected:
  // The connection is there: requests may be sent.
  virtual void work() = 0;
  // The connection is gone, with every request that was not answered.
  virtual void lost() {}

  // Gives the connection up and connects again a little later.
  void restart();
  // In a cluster, connects at once to the leader of this partition. Responses from another broker are lost.
  void go_to(Route route);
  // It does the same for a broker's port. A later connection follows the route again.
  void go_to_port(uint16_t port);
  // Runs `act` later, unless the connection is lost before.
  void later(uint64_t delay_ns, std::function<void()> act);
  void bug(const std::string& what) { context_.model.violation(name_ + ": " + what); }

  Context& context_;
  World& world_;
  Model& model_;
  Link link_;

 private:
  void on_lost();
  void connect_later();

  std::string name_;
  Route route_;
  uint64_t epoch_ = 0;  // of the connection
  bool connecting_ = false;
  bool stopped_ = false;
};

}  // namespace pelton::sim
