// The interface through which requests wait for logs that have not been opened since startup. LogOpener implements it.
//
// An unopened log reports failed(), so code that does not wait can only respond with a retriable storage error.
#pragma once

#include <cstdint>
#include <functional>

#include "reactor/base/uuid.h"

namespace pelton::broker {

class UnopenedLogs {
 public:
  using Resume = std::move_only_function<void()>;

  // Returns whether the partition's log is unopened, or earlier callers of when_open() have not been resumed yet.
  [[nodiscard]] virtual bool must_wait(Uuid topic_id, int32_t index) const = 0;
  // Opens the log ahead of the background work. must_wait() or Log::unopened() must be true. Callers are resumed later,
  // in order of arrival, and must find the partition again: it is then open, offline, retired or deleted.
  virtual void when_open(Uuid topic_id, int32_t index, Resume resume) = 0;

 protected:
  ~UnopenedLogs() = default;
};

}  // namespace pelton::broker
