// Creates the dead-letter topic and sets the configs of the share groups on a single node. In a cluster, the model
// controller does both.
//
// The Simulation owns it for the whole run.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <utility>

#include "tests/sim/client/client.h"

namespace pelton::sim {

// The key is the group id.
using GroupConfigs = std::map<std::string, std::map<std::string, std::string>>;

class ShareAdmin : public Client {
 public:
  ShareAdmin(Context& context, GroupConfigs configs, std::function<void()> on_done)
      : Client(context, "share-admin"), remaining_(std::move(configs)), on_done_(std::move(on_done)) {}
  bool settled() const override { return remaining_.empty(); }

 private:
  void work() override;
  void configure_group();
  // Returns whether `code` is an error. The client then reconnects.
  bool failed(int16_t code, const char* request);

  GroupConfigs remaining_;
  std::function<void()> on_done_;
};

}  // namespace pelton::sim
