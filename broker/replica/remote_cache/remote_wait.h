// A RemoteWait is the result of a remote read that cannot be served yet.
//
// When it is worth reading again, the partition's shard sets `ended` and notifies the watches of the partition. Any
// shard may read it and drop the reference, which cancels no download.
#pragma once

#include <atomic>
#include <memory>

#include "proto/messages/error_code.h"
#include "reactor/base/result.h"

namespace pelton::broker {

struct RemoteWaitState {
  proto::ErrorCode error = proto::ErrorCode::kNone;  // A reader that gives up reports it. It is always retriable.
  std::atomic<bool> ended = false;
};

using RemoteWait = std::shared_ptr<const RemoteWaitState>;

template <class T>
using RemoteResult = Result<T, RemoteWait>;

}  // namespace pelton::broker
