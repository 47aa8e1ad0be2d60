// Builds the request for a RemoteBatch, and stores the results of its response in the batch.
#pragma once

#include "broker/coordinator/transaction/remote_queue.h"
#include "proto/messages/add_partitions_to_txn.h"
#include "proto/messages/write_txn_markers.h"
#include "proto/wire/arena.h"

namespace pelton::broker::transaction {

// The request points into the batch and the arena.
void build_request(const RemoteBatch& batch, proto::Arena& arena, proto::AddPartitionsToTxnRequest& request);
void build_request(const RemoteBatch& batch, proto::Arena& arena, proto::WriteTxnMarkersRequest& request);
// Adds Pelton's own fields to the numbered markers of a request that was built from this batch.
void add_marker_identities(const RemoteBatch& batch, proto::Arena& arena, proto::WriteTxnMarkersRequest& request);

// Results that belong to no call are ignored.
void read_response(const proto::AddPartitionsToTxnResponse& response, RemoteBatch& batch);
void read_response(const proto::WriteTxnMarkersResponse& response, RemoteBatch& batch);

}  // namespace pelton::broker::transaction
