#include "tests/unit/broker/group/group_fixture.h"

namespace pelton::broker::group::group_offsets_test {
namespace {

class OffsetsTest : public GroupTest {
 protected:
  struct Commit {
    std::string group = "g";
    int32_t generation = -1;
    std::string member_id;
    std::optional<std::string> instance_id;
    int64_t retention_ms = -1;
    int16_t version = 10;
    std::string topic = "t";
    int32_t partition = 0;
    int64_t offset = 7;
    std::string metadata;
  };
  ErrorCode commit_offset(const Commit& args, Done& done) {
    OffsetCommitPartition partition{.topic = args.topic,
                                    .topic_id = {},
                                    .partition = args.partition,
                                    .offset = args.offset,
                                    .leader_epoch = 3,
                                    .metadata = args.metadata,
                                    .error_code = &partition_error};
    OffsetCommit commit{.version = args.version,
                        .group_id = args.group,
                        .generation = args.generation,
                        .member_id = args.member_id,
                        .instance_id = args.instance_id,
                        .retention_ms = args.retention_ms,
                        .partitions = {&partition, 1}};
    return coordinator->commit_offsets(commit, done);
  }
  ErrorCode commit_and_store(const Commit& args) {
    Done done;
    ErrorCode error = commit_offset(args, done);
    commit();
    if (error == ErrorCode::kNone) {
      EXPECT_EQ(done.result, ErrorCode::kNone);
    }
    return error;
  }
  std::optional<int64_t> offset(int32_t partition = 0, std::string_view topic = "t") {
    const CommittedOffset* found = coordinator->offsets().find("g", topic, partition);
    return found == nullptr ? std::nullopt : std::optional(found->offset);
  }
  std::optional<int64_t> visible(std::string_view group = "g") {
    const CommittedOffset* found = coordinator->committed_offsets().find(group, "t", 0);
    return found == nullptr ? std::nullopt : std::optional(found->offset);
  }
  std::string listed() {
    std::string ids;
    for (auto entry = coordinator->next_list_entry({}); entry; entry = coordinator->next_list_entry(entry->id)) {
      if (entry->status) ids += entry->id;
    }
    return ids;
  }
  void expire() {
    coordinator->expire_offsets();
    pass_ms(3);
  }
  int16_t partition_error = -1;
};

TEST_F(OffsetsTest, AnswerIsHeldUntilTheOffsetIsCommitted) {
  Done done;
  EXPECT_EQ(commit_offset({}, done), ErrorCode::kNone);
  EXPECT_FALSE(done.result);
  end_turn();
  EXPECT_FALSE(done.result);
  log->commit();
  EXPECT_EQ(done.result, ErrorCode::kNone);
  EXPECT_EQ(partition_error, 0);
  EXPECT_EQ(offset(), 7);
  EXPECT_EQ(state(), GroupState::kEmpty);  // a simple group
  EXPECT_FALSE(groups().find("g")->protocol_type());
}

TEST_F(OffsetsTest, WhatIsReadWaitsForWhatIsPending) {
  Done committed, read, later;
  commit_offset({}, committed);
  runtime->after_pending(read);
  end_turn();
  runtime->after_pending(later);
  EXPECT_FALSE(read.result);
  EXPECT_FALSE(later.result);
  log->commit();
  EXPECT_EQ(read.result, ErrorCode::kNone);
  EXPECT_EQ(later.result, ErrorCode::kNone);
  Done at_once;
  runtime->after_pending(at_once);
  EXPECT_EQ(at_once.result, ErrorCode::kNone);
}

TEST_F(OffsetsTest, EventsOfATurnShareABatch) {
  Done a, b;
  commit_offset({.partition = 0}, a);
  commit_offset({.partition = 1, .offset = 8}, b);
  EXPECT_EQ(log->uncommitted(), 0u);
  end_turn();
  EXPECT_EQ(log->uncommitted(), 1u);
  log->commit();
  EXPECT_EQ(a.result, ErrorCode::kNone);
  EXPECT_EQ(b.result, ErrorCode::kNone);
  EXPECT_EQ(disk.next_offset, 2);
}

TEST_F(OffsetsTest, OffsetsAndGroupsSurviveARestart) {
  std::string a = stable_group({.protocols = {{"range", "sub"}}});
  commit_and_store({.generation = 1, .member_id = a, .offset = 41, .metadata = "note"});
  commit_and_store({.generation = 1, .member_id = a, .topic = "u", .partition = 2, .offset = 5});
  start();
  const CommittedOffset* found = coordinator->offsets().find("g", "t", 0);
  ASSERT_NE(found, nullptr);
  EXPECT_EQ(found->offset, 41);
  EXPECT_EQ(found->metadata, "note");
  EXPECT_EQ(found->leader_epoch, 3);
  EXPECT_EQ(offset(2, "u"), 5);
  ClassicGroup* group = groups().find("g");
  ASSERT_NE(group, nullptr);
  EXPECT_EQ(group->state(), GroupState::kStable);
  EXPECT_EQ(group->generation(), 1);
  EXPECT_EQ(group->leader(), a);
  EXPECT_EQ(group->protocol_type(), "consumer");
  EXPECT_EQ(group->protocol_name(), "range");
  ASSERT_NE(group->member(a), nullptr);
  EXPECT_EQ(as_text(group->member(a)->metadata("range")), "sub");
  EXPECT_EQ(as_text(group->member(a)->assignment), "a1");
  EXPECT_EQ(group->member(a)->client_host, "/127.0.0.1");
  EXPECT_EQ(group->member(a)->session_timeout_ms, 10'000);
  EXPECT_EQ(group->member(a)->rebalance_timeout_ms, 60'000);
  // Sessions begin anew.
  pass_ms(9'000);
  EXPECT_EQ(heartbeat(a, 1), ErrorCode::kNone);
  pass_ms(10'001);
  EXPECT_EQ(state(), GroupState::kEmpty);
}

TEST_F(OffsetsTest, UncommittedOffsetsAreGoneAfterARestart) {
  commit_and_store({.offset = 1});
  Done done;
  commit_offset({.offset = 2}, done);
  end_turn();
  EXPECT_EQ(offset(), 2);
  start();
  EXPECT_EQ(done.result, ErrorCode::kNotCoordinator);
  EXPECT_EQ(offset(), 1);
}

TEST_F(OffsetsTest, FailedWriteTakesTheStateBack) {
  std::string a = stable_group();
  commit_and_store({.generation = 1, .member_id = a, .offset = 1});
  Done done, read;
  commit_offset({.generation = 1, .member_id = a, .offset = 2}, done);
  end_turn();
  runtime->after_pending(read);
  Joined& waiting = join_dynamic();
  log->fail(ErrorCode::kKafkaStorageError);
  EXPECT_EQ(done.result, ErrorCode::kNotCoordinator);
  EXPECT_EQ(read.result, ErrorCode::kNotCoordinator);
  EXPECT_EQ(waiting.error, ErrorCode::kNotCoordinator);
  EXPECT_EQ(runtime->error(), ErrorCode::kCoordinatorLoadInProgress);
  ASSERT_TRUE(reload_wanted);
  load();
  EXPECT_EQ(runtime->error(), ErrorCode::kNone);
  EXPECT_EQ(offset(), 1);
  EXPECT_EQ(state(), GroupState::kStable);
}

TEST_F(OffsetsTest, AppendThatIsRefusedTakesTheStateBack) {
  commit_and_store({.offset = 1});
  log->next_append = ErrorCode::kNotLeaderOrFollower;
  Done done;
  commit_offset({.offset = 2}, done);
  EXPECT_FALSE(done.result);
  end_turn();
  EXPECT_EQ(done.result, ErrorCode::kNotCoordinator);
  ASSERT_TRUE(reload_wanted);
  load();
  EXPECT_EQ(offset(), 1);
}

TEST_F(OffsetsTest, TooFewReplicasRejectWritesAndKeepTheState) {
  commit_and_store({.offset = 1});
  log->too_few_replicas = true;
  Done done;
  commit_offset({.offset = 2}, done);
  end_turn();
  EXPECT_EQ(done.result, ErrorCode::kCoordinatorNotAvailable);
  ASSERT_EQ(runtime->error(), ErrorCode::kNone);
  EXPECT_EQ(coordinator->delete_group("g"), ErrorCode::kCoordinatorNotAvailable);
  EXPECT_EQ(offset(), 1);
  EXPECT_EQ(log->uncommitted(), 0u);
}

TEST_F(OffsetsTest, TooFewReplicasRejectANewGroupAndPauseExpiry) {
  commit_and_store({.retention_ms = 1});
  log->too_few_replicas = true;
  EXPECT_EQ(join({.group = "new"}).error, ErrorCode::kCoordinatorNotAvailable);
  pass_ms(2);
  expire();
  EXPECT_EQ(log->uncommitted(), 0u);
  EXPECT_EQ(listed(), "g");
  log->too_few_replicas = false;
  pass_ms(1'010);
  EXPECT_EQ(offset(), std::nullopt);
}

TEST_F(OffsetsTest, ReadsSeeOnlyCommittedRecords) {
  for (const char* group : {"a", "g", "z"}) commit_and_store({.group = group, .offset = 1});
  Done replaced, added, created, other;
  commit_offset({.offset = 2}, replaced);
  commit_offset({.topic = "u"}, added);
  commit_offset({.group = "new"}, created);
  ASSERT_EQ(coordinator->delete_group("z"), ErrorCode::kNone);
  end_turn();
  EXPECT_EQ(listed(), "agz");
  for (const char* group : {"a", "g", "z"}) {
    EXPECT_EQ(visible(group), 1);
    TopicOffsets copy;
    const TopicOffsets& all = *coordinator->committed_offsets().find(group, copy);
    EXPECT_EQ(all.size(), 1u);
    EXPECT_EQ(all.at("t").at(0).offset, 1);
  }
  EXPECT_EQ(visible("new"), std::nullopt);
  EXPECT_FALSE(coordinator->type_is_committed("z"));
  EXPECT_EQ(coordinator->committed_offsets().last_position("a"), -1);
  coordinator->confirm_description("a", other);
  EXPECT_EQ(other.result, ErrorCode::kNone);
  EXPECT_FALSE(runtime->stalled());
  pass_ms(5'010);
  EXPECT_TRUE(runtime->stalled());
  log->commit();
  EXPECT_EQ(listed(), "agnew");
  EXPECT_EQ(visible(), 2);
  EXPECT_EQ(visible("z"), std::nullopt);
}

TEST_F(OffsetsTest, AnOffsetIsUnstableUntilItsMarkerIsCommitted) {
  commit_and_store({.offset = 1});
  OffsetCommitPartition partition{.topic = "t", .offset = 2, .error_code = &partition_error};
  Done written, marked;
  coordinator->commit_offsets({.group_id = "g", .partitions = {&partition, 1}, .producer = {{7, 0}}}, written);
  commit();
  coordinator->complete_transaction({.producer_id = 7, .producer_epoch = 0, .commit = true}, marked);
  EXPECT_EQ(visible(), 1);
  EXPECT_TRUE(coordinator->committed_offsets().is_unstable("g", "t", 0));
  commit();
  EXPECT_EQ(visible(), 2);
  EXPECT_FALSE(coordinator->committed_offsets().is_unstable("g", "t", 0));
}

TEST_F(OffsetsTest, AFullDiskKeepsTheStateAndTheOrderOfRecords) {
  std::string member = stable_group();
  commit_and_store({.group = "a", .offset = 1});
  log->errors_are_temporary = true;
  Done rolled_back, behind, rejected;
  commit_offset({.group = "a", .offset = 2}, rolled_back);
  end_turn();
  commit_offset({.group = "a", .offset = 3}, behind);
  log->fail(ErrorCode::kKafkaStorageError);
  commit_offset({.group = "a", .offset = 4}, rejected);
  log->next_append = ErrorCode::kKafkaStorageError;
  pass_ms(300);
  for (const Done* done : {&rolled_back, &behind, &rejected}) EXPECT_EQ(done->result, ErrorCode::kNotCoordinator);
  EXPECT_FALSE(reload_wanted);
  EXPECT_EQ(log->uncommitted(), 0u);
  EXPECT_EQ(visible("a"), 1);
  EXPECT_EQ(heartbeat(member, 1), ErrorCode::kNone);
  pass_ms(300);
  log->commit();
  EXPECT_EQ(visible("a"), 3);
  EXPECT_EQ(runtime->write_error(), ErrorCode::kNone);
  start();
  EXPECT_EQ(visible("a"), 3);
}

TEST_F(OffsetsTest, HeldBatchesEndWithAFailedLog) {
  commit_and_store({.offset = 1});
  log->errors_are_temporary = true;
  log->next_append = ErrorCode::kKafkaStorageError;
  Done done;
  commit_offset({.offset = 2}, done);
  end_turn();
  log->errors_are_temporary = false;
  log->next_append = ErrorCode::kKafkaStorageError;
  pass_ms(300);
  ASSERT_TRUE(reload_wanted);
  load();
  EXPECT_EQ(offset(), 1);
  EXPECT_EQ(runtime->write_error(), ErrorCode::kNone);
}

TEST_F(OffsetsTest, BatchesOfStalledReplicationAreBounded) {
  RecordBuffer records;
  add_offset_commit(records, "g", "t", 0, {.offset = 5, .metadata = std::string(30'000, 'm')});
  for (size_t bytes = 0; bytes < CoordinatorPartition::kMaxUncommittedBytes; bytes += 30'000) {
    runtime->write_each(records);
  }
  end_turn();
  EXPECT_EQ(runtime->error(), ErrorCode::kCoordinatorLoadInProgress);
  commit();
  EXPECT_EQ(runtime->error(), ErrorCode::kNone);
}

TEST_F(OffsetsTest, NewCoordinatorGivesItsCatalogTimeToLearnOfATopic) {
  config.catalog_may_lag = true;
  config.offsets_retention_check_interval_ms = 100;
  commit_and_store({.topic = "new"});
  commit_and_store({.topic = "deleted"});
  start();
  pass_ms(50);
  topics["new"] = Uuid();
  pass_ms(100);
  EXPECT_EQ(offset(0, "new"), 7);
  EXPECT_EQ(offset(0, "deleted"), std::nullopt);
}

TEST_F(OffsetsTest, ReloadWaitsForWritesThatAreStillOut) {
  Done a, b;
  commit_offset({.offset = 1}, a);
  end_turn();
  log->next_append = ErrorCode::kKafkaStorageError;
  commit_offset({.offset = 2}, b);
  end_turn();
  EXPECT_EQ(a.result, ErrorCode::kNotCoordinator);
  EXPECT_EQ(b.result, ErrorCode::kNotCoordinator);
  EXPECT_FALSE(reload_wanted);
  log->commit();
  EXPECT_TRUE(reload_wanted);
  load();
  EXPECT_EQ(offset(), 1);
}

TEST_F(OffsetsTest, LogThatCannotBeReadFailsTheCoordinator) {
  commit_and_store({});
  runtime->unload(ErrorCode::kNotCoordinator);
  log->fail_reads = true;
  load();
  EXPECT_EQ(runtime->state(), CoordinatorPartition::State::kFailed);
  EXPECT_EQ(runtime->error(), ErrorCode::kNotCoordinator);
  EXPECT_NE(runtime->failure().find("reading at offset 0"), std::string::npos);
}

TEST_F(OffsetsTest, DamagedBatchIsPassedOver) {
  commit_and_store({.offset = 1});
  commit_and_store({.offset = 2});
  commit_and_store({.partition = 1, .offset = 3});
  disk.batches[1][70] ^= 1;
  runtime->unload(ErrorCode::kNotCoordinator);
  load();
  EXPECT_EQ(runtime->state(), CoordinatorPartition::State::kActive);
  EXPECT_EQ(offset(), 1);
  EXPECT_EQ(offset(1), 3);
  EXPECT_EQ(runtime->passed_over(), 1u);
  EXPECT_EQ(runtime->first_passed_over().find("at offset 1: "), 0u) << runtime->first_passed_over();
}

TEST_F(OffsetsTest, DamagedHeaderLeadsToNoOtherPlace) {
  commit_and_store({.offset = 1});
  commit_and_store({.offset = 2});
  disk.batches[0][23] = 0x7F;  // the last offset is far behind the log's end
  runtime->unload(ErrorCode::kNotCoordinator);
  load();
  EXPECT_EQ(runtime->state(), CoordinatorPartition::State::kActive);
  EXPECT_EQ(offset(), 2);
  EXPECT_EQ(runtime->passed_over(), 1u);
}

TEST_F(OffsetsTest, RecordsThatCannotBeReadArePassedOver) {
  commit_and_store({.offset = 1});
  struct Foreign {
    std::optional<std::string> key;
    std::optional<std::string> value;
  };
  const Foreign foreign[] = {
      {std::nullopt, "v"},                         // no key
      {"", "v"},                                   // no type
      {std::string("\0", 1), "v"},                 // half a type
      {std::string("\0\1", 2), "v"},              // an offset's, without its fields
      {std::string("\0\2", 2) + "\x7F", "v"},     // a group's, of a length beyond it
      {"plain text", "v"},                         // an unknown type: none of these, and no error
      {std::string("\0\2\0\1g", 5), std::string("\0\0x", 3)},  // a group's, with a value that is cut
  };
  for (const Foreign& each : foreign) {
    proto::BatchBuilder builder;
    auto bytes = [](const std::optional<std::string>& text) {
      return text ? std::optional<Bytes>(as_bytes(*text)) : std::nullopt;
    };
    builder.append(1, bytes(each.key), bytes(each.value));
    std::vector<uint8_t> batch;
    ASSERT_TRUE(builder.build(batch));
    proto::set_base_offset(batch, disk.next_offset);
    disk.next_offset = proto::BatchView(batch).next_offset();
    disk.batches.push_back(std::move(batch));
  }
  start();
  EXPECT_EQ(runtime->state(), CoordinatorPartition::State::kActive);
  EXPECT_EQ(runtime->passed_over(), std::size(foreign) - 1);
  EXPECT_EQ(runtime->first_passed_over(), "at offset 1: the record has no key");
  EXPECT_EQ(offset(), 1);
  commit_and_store({.offset = 5});
  EXPECT_EQ(offset(), 5);
}

TEST_F(OffsetsTest, LoadingGoesInSlices) {
  for (int i = 0; i < 10; ++i) commit_and_store({.partition = i});
  runtime->unload(ErrorCode::kNotCoordinator);
  ASSERT_TRUE(runtime->start_loading());
  EXPECT_EQ(runtime->error(), ErrorCode::kCoordinatorLoadInProgress);
  int slices = 1;
  for (size_t budget = 1; !runtime->load_slice(budget); budget = 1) ++slices;
  EXPECT_EQ(slices, 10);
  EXPECT_EQ(offset(9), 7);
}

TEST_F(OffsetsTest, TooManyWaitingEventsAreTurnedAway) {
  std::vector<Done> all(CoordinatorPartition::kMaxPending);
  for (Done& done : all) commit_offset({}, done);
  EXPECT_EQ(runtime->error(), ErrorCode::kCoordinatorLoadInProgress);
  EXPECT_EQ(runtime->load_error(), ErrorCode::kNone) << "heartbeats go on";
  commit();
  EXPECT_EQ(all.back().result, ErrorCode::kNone);
  EXPECT_EQ(runtime->error(), ErrorCode::kNone);
}

TEST_F(OffsetsTest, CommitsAreNotWaitedForForEver) {
  Done early, late, after;
  commit_offset({.partition = 0}, early);
  end_turn();
  pass_ms(3'000);
  commit_offset({.partition = 1}, late);
  end_turn();
  runtime->after_pending(after);
  pass_ms(2'010);
  EXPECT_EQ(early.result, ErrorCode::kCoordinatorNotAvailable);
  EXPECT_FALSE(late.result);
  pass_ms(3'000);
  EXPECT_EQ(late.result, ErrorCode::kCoordinatorNotAvailable);
  EXPECT_EQ(after.result, ErrorCode::kCoordinatorNotAvailable);
  EXPECT_EQ(runtime->error(), ErrorCode::kNone);
  log->commit();  // in the end
  EXPECT_EQ(offset(0), 7);
  start();
  EXPECT_EQ(offset(0), 7);
  EXPECT_EQ(offset(1), 7);
}

// Of a write that nobody waited for, or whose waiters were told already.
TEST_F(OffsetsTest, NorIsAWriteThatOthersCaused) {
  Done first, second;
  commit_offset({.partition = 0}, first);
  end_turn();
  pass_ms(5'010);
  ASSERT_EQ(first.result, ErrorCode::kCoordinatorNotAvailable);
  runtime->after_pending(second);
  pass_ms(4'000);
  EXPECT_FALSE(second.result);
  pass_ms(1'010);
  EXPECT_EQ(second.result, ErrorCode::kCoordinatorNotAvailable);
}

TEST_F(OffsetsTest, RecordsAreCompressedAsConfigured) {
  write_options.codec = proto::Codec::kZstd;
  start();
  commit_and_store({.metadata = std::string(4'000, 'm')});
  ASSERT_EQ(disk.batches.size(), 1u);
  EXPECT_EQ(proto::BatchView(disk.batches[0]).codec(), proto::Codec::kZstd);
  EXPECT_LT(disk.batches[0].size(), 1'000u);
  start();
  EXPECT_EQ(coordinator->offsets().find("g", "t", 0)->metadata.size(), 4'000u);
}

TEST_F(OffsetsTest, CommitThatFitsInNoBatchIsRefused) {
  commit_and_store({.offset = 1});
  log->max_batch = 100;
  Done done;
  EXPECT_EQ(commit_offset({.offset = 2, .metadata = std::string(100, 'm')}, done),
            ErrorCode::kUnknownServerError);
  end_turn();
  EXPECT_FALSE(done.result);
  EXPECT_EQ(offset(), 1);
  EXPECT_FALSE(reload_wanted);
}

TEST_F(OffsetsTest, MembershipIsCheckedBeforeACommit) {
  EXPECT_EQ(commit_and_store({.generation = 1, .member_id = "x", .version = 9}),
            ErrorCode::kGroupIdNotFound);
  EXPECT_EQ(commit_and_store({.generation = 1, .member_id = "x", .version = 8}),
            ErrorCode::kIllegalGeneration);
  std::string a = stable_group();
  EXPECT_EQ(commit_and_store({}),
            ErrorCode::kUnknownMemberId);  // no member, and the group is not empty
  EXPECT_EQ(commit_and_store({.generation = 1, .member_id = "x"}), ErrorCode::kUnknownMemberId);
  EXPECT_EQ(commit_and_store({.generation = 2, .member_id = a}), ErrorCode::kIllegalGeneration);
  EXPECT_EQ(commit_and_store({.generation = 1, .member_id = a, .instance_id = "i"}),
            ErrorCode::kUnknownMemberId);
  EXPECT_EQ(commit_and_store({.generation = 1, .member_id = a}), ErrorCode::kNone);
  join_dynamic();
  EXPECT_EQ(commit_and_store({.generation = 1, .member_id = a}),
            ErrorCode::kNone);  // before revoking
  join({.member_id = a});
  EXPECT_EQ(state(), GroupState::kCompletingRebalance);
  EXPECT_EQ(commit_and_store({.generation = 2, .member_id = a}), ErrorCode::kRebalanceInProgress);
}

TEST_F(OffsetsTest, FencedStaticMemberCannotCommit) {
  std::string old_id = stable_group({.instance_id = "one"});
  join({.instance_id = "one"});
  commit();
  EXPECT_EQ(commit_and_store({.generation = 1, .member_id = old_id, .instance_id = "one"}),
            ErrorCode::kFencedInstanceId);
}

TEST_F(OffsetsTest, CommitKeepsTheSessionAlive) {
  std::string a = stable_group({.session_ms = 6'000});
  for (int i = 0; i < 3; ++i) {
    pass_ms(5'000);
    ASSERT_EQ(commit_and_store({.generation = 1, .member_id = a}), ErrorCode::kNone);
  }
  EXPECT_EQ(heartbeat(a, 1), ErrorCode::kNone);
}

TEST_F(OffsetsTest, MetadataHasALimitInCharacters) {
  config.offset_metadata_max_bytes = 4;
  EXPECT_EQ(commit_and_store({.metadata = "12345"}), ErrorCode::kNone);
  EXPECT_EQ(partition_error, proto::wire(ErrorCode::kOffsetMetadataTooLarge));
  EXPECT_EQ(offset(), std::nullopt);
  EXPECT_EQ(commit_and_store({.metadata = "\xC3\xA4\xC3\xA4\xC3\xA4\xC3\xA4"}), ErrorCode::kNone);
  EXPECT_EQ(partition_error, 0);
  EXPECT_EQ(offset(), 7);
}

TEST_F(OffsetsTest, OffsetsOfASimpleGroupExpireAfterTheirCommit) {
  config.offsets_retention_ms = 60'000;
  config.offsets_retention_check_interval_ms = 10'000;
  start();
  commit_and_store({.partition = 0});
  pass_ms(40'000);
  commit_and_store({.partition = 1});
  pass_ms(30'001);
  commit();
  EXPECT_EQ(offset(0), std::nullopt);
  EXPECT_EQ(offset(1), 7);
  pass_ms(40'000);
  commit();
  EXPECT_EQ(offset(1), std::nullopt);
  EXPECT_EQ(groups().find("g"), nullptr);
  start();
  EXPECT_EQ(groups().find("g"), nullptr);
  EXPECT_EQ(offset(1), std::nullopt);
}

TEST_F(OffsetsTest, OffsetsOfAGroupWithMembersStayUntilItIsEmptyLongEnough) {
  config.offsets_retention_ms = 60'000;
  std::string a = stable_group({.session_ms = 10'000});
  commit_and_store({.generation = 1, .member_id = a});
  for (int i = 0; i < 20; ++i) {
    pass_ms(5'000);
    heartbeat(a, 1);
  }
  expire();
  EXPECT_EQ(offset(), 7);
  leave(a);
  commit();
  pass_ms(58'990);
  expire();
  EXPECT_EQ(offset(), 7);
  pass_ms(1'010);
  expire();
  EXPECT_EQ(offset(), std::nullopt);
  EXPECT_EQ(groups().find("g"), nullptr);
}

TEST_F(OffsetsTest, ExpiryOfOldClientsIsKept) {
  commit_and_store({.retention_ms = 5'000, .version = 4});
  start();
  EXPECT_EQ(offset(), 7);
  pass_ms(4'990);
  expire();
  EXPECT_EQ(offset(), 7);
  pass_ms(10);
  expire();
  EXPECT_EQ(offset(), std::nullopt);
}

TEST_F(OffsetsTest, ARetentionWithoutEndNeverExpires) {
  commit_and_store({.retention_ms = INT64_MAX, .version = 4});
  pass_ms(10'000);
  expire();
  EXPECT_EQ(offset(), 7);
}

TEST_F(OffsetsTest, DeletedTopicsLoseTheirOffsets) {
  commit_and_store({.topic = "t"});
  commit_and_store({.topic = "u"});
  topics.erase("t");
  coordinator->topics_deleted();
  pass_ms(2);
  commit();
  EXPECT_EQ(offset(0, "t"), std::nullopt);
  EXPECT_EQ(offset(0, "u"), 7);
  start();
  EXPECT_EQ(offset(0, "t"), std::nullopt);
  EXPECT_EQ(offset(0, "u"), 7);
}

TEST_F(OffsetsTest, ManyTombstonesAreSpreadOverBatches) {
  for (int i = 0; i < 50; ++i) commit_and_store({.partition = i});
  log->max_batch = 400;
  topics.erase("t");
  coordinator->topics_deleted();
  pass_ms(2);
  EXPECT_GE(log->uncommitted(), 4u);
  log->commit();
  start();
  EXPECT_EQ(coordinator->offsets().find("g"), nullptr);
}

}  // namespace
}  // namespace pelton::broker::group::group_offsets_test
