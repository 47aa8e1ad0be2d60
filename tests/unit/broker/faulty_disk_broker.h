// A served broker whose file system does what the test orders.
#pragma once

#include <memory>

#include "tests/unit/broker/served_broker.h"
#include "tests/unit/storage/harness.h"

namespace pelton::broker::test {

class FaultyDiskIo final : public pelton::test::TestIo {
 public:
  explicit FaultyDiskIo(storage::test::FaultyFiles& files) : files_(files) {}
  FileSystem& files() override { return files_; }
  // Faults go by path: the descriptor may have been another file's before.
  int64_t try_open(const std::string& path, OpenMode mode) override {
    int64_t file = TestIo::try_open(path, mode);
    if (file >= 0) files_.paths[static_cast<FileFd>(file)] = path;
    return file;
  }

 private:
  storage::test::FaultyFiles& files_;
};

class FaultyDiskBroker final : public ServedBroker {
 public:
  // An append that joins a tail makes no file call, so it would not meet the ordered fault.
  FaultyDiskBroker() { config.tail_bytes = 0; }
  ~FaultyDiskBroker() override {
    if (server != nullptr) stop();
  }
  storage::test::FaultyFiles disk;

 private:
  std::unique_ptr<pelton::test::TestIo> make_io() override { return std::make_unique<FaultyDiskIo>(disk); }
};

}  // namespace pelton::broker::test
