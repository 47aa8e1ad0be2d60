#include "client/consumer/fetch_session.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "proto/messages/error_code.h"

namespace pelton::client::detail::fetch_session_test {
namespace {

constexpr Uuid kFirstId{{1}}, kSecondId{{2}};

// Returns the next request as "ID/EPOCH", followed by "PARTITION@OFFSET" and "-PARTITION" for forgotten partitions.
std::string next_request(FetchSession& session) {
  proto::FetchRequest request;
  session.build(request, session.max_version(), 1);
  std::string text = std::to_string(request.session_id) + "/" + std::to_string(request.session_epoch);
  for (const auto& topic : request.topics) {
    for (const auto& entry : topic.partitions) {
      text +=
          " " + std::string(topic.topic) + std::to_string(entry.partition) + "@" + std::to_string(entry.fetch_offset);
    }
  }
  for (const auto& topic : request.forgotten_topics_data) {
    for (int32_t partition : topic.partitions) text += " -" + std::string(topic.topic) + std::to_string(partition);
  }
  return text;
}

FetchSession established() {
  FetchSession session;
  session.set({"a", 0}, {kFirstId, {5}});
  session.set({"a", 1}, {kFirstId, {6}});
  session.set({"b", 0}, {kSecondId, {7}});
  EXPECT_EQ(next_request(session), "0/0 a0@5 a1@6 b0@7");
  EXPECT_TRUE(session.on_response(0, 9));
  return session;
}

TEST(FetchSession, SendsOnlyChanges) {
  FetchSession session = established();
  EXPECT_EQ(next_request(session), "9/1");
  session.on_response(0, 9);
  session.set({"a", 1}, {kFirstId, {8}});
  session.remove({"b", 0});
  session.remove({"a", 0});
  session.set({"a", 0}, {kFirstId, {5}});
  session.set({"a", 2}, {kFirstId, {0}});
  session.remove({"a", 2});
  EXPECT_EQ(next_request(session), "9/2 a1@8 -b0");
  EXPECT_FALSE(session.find("", kSecondId, 0));
}

TEST(FetchSession, FindsWhatWasSentAlthoughTheTargetHasChanged) {
  FetchSession session = established();
  session.set({"a", 1}, {kFirstId, {100}});
  EXPECT_EQ(session.find("", kFirstId, 1)->target.position.offset, 6);
  EXPECT_FALSE(session.find("", kFirstId, 2));
  EXPECT_FALSE(session.find("a", Uuid{{3}}, 0));
}

TEST(FetchSession, ErrorsLeadToAFullRequest) {
  using proto::ErrorCode;
  for (ErrorCode code : {ErrorCode::kFetchSessionIdNotFound, ErrorCode::kInvalidFetchSessionEpoch,
                         ErrorCode::kFetchSessionTopicIdError}) {
    FetchSession session = established();
    session.remove({"a", 1});
    next_request(session);
    EXPECT_FALSE(session.on_response(proto::wire(code), 0));
    EXPECT_EQ(next_request(session), code == ErrorCode::kFetchSessionIdNotFound ? "0/0 a0@5 b0@7" : "9/0 a0@5 b0@7");
    session.on_response(0, 11);
    EXPECT_EQ(next_request(session), "11/1");
  }
}

TEST(FetchSession, RotatesWhenTheBrokerDeclinesASession) {
  FetchSession session = established();
  session.reset();
  next_request(session);
  EXPECT_TRUE(session.on_response(0, 0));
  session.note_served({"a", 0});
  EXPECT_EQ(next_request(session), "0/0 a1@6 b0@7 a0@5");
}

TEST(FetchSession, NewTopicIdReplacesTheSession) {
  FetchSession session = established();
  session.remove({"b", 0});
  session.set({"b", 0}, {Uuid{{3}}, {0}});
  EXPECT_EQ(next_request(session), "9/0 a0@5 a1@6 b0@0");
  EXPECT_FALSE(session.find("", kSecondId, 0));
}

TEST(FetchSession, UsesNamesWhileATopicHasNoId) {
  FetchSession session = established();
  session.set({"c", 0}, {Uuid{}, {1}});
  EXPECT_EQ(session.max_version(), 12);
  EXPECT_EQ(next_request(session), "9/0 a0@5 a1@6 b0@7 c0@1");
  EXPECT_TRUE(session.find("a", {}, 1));
  session.remove({"c", 0});
  EXPECT_EQ(session.max_version(), proto::FetchRequest::kMaxVersion);
}

}  // namespace
}  // namespace pelton::client::detail::fetch_session_test
