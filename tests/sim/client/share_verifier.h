// The last client of a run with share groups. It reads the groups' topics and the dead-letter topic again and again,
// while the members go on consuming, until the model finds every record finished. It also requires that
// __share_group_state has been pruned.
//
// The ShareWorkload owns it. It must start after the final read_committed consumer has finished.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "proto/messages/fetch.h"
#include "tests/sim/client/client.h"
#include "tests/sim/client/share_topics.h"

namespace pelton::sim {

class ShareVerifier : public Client {
 public:
  ShareVerifier(Context& context, std::span<const ShareGroupSpec> groups, ShareTopics& topics)
      : Client(context, "share-verifier"), groups_(groups), topics_(topics), shares_(context.model.shares()) {}
  bool settled() const override { return finished_; }

 private:
  struct Log {
    uint16_t port = 0;  // With 0, the client follows the Routes.
    int64_t start_offset = 0;
    int64_t position = 0;
    std::vector<LogRecord> records;
  };
  using LogIterator = std::map<Route, Log>::iterator;

  void work() override { refresh_topics(0); }
  void refresh_topics(size_t group);
  void find_start(LogIterator log);
  void read(LogIterator log);
  void on_fetched(LogIterator log, const proto::FetchResponse::PartitionData& data);
  void retry(const Route& route, int16_t error);
  void report_dead_letter(const LogRecord& letter);
  // Describes what the groups still have to do, or returns an empty text.
  std::string obstacle();
  void judge();

  const std::span<const ShareGroupSpec> groups_;
  ShareTopics& topics_;
  ShareModel& shares_;
  std::map<Route, Log> logs_;
  uint64_t deadline_ns_ = UINT64_MAX;
  bool finished_ = false;
};

}  // namespace pelton::sim
