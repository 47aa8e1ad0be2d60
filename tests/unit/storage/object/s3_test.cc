#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "storage/object/s3_responses.h"
#include "storage/object/s3_signer.h"
#include "storage/object/store_settings.h"

namespace pelton::storage::s3_test {
namespace {

// The request, the keys and the signature are an example of the S3 API reference.
TEST(S3, SignsAsDocumented) {
  S3Request request{"GET", "/", "max-keys=2&prefix=J", {{"host", "examplebucket.s3.amazonaws.com"}}, sha256_hex("")};
  sign_s3_request(request, {"EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", ""}, "us-east-1", 1'369'353'600);
  EXPECT_EQ(request.headers["authorization"],
            "AWS4-HMAC-SHA256 Credential=EXAMPLE/20130524/us-east-1/s3/aws4_request, "
            "SignedHeaders=host;x-amz-content-sha256;x-amz-date, "
            "Signature=34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7");
  EXPECT_EQ(uri_encode("a b/+~\xC3\xA9", "/"), "a%20b/%2B~%C3%A9");
}

TEST(S3, OnlyNoSuchKeyMeansThatAnObjectIsMissing) {
  using enum StoreError::Kind;
  auto kind = [](long status, const std::string& code) {
    return s3_error({.status = status, .body = "<Error><Code>" + code + "</Code></Error>"}).kind;
  };
  EXPECT_EQ(kind(404, "NoSuchKey"), kNotFound);
  EXPECT_EQ(kind(404, "NoSuchBucket"), kRefused);
  EXPECT_EQ(kind(404, "<"), kRefused);
  EXPECT_EQ(kind(400, "RequestTimeout"), kUnavailable);
  EXPECT_EQ(kind(400, "InvalidIdentityToken"), kUnavailable);
  EXPECT_EQ(kind(416, "InvalidRange"), kDamaged);
}

TEST(S3, AnIncompleteListingIsNeverTheLastPage) {
  const std::string listing =
      "<ListBucketResult><IsTruncated>false</IsTruncated><Contents><Key>a&amp;b</Key><Size>7</Size>"
      "<LastModified>2013-05-24T00:00:00.000Z</LastModified></Contents></ListBucketResult>";
  ObjectInfo object = parse_object_page(listing, "a").value().objects.at(0);
  EXPECT_EQ(object.key, "a&b");
  EXPECT_EQ(object.size, 7U);
  EXPECT_EQ(object.modified_ms, 1'369'353'600'000);
  EXPECT_FALSE(parse_object_page(listing, "b"));
  for (size_t size = 0; size < listing.size(); ++size) EXPECT_FALSE(parse_object_page(listing.substr(0, size), ""));
  EXPECT_FALSE(parse_object_page("<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>", ""));
}

// Returns the URL of the bucket, or the key that is wrong. Parsing contacts nothing.
std::string url_with(const std::string& key, const std::string& value) {
  auto parsed =
      parse_store_settings({{"rsm.config." + key, value}, {"rsm.config.storage.s3.bucket.name", "b"}},
                           {{"AWS_REGION", "eu-west-1"}, {"AWS_ACCESS_KEY_ID", "k"}, {"AWS_SECRET_ACCESS_KEY", "s"}});
  if (!parsed) return parsed.error().substr(0, parsed.error().find(' '));
  return parsed->scheme + "://" + parsed->host + parsed->bucket_path;
}

TEST(S3, SettingsSelectTheUrlOrNameTheWrongKey) {
  EXPECT_EQ(url_with("key.prefix", "."), "https://b.s3.eu-west-1.amazonaws.com");
  EXPECT_EQ(url_with("storage.s3.bucket.name", "a.b"), "https://s3.eu-west-1.amazonaws.com/a.b");
  EXPECT_EQ(url_with("storage.s3.endpoint.url", "https://localhost:443/"), "https://localhost/b");
  EXPECT_EQ(url_with("storage.s3.endpoint.url", "http://[::1]:8080"), "http://[::1]:8080/b");
  for (const auto& [key, value] : {std::pair<std::string, std::string>{"key.prefix", "a/../"},
                                   {"storage.s3.endpoint.url", "localhost:9000"},
                                   {"storage.s3.endpoint.url", "http://user:secret@localhost"},
                                   {"storage.s3.endpoint.url", "http://localhost:90000"},
                                   {"storage.s3.endpoint.url", "http://localhost:port"},
                                   {"storage.s3.endpoint", "http://localhost"},
                                   {"storage.s3.bucket.name", "s3://b"},
                                   {"storage.s3.storage.class", "GLACIER"},
                                   {"storage.aws.access.key.id", "without a secret"},
                                   {"storage.aws.credentials.provider.class", "ProfileCredentialsProvider"},
                                   {"storage.backend.class", "io.aiven.kafka.tieredstorage.storage.gcs.GcsStorage"},
                                   {"encryption.enabled", "TRUE"},
                                   {"segment.format", "iceberg"}}) {
    EXPECT_EQ(url_with(key, value), "rsm.config." + key);
  }
}

// Parsing contacts nothing, and this environment has no home directory.
Result<StoreSettings, std::string> settings_with(SettingTexts properties, const SettingTexts& environment) {
  properties.insert({{"rsm.config.storage.s3.bucket.name", "b"}, {"rsm.config.storage.s3.region", "eu-west-1"}});
  return parse_store_settings(properties, environment);
}

TEST(S3, ATaskRoleComesLastAndCannotChangeTheHost) {
  SettingTexts environment{{"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "/v2/credentials/a"}};
  const CredentialSettings role = settings_with({}, environment).value().credentials;
  EXPECT_EQ(role.source, CredentialSettings::Source::kContainer);
  EXPECT_EQ(role.endpoint, "http://169.254.170.2/v2/credentials/a");
  environment["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = "http://127.0.0.1/b";
  EXPECT_EQ(settings_with({}, environment).value().credentials.endpoint, "http://127.0.0.1/b");
  EXPECT_FALSE(settings_with({}, {{"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "@localhost/"}}));
}

TEST(S3, WrongProxyAndEncryptionSettingsAreNamedButNotQuoted) {
  for (const auto& [key, value] : {std::pair<std::string, std::string>{"pelton.remote.proxy.url", "localhost:3128"},
                                   {"pelton.remote.proxy.url", "http://a:b/c@localhost:3128"},
                                   {"pelton.remote.proxy.url", "ftp://localhost:3128"},
                                   {"pelton.remote.sse.algorithm", "SSE-C"},
                                   {"pelton.remote.sse.kms.key.id", "alias/a"}}) {
    auto parsed = settings_with({{key, value}}, {{"AWS_ACCESS_KEY_ID", "k"}, {"AWS_SECRET_ACCESS_KEY", "s"}});
    ASSERT_FALSE(parsed) << value;
    EXPECT_TRUE(parsed.error().starts_with(key) && !parsed.error().contains(value)) << parsed.error();
  }
}

TEST(S3, ErrorsGiveTheReasonWithoutSecrets) {
  auto message = [](const std::string& body) {
    return s3_error({.status = 403, .body = body}, {"", "a/b", "0123456789abcdefghij"}).message;
  };
  EXPECT_EQ(message("<Error><Code>C</Code><Message>a/b, a%2Fb</Message><StringToSign>s</StringToSign></Error>"),
            "HTTP status 403 C ([hidden], [hidden])");
  EXPECT_EQ(message(R"({"message":"bad 0123456789abcd...","Token":"t"})"), "HTTP status 403 (bad [hidden]...)");
  EXPECT_EQ(message("over quota\nsecond line"), "HTTP status 403 (over quota)");
  EXPECT_TRUE(message(std::string(595, 'x') + "0123456789abcdefghij and more").ends_with("x[hidden])"));
}

TEST(S3, AmazonIsNotUsedWithoutARegion) {
  auto parsed = parse_store_settings({{"rsm.config.storage.s3.bucket.name", "b"}},
                                     {{"AWS_ACCESS_KEY_ID", "k"}, {"AWS_SECRET_ACCESS_KEY", "s"}});
  ASSERT_FALSE(parsed);
  EXPECT_TRUE(parsed.error().starts_with("rsm.config.storage.s3.endpoint.url must be set"));
}

}  // namespace
}  // namespace pelton::storage::s3_test
