#include "broker/security/tls/listener_tls.h"

#include <filesystem>
#include <fstream>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "broker/core/config/load_config.h"
#include "broker/network/listener/tls_watch.h"
#include "tests/unit/broker/security/stores.h"
#include "tests/unit/reactor/temp_dir.h"

namespace pelton::broker::listener_tls_test {
namespace {

using pelton::test::make_identity;
using test::Identity;
using test::pem_of;
using test::pkcs12_of;
using testing::HasSubstr;
using testing::StartsWith;
using pelton::test::TempDir;

class ListenerTlsTest : public testing::Test {
 protected:
  std::string file(const std::string& name, const std::string& bytes) {
    std::string path = dir_.path() + "/" + name;
    std::ofstream(path, std::ios::binary) << bytes;
    return path;
  }

  // `text`: what stands in server.properties below the listener.
  Result<std::vector<ListenerTlsAtStart>, std::string> load(const std::string& text) {
    std::vector<std::string> notices;
    auto config = load_config({.file_name = "server.properties",
                               .file_text = "listeners=SSL://127.0.0.1:9093\n" + text,
                               .environment = {},
                               .overrides = {}},
                              notices);
    if (!config) return std::unexpected(config.error().front());
    return load_tls_at_start(*config);
  }
  std::string error_of(const std::string& text) {
    auto loaded = load(text);
    return loaded ? "(no error)" : loaded.error();
  }
  ListenerTls tls_of(const std::string& text) {
    auto loaded = load(text);
    EXPECT_TRUE(loaded) << loaded.error();
    return loaded->front().tls;
  }

  TempDir dir_;
  Identity broker_ = make_identity("broker");
  std::string pem_ = file("broker.pem", pem_of(broker_));
};

TEST_F(ListenerTlsTest, TakesPemWhateverTheTypeSays) {
  ListenerTls tls = tls_of(fmt::format("ssl.keystore.location={}\n", pem_));
  EXPECT_EQ(X509_cmp(tls.context->certificate(), broker_.certificate.get()), 0);
  EXPECT_NE(tls.principals, nullptr);
}

TEST_F(ListenerTlsTest, AListenersOwnKeysComeFirst) {
  Identity other = make_identity("other");
  ListenerTls tls = tls_of(fmt::format("ssl.keystore.location={}\nlistener.name.ssl.ssl.keystore.location={}\n"
                                       "listener.name.ssl.ssl.keystore.password=secret\n",
                                       pem_, file("other.p12", pkcs12_of(other, "secret"))));
  EXPECT_EQ(X509_cmp(tls.context->certificate(), other.certificate.get()), 0);
}

TEST_F(ListenerTlsTest, TakesInlinePem) {
  auto one_line = [](std::string text) {
    std::ranges::replace(text, '\n', ' ');
    return text;
  };
  ListenerTls tls = tls_of(fmt::format("ssl.keystore.key={}\nssl.keystore.certificate.chain={}\n",
                                       one_line(pem_of(broker_.key)), one_line(pem_of(broker_.certificate))));
  EXPECT_EQ(X509_cmp(tls.context->certificate(), broker_.certificate.get()), 0);
}

TEST_F(ListenerTlsTest, ReadsProvidedStoresAgain) {
  file("a", "one");
  file("b", "two");
  std::vector<std::string> notices;
  auto config = load_config(
      {.file_name = "server.properties",
       .file_text = fmt::format("config.providers=dir,env\nconfig.providers.dir.class={1}DirectoryConfigProvider\n"
                                "config.providers.env.class={1}EnvVarConfigProvider\n"
                                "listener.name.ssl.ssl.key.password=${{dir:{0}:a}}-${{env:X}}-${{dir:{0}:b}}\n",
                                dir_.path(), "org.apache.kafka.common.config.provider."),
       .environment = {"X=x"},
       .overrides = {}},
      notices);
  ASSERT_TRUE(config);
  auto password = [&] {
    SslTexts texts(config->layers, "SSL");
    texts.reread_provided();
    return texts.value("ssl.key.password");
  };
  EXPECT_EQ(password(), "one-x-two");
  file("a", "longer\n");
  file("b", "${env:X}");
  EXPECT_EQ(password(), "longer-x-${env:X}");
  // An empty or missing file must not bring back the value of the startup.
  const std::string emptied = file("a", "");
  EXPECT_EQ(password(), "longer-x-${env:X}");
  std::filesystem::remove(emptied);
  EXPECT_EQ(password(), "longer-x-${env:X}");
  const std::string reference = fmt::format("${{dir:{}:b}}", dir_.path());
  config->layers.dynamic_broker["listener.name.ssl.ssl.key.password"] = reference;
  EXPECT_EQ(password(), reference);
}

// Each mistake has its place, its key, its value and what to do.
TEST_F(ListenerTlsTest, SaysWhatIsWrong) {
  std::string keystore = fmt::format("ssl.keystore.location={}\n", pem_);
  EXPECT_THAT(error_of(""), StartsWith("listener SSL: ssl.keystore.location=: a TLS listener needs a private key"));
  EXPECT_EQ(error_of("ssl.keystore.location=/nowhere.pem\n"),
            "server.properties line 2: ssl.keystore.location=/nowhere.pem: the file does not exist");
  EXPECT_THAT(error_of(fmt::format("ssl.keystore.location={}\n", dir_.path())), HasSubstr("not a regular file"));
  EXPECT_EQ(error_of(fmt::format("ssl.keystore.location={}\nssl.keystore.password=guess\n",
                                 file("broker.p12", pkcs12_of(broker_, "secret")))),
            "server.properties line 3: ssl.keystore.password=[hidden]: wrong password for the store "
            "(ssl.keystore.location=" + dir_.path() + "/broker.p12)");
  std::string mixed = file("mixed.pem", pem_of(make_identity("other").key) + pem_of(broker_.certificate));
  EXPECT_THAT(error_of(fmt::format("ssl.keystore.location={}\n", mixed)),
              HasSubstr("the private key does not match any of the certificates"));
  EXPECT_THAT(error_of(keystore + "ssl.cipher.suites=TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA385\n"),
              HasSubstr("did you mean TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384?"));
  EXPECT_THAT(error_of(keystore + "ssl.cipher.suites=ECDHE-RSA-AES256-GCM-SHA384\n"),
              HasSubstr("an OpenSSL name; use the standard name TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"));
  EXPECT_EQ(error_of(keystore + "ssl.enabled.protocols=TLSv1.4,TLSv1.2\n"),
            "server.properties line 3: ssl.enabled.protocols=TLSv1.4,TLSv1.2: TLSv1.4 is not supported; use TLSv1.2 or "
            "TLSv1.3");
  EXPECT_THAT(error_of(keystore + "ssl.client.auth=required\n"), HasSubstr("set ssl.truststore.location to"));
  EXPECT_THAT(error_of(keystore + "ssl.principal.mapping.rules=RULE:(/x/\n"), HasSubstr("cannot be used: missing )"));
}

TEST_F(ListenerTlsTest, SuitesSayWhichVersionsAreOffered) {
  std::string keystore = fmt::format("ssl.keystore.location={}\n", pem_);
  ListenerTls tls = tls_of(keystore + "ssl.cipher.suites=TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384\n");
  EXPECT_EQ(SSL_CTX_get_max_proto_version(tls.context->get()), TLS1_2_VERSION);
  EXPECT_THAT(error_of(keystore + "ssl.cipher.suites=TLS_AES_128_GCM_SHA256\nssl.enabled.protocols=TLSv1.2\n"),
              HasSubstr("none of these cipher suites can be used with ssl.enabled.protocols=TLSv1.2"));
}

TEST_F(ListenerTlsTest, AnotherSubjectNeedsToBeAllowed) {
  std::string other = file("other.pem", pem_of(make_identity("other")));
  ListenerTls now = tls_of(fmt::format("ssl.keystore.location={}\n", pem_));
  std::string setting = fmt::format("ssl.keystore.location={}\n", other);
  ListenerTls next = tls_of(setting);
  auto refused = check_replacement(now, next);
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().why, HasSubstr("changes from \"CN=broker\" to \"CN=other\", which needs "
                                             "ssl.allow.dn.changes=true or a restart"));
  EXPECT_TRUE(check_replacement(now, tls_of(setting + "ssl.allow.dn.changes=true\n")));
}

TEST_F(ListenerTlsTest, AnExpiredCertificateIsToldOf) {
  ListenerTls tls = tls_of(fmt::format("ssl.keystore.location={}\n", pem_));
  EXPECT_EQ(validity_warning(tls, "SSL", tls.expires_s() - 1), std::nullopt);
  EXPECT_THAT(*validity_warning(tls, "SSL", tls.expires_s()), HasSubstr("of listener SSL expired on 2"));
}

}  // namespace
}  // namespace pelton::broker::listener_tls_test
