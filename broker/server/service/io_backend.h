// Creates the Io of every shard, all with the same backend, as pelton.io.backend says.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "broker/core/config/broker_config.h"
#include "reactor/base/result.h"
#include "reactor/core/io.h"

namespace pelton::broker {

struct ShardIos {
  std::string backend;   // It is "io_uring" or "epoll".
  std::string features;  // This is one line for the startup log.
  std::vector<std::unique_ptr<Io>> ios;
};

// With `auto`, it logs one warning and uses epoll if io_uring cannot be set up for every shard.
Result<ShardIos, std::string> make_shard_ios(const BrokerConfig& config);

}  // namespace pelton::broker
