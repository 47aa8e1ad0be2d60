// Plays one short history on a simulated broker and cuts the power at every point of it. Each journal write is lost,
// completed, and torn at each of its sectors. A child process takes every crash, so the history itself goes on.
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/broker_process.h"
#include "tests/sim/client/admin.h"
#include "tests/sim/client/producer.h"
#include "tests/sim/client/recreator.h"
#include "tests/sim/client/verifier.h"
#include "tests/sim/disk_trouble.h"

namespace pelton::sim::journal_crash_test {
namespace {

constexpr int kRecovered = 0;
constexpr int kLost = 3;
constexpr int kOtherViolation = 4;
constexpr uint64_t kWraps = 4;

struct Crash {
  std::function<bool(uint64_t sector)> arrives;  // It applies to the newest journal write in flight.
  bool loses_page_cache = true;                  // Otherwise the world draws what is left of it.
  bool removes_journals = false;
};

class History {
 public:
  History() {
    trouble_.end_all();
    disk_.faults = {};
    context_.max_batch_filler = 3'500;  // A batch has to fit into a segment.
    clients_.push_back(std::make_unique<Admin>(context_));
    clients_.push_back(std::make_unique<Producer>(context_, "producer-a", 0));
    clients_.push_back(std::make_unique<Producer>(context_, "producer-b", 0));
    clients_.push_back(std::make_unique<Recreator>(context_, "again"));
    start_broker();
    for (auto& client : clients_) client->start();
  }

  // Runs until the disk has changed or a journal write has begun. Returns false at the end of the history.
  bool advance() {
    uint64_t seen = disk_.operations();
    bool changed = run_until([&] { return disk_.operations() != seen && model_.records_acked() > 0; });
    EXPECT_EQ(violation_, "");
    return changed && violation_.empty() && world_.tally()[Fault::kJournalWrap] < kWraps && world_.now_ns() < kLimitNs;
  }
  const Tally& tally() const { return world_.tally(); }
  const SimDisk& disk() const { return disk_; }

  // Returns kRecovered, kLost or kOtherViolation, or -1 if the broker has aborted.
  int crash_in_child(const Crash& crash) {
    ++crashes_;
    std::fflush(stdout);
    pid_t child = ::fork();
    if (child == 0) ::_exit(recover_from(crash));
    int status = 0;
    return child > 0 && ::waitpid(child, &status, 0) == child && WIFEXITED(status) ? WEXITSTATUS(status) : -1;
  }
  uint64_t crashes() const { return crashes_; }

 private:
  static constexpr uint64_t kLimitNs = 60 * kSecond;

  static broker::BrokerConfig config(World& world) {
    broker::BrokerConfig config = sim_config(world, 2);  // The shards share one journal.
    config.journal_bytes = 32 * 1024;
    config.log_defaults.segment_bytes = 4 * 1024;
    return config;
  }

  void start_broker() {
    if (auto started = broker_.start(); !started) violation_ = "the broker does not start: " + started.error();
  }

  template <class Done>
  bool run_until(Done done) {
    uint64_t end = world_.now_ns() + kLimitNs;
    while (violation_.empty() && !done() && world_.now_ns() < end) {
      if (world_.fire_due()) {
        broker_.wake_all();
      } else if (!broker_.turn_one()) {
        world_.advance_to(std::min(world_.next_event_ns(), broker_.next_wake_ns()));
      }
    }
    return done();
  }

  // The producers send their unacknowledged batches again, which also checks the recovered producer state.
  int recover_from(const Crash& crash) {
    for (uint64_t i = 0; i < crashes_; ++i) world_.random();
    disk_.faults.sector_arrives = crash.arrives;
    disk_.faults.loses_page_cache = crash.loses_page_cache;
    broker_.crash(CrashKind::kPowerLoss);
    model_.crashed(CrashKind::kPowerLoss);
    if (crash.removes_journals) {
      for (const std::string& path : journal_files(disk_)) EXPECT_TRUE(disk_.unlink(path));
    }
    context_.producing = false;
    broker_.vary_config();
    start_broker();
    bool ended = run_until([&] { return std::ranges::all_of(clients_, [](auto& each) { return each->settled(); }); });
    Verifier verifier(context_);
    verifier.start();
    ended = ended && run_until([&] { return verifier.settled(); });
    if (ended && violation_.empty()) return kRecovered;
    if (!crash.removes_journals) std::fprintf(stderr, "%s\n", violation_.empty() ? "no progress" : violation_.c_str());
    return model_.broken() ? kLost : kOtherViolation;
  }

  World world_{1};
  SimDisk disk_{world_};
  SimNetwork network_{world_};
  std::string violation_;
  Model model_{world_, {{.name = "synced", .partitions = 3}}, [this](const std::string& what) { violation_ = what; }};
  DiskTrouble trouble_{world_, disk_};
  Context context_{world_, network_, model_, trouble_, BrokerProcess::kPort};
  BrokerProcess broker_{world_, disk_, network_, config(world_), {.sync_high_ns = 20 * kMilli}};
  std::vector<std::unique_ptr<Client>> clients_;
  uint64_t crashes_ = 0;
};

void tear_at_every_sector(History& history, uint64_t sectors) {
  for (uint64_t cut = 0; cut <= sectors; ++cut) {
    ASSERT_EQ(history.crash_in_child({.arrives = [cut](uint64_t sector) { return sector < cut; }}), kRecovered)
        << "the first " << cut << " of " << sectors << " sectors arrived";
    if (cut + 1 >= sectors) continue;
    ASSERT_EQ(history.crash_in_child({.arrives = [cut](uint64_t sector) { return sector != cut; }}), kRecovered)
        << "all " << sectors << " sectors but number " << cut << " arrived";
  }
}

// A broker that is running cannot be destroyed, so the history stays reachable until the process ends.
History* running_history = nullptr;

TEST(JournalCrash, NoAcknowledgedRecordIsLostAtAnyPoint) {
  running_history = new History;
  History& history = *running_history;
  uint64_t torn_writes = 0;
  uint64_t losses_without_journal = 0;
  uint64_t last_write = 0;
  while (history.advance()) {
    SCOPED_TRACE(testing::Message() << "after " << history.disk().operations() << " disk operations");
    ASSERT_EQ(history.crash_in_child({.loses_page_cache = history.crashes() % 2 == 0}), kRecovered);
    auto [write, sectors] = history.disk().newest_durable_write();
    if (write <= last_write) continue;
    last_write = write;
    ++torn_writes;
    ASSERT_NO_FATAL_FAILURE(tear_at_every_sector(history, sectors));
    losses_without_journal += history.crash_in_child({.removes_journals = true}) == kLost ? 1 : 0;
  }
  std::printf("%lu power losses, %lu journal writes torn, %lu losses without the journal\n", history.crashes(),
              torn_writes, losses_without_journal);
  EXPECT_EQ(history.tally()[Fault::kJournalWrap], kWraps);
  EXPECT_GT(losses_without_journal, 0U) << "no record depended on the journal";
}

}  // namespace
}  // namespace pelton::sim::journal_crash_test
