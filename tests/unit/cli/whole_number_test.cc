#include "tools/cli/rules/whole_number.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>

namespace pelton::cli {
namespace {

TEST(WholeNumber, ConvertsOnlyAnExponentOrASingleZero) {
  for (const char* text : {"604800000", "+604800000", "604800000.0", "6.048e+08", "6.048E8", "6048e5"}) {
    EXPECT_EQ(parse_whole_number(text), 604'800'000) << text;
  }
  EXPECT_EQ(parse_whole_number("-1.0"), -1);
  EXPECT_EQ(parse_whole_number("1e18"), 1'000'000'000'000'000'000);
  EXPECT_EQ(parse_whole_number("9223372036854775807"), INT64_MAX);
  for (const char* text : {"600.000", "600.00", "600.", ".0", "1.0.0", "1.5", "1.55e1", "7d", "7f", "0x10", "", "1e19",
                           "1,000", "9223372036854776000", "9.223372036854776e+18", "1.2345678901234568e+18"}) {
    EXPECT_EQ(parse_whole_number(text), std::nullopt) << text;
  }
}

TEST(WholeNumber, AdviceNamesTheNumberToWrite) {
  for (const char* text : {"7d", "7 Days", "1w", "6d24h", "P7D", "604_800_000", "604.800.000", "604,800,000",
                           "604 800 000", "604'800'000", "604\u202f800\u202f000", "604800000.00", "6.048e8"}) {
    EXPECT_EQ(number_advice("retention.ms", text), "; write 604800000") << text;
  }
  EXPECT_EQ(number_advice("retention.ms", "600.000"), "; write 600000, or 600 if the dot is a decimal point");
  EXPECT_EQ(number_advice("retention.ms", "1.5m"), "; write 90000");
  EXPECT_EQ(number_advice("log.retention.hours", "7d"), "; write 168");
  EXPECT_EQ(number_advice("retention.bytes", "1Gi"), "; write 1073741824");
  EXPECT_EQ(number_advice("producer_byte_rate", "1 MB/s"), "; write 1000000, or 1048576 for multiples of 1024");
  EXPECT_EQ(number_advice("flush.messages", "9223372036854776000"), "; write at most 9223372036854775807");
  for (const char* text : {"soon", "", "d", "1M", "1Gi", "2.5", "0.500", "1,5", "1:30", "-7d"}) {
    EXPECT_EQ(number_advice("retention.ms", text), "") << text;
  }
}

TEST(WholeNumber, ByteRatesAreIntegers) {
  EXPECT_EQ(quota_refusal("producer_byte_rate", "1.048576e+06"), "");
  EXPECT_EQ(quota_refusal("request_percentage", "12.500"), "");
  for (const char* text : {"10.000", "10d", "1.5", "0", "1Mi"}) {
    EXPECT_NE(quota_refusal("consumer_byte_rate", text), "") << text;
  }
}

}  // namespace
}  // namespace pelton::cli
