#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "broker/core/common/request_metrics.h"
#include "broker/core/common/response_errors.h"
#include "broker/monitoring/metrics/metric_text.h"
#include "broker/monitoring/metrics/metrics_page.h"
#include "broker/monitoring/metrics/process_stats.h"
#include "broker/monitoring/http/http_message.h"
#include "proto/messages/fetch.h"
#include "reactor/base/latency.h"

namespace pelton::broker::metrics_test {
namespace {

TEST(LatencyHistogramTest, ATimeGoesBelowTheFirstBoundThatIsNotBelowIt) {
  LatencyHistogram histogram;
  histogram.add(0);
  for (size_t bucket = 0; bucket < LatencyHistogram::kBounds; ++bucket) {
    histogram.add(LatencyHistogram::bound_ns(bucket));
    histogram.add(LatencyHistogram::bound_ns(bucket) + 1);
  }
  histogram.add(UINT64_MAX / 2);
  for (size_t bucket = 0; bucket <= LatencyHistogram::kBounds; ++bucket)
    EXPECT_EQ(histogram.count(bucket), 2u) << bucket;
}

TEST(LatencyHistogramTest, BoundsAreQuartersOfEachPowerOfTwoMicroseconds) {
  std::vector<uint64_t> first;
  for (size_t bucket = 0; bucket < 8; ++bucket) first.push_back(LatencyHistogram::bound_ns(bucket));
  EXPECT_EQ(first, (std::vector<uint64_t>{1'000, 1'250, 1'500, 1'750, 2'000, 2'500, 3'000, 3'500}));
  EXPECT_EQ(LatencyHistogram::bound_ns(LatencyHistogram::kBounds - 1), (uint64_t{1} << 25) * 1'000);
}

TEST(RequestMetricsTest, StagesAddUpToTheTotal) {
  RequestMetrics metrics;
  metrics.record(proto::ApiKey::kFetch,
                 {.received = 500, .begun = 1'000, .returned = 3'000, .answered = 10'000, .queued = 12'000}, 20'000);
  ApiMetrics fetch = metrics.sample().at(1);
  EXPECT_EQ(fetch.of(Stage::kQueue).sum_ns(), 500u);
  EXPECT_EQ(fetch.of(Stage::kLocal).sum_ns(), 2'000u);
  EXPECT_EQ(fetch.of(Stage::kRemote).sum_ns(), 7'000u);
  EXPECT_EQ(fetch.of(Stage::kResponseQueue).sum_ns(), 2'000u);
  EXPECT_EQ(fetch.of(Stage::kResponseSend).sum_ns(), 8'000u);
  EXPECT_EQ(fetch.of(Stage::kTotal).sum_ns(), 19'500u);
  EXPECT_EQ(fetch.of(Stage::kTotal).total(), 1u);
}

TEST(RequestMetricsTest, WhatIsAnsweredInsideTheHandlerWaitedForNothing) {
  RequestMetrics metrics;
  metrics.record(proto::ApiKey::kProduce, {.begun = 1'000, .returned = 3'000, .answered = 2'000, .queued = 4'000},
                 5'000);
  ApiMetrics produce = metrics.sample().at(0);
  EXPECT_EQ(produce.of(Stage::kLocal).sum_ns(), 1'000u);
  EXPECT_EQ(produce.of(Stage::kRemote).sum_ns(), 0u);
}

TEST(RequestMetricsTest, ErrorsAreCountedByApiAndCode) {
  RequestMetrics metrics;
  EXPECT_TRUE(metrics.errors().empty());
  for (int16_t error : {3, -1, 3, 32'767, -32'768}) metrics.count_error(proto::ApiKey::kFetch, error);
  std::vector<ErrorCount> errors = metrics.errors();
  ASSERT_EQ(errors.size(), 2u);  // what is no code has no series
  EXPECT_EQ(errors[0].error, -1);
  EXPECT_EQ(errors[1].error, 3);
  EXPECT_EQ(errors[1].count, 2u);
}

TEST(ResponseErrorsTest, AreFoundWhereverTheyStand) {
  proto::FetchResponse::PartitionData partitions[2];
  partitions[1].error_code = 6;
  proto::FetchResponse::FetchableTopicResponse topics[2];
  topics[1].partitions = partitions;
  proto::FetchResponse fetch;
  fetch.error_code = 70;
  fetch.responses = topics;
  std::vector<int16_t> found;
  visit_errors(fetch, [&](int16_t error) { found.push_back(error); });
  EXPECT_EQ(found, (std::vector<int16_t>{70, 6}));
}

TEST(MetricTextTest, NamesOfClientsCannotBreakALine) {
  MetricText out;
  out.gauge("kafka_groups", "Groups.");
  out.sample({{"group", "a\"b\\c\nd\x01\xff"}, {"topic", "t"}}, uint64_t{7});
  EXPECT_EQ(out.text(),
            "# HELP kafka_groups Groups.\n# TYPE kafka_groups gauge\n"
            "kafka_groups{group=\"a\\\"b\\\\c\\nd\ufffd01\ufffdff\",topic=\"t\"} 7\n");
}

TEST(MetricTextTest, BucketsOfAHistogramAreCumulative) {
  LatencyHistogram histogram;
  histogram.add(10'000);
  histogram.add(20'000);
  histogram.add(60'000'000'000);
  MetricText out;
  out.histogram("h", "H.");
  out.sample({}, histogram);
  EXPECT_NE(out.text().find("h_bucket{le=\"1.6e-05\"} 1\n"), std::string::npos) << out.text();
  EXPECT_NE(out.text().find("h_bucket{le=\"2e-05\"} 2\n"), std::string::npos);
  EXPECT_NE(out.text().find("h_bucket{le=\"+Inf\"} 3\n"), std::string::npos);
  EXPECT_NE(out.text().find("h_count 3\n"), std::string::npos);
  MetricText coarse;
  coarse.histogram("h", "H.");
  coarse.sample({}, histogram, MetricText::Buckets::kCoarse);
  EXPECT_EQ(coarse.text().find("le=\"2e-05\""), std::string::npos);
  EXPECT_NE(coarse.text().find("h_bucket{le=\"3.2e-05\"} 2\n"), std::string::npos) << coarse.text();
  EXPECT_NE(coarse.text().find("h_count 3\n"), std::string::npos);
}

TEST(HttpMessageTest, ReadsARequestWhenItsHeadIsComplete) {
  EXPECT_FALSE(parse_http("GET /metrics HTTP/1.1\r\nHost: x\r\n"));
  auto get = parse_http("GET /metrics?x=1 HTTP/1.1\r\nHost: x\r\n\r\n");
  ASSERT_TRUE(get);
  EXPECT_EQ(get->status, 200);
  EXPECT_EQ(get->request.path, "/metrics");
  EXPECT_FALSE(get->request.head);
  EXPECT_TRUE(parse_http("HEAD / HTTP/1.0\r\n\r\n")->request.head);
}

TEST(HttpMessageTest, TakesALineFeedAlone) {
  EXPECT_FALSE(parse_http("GET /ready HTTP/1.1\nHost: x\n"));
  auto get = parse_http("GET /ready HTTP/1.1\nHost: x\n\n");
  ASSERT_TRUE(get);
  EXPECT_EQ(get->status, 200);
  EXPECT_EQ(get->request.path, "/ready");
}

TEST(HttpMessageTest, RefusesUnsoundFields) {
  EXPECT_EQ(parse_http("GET / HTTP/1.1\r\nContent-Length: 0\r\n\r\n")->status, 200);
  EXPECT_EQ(parse_http("GET / HTTP/1.1\r\nContent-Length: -1\r\n\r\n")->status, 400);
  EXPECT_EQ(parse_http("GET / HTTP/1.1\r\ncontent-length:\r\n\r\n")->status, 400);
  EXPECT_EQ(parse_http("GET / HTTP/1.1\r\nHost : x\r\n\r\n")->status, 400);
  EXPECT_EQ(parse_http("GET / HTTP/1.1\r\nno colon\r\n\r\n")->status, 400);
}

TEST(HttpMessageTest, RefusesWhatItDoesNotSpeak) {
  EXPECT_EQ(parse_http("POST / HTTP/1.1\r\n\r\n")->status, 405);
  EXPECT_EQ(parse_http("GET /\r\n\r\n")->status, 400);
  EXPECT_EQ(parse_http("GET metrics HTTP/1.1\r\n\r\n")->status, 400);
  EXPECT_EQ(parse_http("\r\n\r\n")->status, 400);
  EXPECT_EQ(parse_http(std::string(kMaxHttpHead, 'a'))->status, 431);
  EXPECT_FALSE(parse_http(std::string(kMaxHttpHead - 1, 'a')));
}

TEST(ProcessStatsTest, TellsOfThisProcess) {
  ProcessStats stats = read_process_stats();
  EXPECT_GT(stats.resident_bytes, 100'000u);
  EXPECT_GE(stats.open_descriptors, 3u);
  EXPECT_GE(stats.threads, 1u);
}

TEST(MetricsPageTest, LagIsFromTheCommittedOffsetToTheHighWatermarkOfAnyShard) {
  ShardSample owner, coordinator;
  coordinator.shard = 1;
  owner.partitions.push_back({.topic = "t", .index = 3, .high_watermark = 100});
  auto& offsets = coordinator.groups.offsets[{.name = "g"}];
  offsets.push_back({"t", 3, 40});
  offsets.push_back({"t", 4, 40});   // a partition that is not there (any more)
  const ShardSample* shards[] = {&owner, &coordinator};
  EndHistories histories;
  std::string page = metrics_page(shards, {.cluster_id = "c", .node_id = 1}, histories);
  const std::string labels = R"({group="g",consumergroup="g",topic="t",partition=)";
  EXPECT_NE(page.find("kafka_consumergroup_lag" + labels + "\"3\"} 60\n"), std::string::npos);
  EXPECT_NE(page.find("kafka_consumergroup_current_offset" + labels + "\"4\"} 40\n"), std::string::npos);
  EXPECT_EQ(page.find("kafka_consumergroup_lag" + labels + "\"4\"}"), std::string::npos);
}

TEST(MetricsPageTest, GroupsAreSummedByTypeAndStateAndTransactionsAreCountedByShard) {
  ShardSample first, second;
  second.shard = 1;
  first.groups.by_status[{"consumer", "Stable"}] = {.groups = 1, .members = 2};
  second.groups.by_status[{"consumer", "Stable"}] = {.groups = 3, .members = 7};
  second.transactions = {.ids = 5, .open = 4, .commits = 3, .aborts = 2, .timeouts = 1};
  const ShardSample* shards[] = {&first, &second};
  EndHistories histories;
  std::string page = metrics_page(shards, {.cluster_id = "c", .node_id = 1}, histories);
  for (std::string_view line :
       {R"(kafka_groups_by_state{type="consumer",state="Stable"} 4)",
        R"(kafka_groups_by_state{type="classic",state="Stable"} 0)",
        R"(kafka_group_members{type="consumer",state="Stable"} 9)", R"(kafka_transactional_ids{shard="1"} 5)",
        R"(kafka_transactions_open{shard="1"} 4)", R"(kafka_transactions_committed_total{shard="1"} 3)",
        R"(kafka_transactions_aborted_total{shard="1"} 2)", R"(kafka_transactions_timed_out_total{shard="1"} 1)"}) {
    EXPECT_NE(page.find(std::string(line) + "\n"), std::string::npos) << line;
  }
}

}  // namespace
}  // namespace pelton::broker::metrics_test
