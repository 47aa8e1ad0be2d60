// Creates, changes and deletes topics with one partition. The cluster overrides it, because its controller is a model.
#pragma once

#include <string>

#include "tests/sim/client/transaction_requests.h"
#include "tests/sim/tiered/tiered_settings.h"

namespace pelton::sim {

class TopicAdmin {
 public:
  virtual ~TopicAdmin() = default;

  virtual TransactionRequest create(const std::string& name, const Configs& configs);
  virtual TransactionRequest configure(const std::string& name, const Configs& configs);
  virtual TransactionRequest remove(const std::string& name);
};

}  // namespace pelton::sim
