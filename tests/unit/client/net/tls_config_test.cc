#include "client/config/tls_config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/config/client_config.h"
#include "reactor/tls/tls_context.h"
#include "tests/unit/broker/security/stores.h"
#include "tests/unit/reactor/temp_dir.h"

namespace pelton::client::detail::tls_config_test {
namespace {

using broker::test::pem_of;
using broker::test::pkcs12_of;
using pelton::test::Identity;
using pelton::test::make_ec_key;
using pelton::test::make_identity;
using testing::HasSubstr;

class TlsConfigTest : public testing::Test {
 protected:
  std::string file(const std::string& bytes) {
    std::string path = dir_ / std::to_string(++files_);
    std::ofstream(path, std::ios::binary) << bytes;
    return path;
  }

  SSL_CTX* load(const Properties& properties) {
    PropertyReader reader(properties);
    context_ = read_tls_config(reader, true);
    CHECK(context_ != nullptr && !reader.finish(), reader.finish().message().c_str());
    return context_->get();
  }

  std::pair<long, long> versions(Properties properties) {
    SSL_CTX* context = load(properties.set("ssl.truststore.certificates", pem_of(authority_.certificate)));
    return {SSL_CTX_get_min_proto_version(context), SSL_CTX_get_max_proto_version(context)};
  }

  pelton::test::TempDir dir_;
  int files_ = 0;
  Identity authority_ = make_identity("authority");
  Identity user_ = make_identity("user", make_ec_key(), &authority_);
  std::shared_ptr<const TlsContext> context_;
};

TEST_F(TlsConfigTest, KnowsThePropertiesButReadsNoStoreWithoutTls) {
  Properties properties{{"ssl.keystore.location", dir_ / "missing"},
                        {"ssl.truststore.password", "secret"},
                        {"ssl.truststore.type", "JKS"},
                        {"ssl.protocol", "TLSv1.3"}};
  PropertyReader reader(properties);
  EXPECT_EQ(read_tls_config(reader, false), nullptr);
  EXPECT_EQ(reader.finish().message(), "");
}

TEST_F(TlsConfigTest, VerifiesTheServerAndHasNoKeyByDefault) {
  SSL_CTX* context = load({});
  EXPECT_EQ(SSL_CTX_get_verify_mode(context), SSL_VERIFY_PEER);
  EXPECT_EQ(SSL_CTX_get0_certificate(context), nullptr);
}

TEST_F(TlsConfigTest, ReadsEveryFormOfStore) {
  std::string chain = pem_of(user_.certificate) + pem_of(authority_.certificate);
  Identity expired = make_identity("expired", make_ec_key(), &authority_);
  X509_gmtime_adj(X509_getm_notAfter(expired.certificate.get()), -60);
  X509_sign(expired.certificate.get(), authority_.key.get(), EVP_sha256());
  std::ofstream(dir_ / "0123abcd.0") << pem_of(authority_.certificate);
  const std::vector<Properties> forms = {
      {{"ssl.key.location", file(pem_of(user_.key))},
       {"ssl.certificate.location", file(chain)},
       {"ssl.truststore.location", dir_ / "."}},
      {{"ssl.keystore.location", file(pem_of(expired) + pem_of(user_.key) + chain)},
       {"ssl.truststore.location", file(pem_of(authority_.certificate))}},
      {{"ssl.keystore.key", pem_of(user_.key, "secret")},
       {"ssl.key.password", "secret"},
       {"ssl.keystore.certificate.chain", chain},
       {"ssl.truststore.certificates", pem_of(authority_.certificate)}},
      {{"ssl.keystore.location", file(pkcs12_of(user_, "one", {&authority_.certificate}))},
       {"ssl.keystore.password", "one"},
       {"ssl.truststore.location", file(pkcs12_of({}, "two", {&authority_.certificate}))},
       {"ssl.truststore.password", "two"}}};
  for (const Properties& properties : forms) {
    SSL_CTX* context = load(properties);
    EXPECT_EQ(X509_cmp(SSL_CTX_get0_certificate(context), user_.certificate.get()), 0);
    STACK_OF(X509)* issuers = nullptr;
    SSL_CTX_get0_chain_certs(context, static_cast<void*>(&issuers));
    EXPECT_EQ(sk_X509_num(issuers), 1);
    auto* trusted = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context));
    ASSERT_EQ(sk_X509_OBJECT_num(trusted), 1);
    EXPECT_EQ(X509_cmp(X509_OBJECT_get0_X509(sk_X509_OBJECT_value(trusted, 0)), authority_.certificate.get()), 0);
  }
}

TEST_F(TlsConfigTest, RenewsOnlyWhenTheKeyAndTheCertificateMatch) {
  std::string key = file(pem_of(user_.key));
  std::string certificate = file(pem_of(user_.certificate));
  PropertyReader reader(Properties{{"security.protocol", "ssl"},
                                   {"ssl.key.location", key},
                                   {"ssl.certificate.location", certificate},
                                   {"ssl.ca.pem", pem_of(authority_.certificate)},
                                   {"ssl.cipher.suites", "ECDHE+AESGCM:!SHA1"}});
  int warnings = 0;
  ClientConfig config =
      read_client_config(reader, "", [&](LogLevel level, auto) { warnings += level == LogLevel::kWarn; });
  ASSERT_NE(config.tls, nullptr);
  EXPECT_EQ(config.current_tls(), config.tls);
  Identity renewed = make_identity("renewed", make_ec_key(), &authority_);
  ASSERT_EQ(rename(file(pem_of(renewed.key)).c_str(), key.c_str()), 0);
  for (int i = 0; i < 2; ++i) EXPECT_EQ(config.current_tls(), config.tls);
  EXPECT_EQ(warnings, 1);
  ASSERT_EQ(rename(file(pem_of(renewed.certificate)).c_str(), certificate.c_str()), 0);
  EXPECT_EQ(X509_cmp(SSL_CTX_get0_certificate(config.current_tls()->get()), renewed.certificate.get()), 0);
}

TEST_F(TlsConfigTest, LimitsTheVersions) {
  using Range = std::pair<long, long>;
  EXPECT_EQ(versions({}), Range(TLS1_2_VERSION, TLS1_3_VERSION));
  EXPECT_EQ(versions({{"ssl.protocol", "TLSv1.2"}}), Range(TLS1_2_VERSION, TLS1_2_VERSION));
  EXPECT_EQ(versions({{"ssl.enabled.protocols", "TLSv1.3"}}), Range(TLS1_3_VERSION, TLS1_3_VERSION));
  EXPECT_EQ(versions({{"ssl.enabled.protocols", "TLSv1.2,TLSv1.1,TLSv1"}}), Range(TLS1_2_VERSION, TLS1_2_VERSION));
  EXPECT_EQ(versions({{"ssl.cipher.suites", "TLS_AES_256_GCM_SHA384"}}), Range(TLS1_3_VERSION, TLS1_3_VERSION));
  EXPECT_STREQ(SSL_CIPHER_get_name(sk_SSL_CIPHER_value(SSL_CTX_get_ciphers(context_->get()), 0)),
               "TLS_AES_256_GCM_SHA384");
}

TEST_F(TlsConfigTest, NamesThePropertyToCorrectAndRevealsNoSecret) {
  std::string key = pem_of(user_.key);
  std::string trusted = pem_of(authority_.certificate);
  const std::vector<std::pair<Properties, std::string>> cases = {
      {{{"ssl.truststore.location", dir_ / "missing"}}, "missing: the file does not exist"},
      {{{"ssl.truststore.location", file(key)}}, "contains no trusted certificate"},
      {{{"ssl.truststore.location", file("\xCE\xCE\xCE\xCE")}}, "keytool -importkeystore"},
      {{{"ssl.truststore.location", file("\xFE\xED\xFE\xED")}}, "the JKS file is truncated"},
      {{{"ssl.truststore.location", file(trusted)}, {"ssl.truststore.certificates", trusted}}, "is also set"},
      {{{"ssl.truststore.certificates", "ca.pem"}}, "to name a file, use ssl.truststore.location"},
      {{{"ssl.keystore.location", key}}, "ssl.keystore.location: the value is PEM text"},
      {{{"ssl.keystore.location", file(trusted)}}, "contains no private key"},
      {{{"ssl.keystore.location", file(key + trusted)}}, "no certificate matches"},
      {{{"ssl.keystore.key", key}}, "must be set together"},
      {{{"ssl.keystore.location", file(pkcs12_of(user_, "right"))}, {"ssl.keystore.password", "secret"}},
       "ssl.keystore.password: wrong password"},
      {{{"ssl.keystore.location", file(pem_of(user_.key, "right"))}, {"ssl.key.password", "secret"}},
       "ssl.key.password: wrong password"},
      {{{"ssl.enabled.protocols", "TLSv1.1"}}, "must include TLSv1.2 or TLSv1.3"},
      {{{"ssl.enabled.protocols", "TLSv1.3"}, {"ssl.protocol", "TLSv1.2"}}, "excludes every version"},
      {{{"ssl.cipher.suites", "TLS_AES_128_GCM_SHA256,ECDHE-RSA-AES128-GCM-SHA256"}},
       "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"},
      {{{"ssl.cipher.suites", "aNULL"}}, "cannot be used"},
      {{{"ssl.cipher.suites", "TLS_AES_128_GCM_SHA256"}, {"ssl.protocol", "TLSv1.2"}}, "none of these"}};
  for (const auto& [properties, expected] : cases) {
    PropertyReader reader(properties);
    EXPECT_EQ(read_tls_config(reader, true), nullptr) << expected;
    std::string message = reader.finish().message();
    EXPECT_THAT(message, HasSubstr(expected));
    EXPECT_THAT(message, testing::Not(testing::AnyOf(HasSubstr("secret"), HasSubstr("BEGIN"))));
  }
}

}  // namespace
}  // namespace pelton::client::detail::tls_config_test
