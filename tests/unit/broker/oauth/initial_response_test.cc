#include "broker/security/oauth/initial_response.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>

namespace pelton::broker::oauth::initial_response_test {
namespace {

// In `message`, "|" represents the separator 0x01. The result is "<authorization id>/<token>".
std::string parse(std::string message) {
  std::ranges::replace(message, '|', '\x01');
  auto parsed = parse_initial_response(message);
  return parsed ? parsed->authorization_id + "/" + std::string(parsed->token) : "rejected";
}

TEST(InitialResponse, ParsesTheExampleOfRfc7628) {
  EXPECT_EQ(parse("n,a=user@example.com,|host=server.example.com|port=143|"
                  "auth=Bearer vF9dft4qmTc2Nvb3RlckBhbHRhdmlzdGEuY29tCg==||"),
            "user@example.com/vF9dft4qmTc2Nvb3RlckBhbHRhdmlzdGEuY29tCg==");
}

TEST(InitialResponse, AcceptsWhatTheGrammarAllows) {
  EXPECT_EQ(parse("n,,|auth=bEARER   a.b.c|traceId=x=y z||"), "/a.b.c");
  EXPECT_EQ(parse("n,a=CN=3Da=2Cb,|auth=Bearer t||"), "CN=a,b/t");
}

TEST(InitialResponse, RejectsMalformedMessages) {
  for (const char* message :
       {"", "|", "n,,||", "y,,|auth=Bearer t||", "p=tls-unique,,|auth=Bearer t||", "n,a=,|auth=Bearer t||",
        "n,ann,|auth=Bearer t||", "n,a=x=y,|auth=Bearer t||", "n,,auth=Bearer t||", "n,,|auth=Bearer t|",
        "n,,|auth=Bearer t||x", "n,,|auth=Basic t||", "n,,|auth=Bearer ||", "n,,|auth=Bearer a b||",
        "n,,|auth=Bearer t|a1=x||", "n,,|auth=Bearer t|a=||", "n,,|auth=Bearer t|auth=Bearer u||"})
    EXPECT_EQ(parse(message), "rejected") << message;
}

}  // namespace
}  // namespace pelton::broker::oauth::initial_response_test
