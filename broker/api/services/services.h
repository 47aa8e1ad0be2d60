// The subsystems of one shard that handlers and monitoring call, as `here.services`. All other code takes what it uses
// as a constructor argument.
//
// ServerShard owns the object and the subsystems. They are used only on their shard's thread.
#pragma once

namespace pelton::broker {

namespace coordinator {
class TransactionChannel;
}
namespace group {
class GroupShard;
}
namespace transaction {
class TransactionShard;
}

struct Services {
  group::GroupShard& groups;
  transaction::TransactionShard& transactions;
  coordinator::TransactionChannel& transaction_channel;
};

}  // namespace pelton::broker
