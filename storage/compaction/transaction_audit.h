// TransactionAudit: checks the transaction indexes against the markers in the log, before compaction removes anything.
// The indexes have no checksum. A wrong entry would remove committed records, and a missing entry would let aborted
// records replace committed ones.
//
// Owner: the compaction round. The plan, the transactions and the report outlive it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "storage/compaction/cleaned_transactions.h"
#include "storage/compaction/source_reader.h"

namespace pelton::storage {

class TransactionAudit {
 public:
  TransactionAudit(const CompactionPlan& plan, const CleanedTransactions& indexed, RoundReport& report);

  // Does one step of work and returns true when the audit is complete. A contradiction is reported and gives EBADMSG.
  Result<bool> run();

 private:
  // The first batch of an open transaction that the indexes call aborted, and the first that they do not.
  struct Claims {
    int64_t aborted = -1;
    int64_t committed = -1;
  };

  Status read_next();
  Status check(const proto::BatchView& batch);
  Status contradiction(int64_t offset);

  const CompactionPlan& plan_;
  const CleanedTransactions& indexed_;
  RoundReport& report_;
  std::vector<CompactionPlan::Source> sources_;
  size_t at_ = 0;
  std::unique_ptr<SourceReader> reader_;
  std::map<int64_t, Claims> open_;  // The key is the producer id.
};

}  // namespace pelton::storage
