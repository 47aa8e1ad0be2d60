#include "tools/cli/rules/offset_csv.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <utility>

namespace pelton::cli {
namespace {

// Returns the offsets in Apache Kafka's form, or the error.
std::string reread_csv(std::string_view text, std::string_view group = "g") {
  const auto saved = parse_offset_csv(text, group, "f");
  if (!saved) return saved.error().message();
  std::string csv;
  for (const auto& [partition, row] : *saved) csv += offset_csv_row(partition, row.offset);
  return csv;
}

TEST(OffsetCsv, ReadsTheFormsOfKafkaAndOfSpreadsheets) {
  for (const char* text : {
           "007,1,9007199254740993\norders,0,5\n\n",
           "g,007,1,9007199254740993\nother,orders,0,6\ng,orders,0,5",
           "\"007\",\"1\",\"9007199254740993\"\r\n\r\n \"orders\" , 0 , 5 \r\n",
           "sep=;\r\nTopic;Partition;Offset;\r\n007;1;9007199254740993;\r\n;;;\r\norders;0;5;\r\n",
           "007\t1\t9007199254740993\rorders\t0\t5.0\r",
           "NEW-OFFSET,PARTITION,GROUP,TOPIC\n9007199254740993,1,g,007\n5,0,g,orders\n",
           "topic,partition,offset\norders,0,5\ntopic,partition,offset\n007,1,9007199254740993\norders,0,5\n",
       }) {
    EXPECT_EQ(reread_csv(text), "007,1,9007199254740993\norders,0,5\n") << text;
  }
}

TEST(OffsetCsv, KeepsTheNamesOfGroups) {
  EXPECT_EQ(reread_csv("\" a,\"\"b\"\"\n\",t,0,1\n", " a,\"b\"\n"), "t,0,1\n");
  EXPECT_EQ(reread_csv("a;b,t,0,1\n", "a;b"), "t,0,1\n");
  EXPECT_EQ(reread_csv("a,b;t;0;1\n", "a,b"), "t,0,1\n");
  EXPECT_EQ(reread_csv("offset,topic,0,1\n", "offset"), "topic,0,1\n");
}

TEST(OffsetCsv, NamesTheLineAndTheCause) {
  for (const auto& [text, start] : {
           std::pair{"t,0,5\r\n\r\nt,1,1.23E+11", "f:3: the offset '1.23E+11' has an exponent"},
           {"t;0;1,23E+11", "f:1: the offset '1,23E+11' has an exponent"},
           {"g,t,0,5\nother,t,0,1e3", "f:2: the offset '1e3' has an exponent"},
           {"t,0,\"1,234,567\"", "f:1: the offset must be an integer"},
           {"t;0;1.234", "f:1: the offset must be an integer"},
           {"t,0,-1", "f:1: the offset must be an integer"},
           {"t,0,9223372036854775808", "f:1: the offset must be an integer"},
           {"t,2147483648,0", "f:1: the partition must be an integer"},
           {"t,0,5\nt,1,", "f:2: expected 3 values, but found 2"},
           {"t,0,5\nt,1,1,234", "f:2: expected 3 values, but found 4"},
           {"g,t,0,5\n,t,1,5", "f:2: the group is empty"},
           {"\"a\nb\",t,0,5\n\"g,t,0,5\n", "f:3: a quote is not closed"},
           {"t,0,5\nt,0,6", "f:2: partition 0 of topic 't' has another offset in line 1"},
           {"Gruppe,topic,partition,offset\nother,t,0,5", "f:1: a heading must name"},
           {"other,t,0,5", "f has no offsets of group 'g', only of others such as 'other'"},
           {"topic,partition,offset\n", "f has no offsets;"},
           {"", "f has no offsets;"},
       }) {
    EXPECT_TRUE(reread_csv(text).starts_with(start)) << text << " gave " << reread_csv(text);
  }
}

}  // namespace
}  // namespace pelton::cli
