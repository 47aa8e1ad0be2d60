// LogCreation: makes the files of new logs that began without them, a few at a time per disk, on worker threads.
//
// A directory and two files cost the file system ten times what a log costs the broker. An empty log is read without
// them, and its first append makes them if their turn has not come. What a stop or a crash leaves unmade the next
// start makes, since the catalog names it.
//
// Owner shard: one. Lifetime: outlives the logs; one that is destroyed leaves the line by itself.
#pragma once

#include <map>

#include "reactor/base/intrusive_list.h"
#include "reactor/core/loop.h"
#include "storage/log/core/log.h"
#include "storage/log/core/log_home.h"

namespace pelton::storage {

struct UnmadeTag;

class LogCreation {
 public:
  explicit LogCreation(Loop& loop);
  ~LogCreation();

  // An error is told as that of a write is; after one that passes the log goes to the end of the line.
  void make_later(Log::Parts& log);
  // Call when the creation has failed with an error that may pass. The creations on that disk pause for 1 s.
  void retry_later(Log::Parts& log);

 private:
  struct Queue {
    explicit Queue(Loop& its_loop);
    ~Queue();
    void make_some();

    Loop& loop;
    IntrusiveList<Log::Parts, UnmadeTag> unmade;
    IntrusiveList<Log::Parts, UnmadeTag> started;  // These are the logs of the latest round.
    Timer next = Timer::bind<&Queue::make_some>(this);
  };

  Queue& queue_of(const Log::Parts& log);

  Loop& loop_;
  std::map<const LogHome*, Queue> queues_;
};

}  // namespace pelton::storage
