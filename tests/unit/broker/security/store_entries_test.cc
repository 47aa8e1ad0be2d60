// Which entries of a keystore and a truststore a listener uses, as seen by clients in handshakes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/err.h>

#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "broker/core/config/config_layers.h"
#include "broker/security/tls/listener_tls.h"
#include "tests/unit/broker/security/stores.h"
#include "tests/unit/reactor/temp_dir.h"

namespace pelton::broker::store_entries_test {
namespace {

using pelton::test::copy;
using pelton::test::make_ec_key;
using pelton::test::make_identity;
using test::Identity;
using test::pem_of;
using testing::AllOf;
using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using Ssl = std::unique_ptr<SSL, FreeWith<SSL_free>>;

constexpr const char* kPassword = "secret";
constexpr const char* kRsaClient = "RSA-PSS+SHA256";
constexpr const char* kEcClient = "ECDSA+SHA256";

EvpKey generate(const char* type) {
  std::unique_ptr<EVP_PKEY_CTX, FreeWith<EVP_PKEY_CTX_free>> context(
      EVP_PKEY_CTX_new_from_name(nullptr, type, nullptr));
  EVP_PKEY* key = nullptr;
  CHECK(EVP_PKEY_keygen_init(context.get()) == 1 && EVP_PKEY_generate(context.get(), &key) == 1, "key generation");
  return EvpKey(key);
}

EvpKey rsa_key() {
  static const EvpKey key = pelton::test::make_rsa_key();
  return copy(key);
}

// Changes the identity's certificate and signs it again.
template <class Change>
Identity changed(Identity identity, const Identity& issuer, Change change) {
  change(identity.certificate.get());
  X509_sign(identity.certificate.get(), issuer.key.get(), EVP_sha256());
  identity.certificate.reset(X509_dup(identity.certificate.get()));
  return identity;
}

void expire(X509* certificate) { X509_gmtime_adj(X509_getm_notAfter(certificate), -60); }

void restrict_to_clients(X509* certificate) {
  X509_EXTENSION* usage = X509V3_EXT_conf_nid(nullptr, nullptr, NID_ext_key_usage, "clientAuth");
  X509_add_ext(certificate, usage, -1);
  X509_EXTENSION_free(usage);
}

// Builds a PKCS12 file entry by entry. Its certificates are not encrypted.
class Pkcs12File {
 public:
  Pkcs12File& key(const Identity& identity, const std::string& alias, const char* password = kPassword) {
    std::vector<unsigned char> id(alias.begin(), alias.end());
    for (PKCS12_SAFEBAG* bag : {PKCS12_add_key(&bags_, identity.key.get(), 0, 1, NID_aes_128_cbc, password),
                                PKCS12_add_cert(&bags_, identity.certificate.get())}) {
      PKCS12_add_friendlyname_utf8(bag, alias.c_str(), -1);
      PKCS12_add_localkeyid(bag, id.data(), static_cast<int>(id.size()));
    }
    return *this;
  }

  Pkcs12File& chain(const Identity& identity) {
    PKCS12_add_cert(&bags_, identity.certificate.get());
    return *this;
  }

  std::string finish(const char* password = kPassword) {
    STACK_OF(PKCS7)* safes = nullptr;
    PKCS12_add_safe(&safes, bags_, -1, 0, nullptr);
    std::unique_ptr<PKCS12, FreeWith<PKCS12_free>> file(PKCS12_add_safes(safes, 0));
    PKCS12_set_mac(file.get(), password, -1, nullptr, 0, 1, nullptr);
    sk_PKCS7_pop_free(safes, PKCS7_free);
    sk_PKCS12_SAFEBAG_pop_free(bags_, PKCS12_SAFEBAG_free);
    return test::written([&](BIO* bio) { return i2d_PKCS12_bio(bio, file.get()); });
  }

 private:
  STACK_OF(PKCS12_SAFEBAG) * bags_ = nullptr;
};

Ssl new_client() {
  std::unique_ptr<SSL_CTX, FreeWith<SSL_CTX_free>> context(SSL_CTX_new(TLS_client_method()));
  return Ssl(SSL_new(context.get()));
}

bool connects(const ListenerTls& tls, SSL* client) {
  Ssl server(SSL_new(tls.context->get()));
  BIO* near = nullptr;
  BIO* far = nullptr;
  BIO_new_bio_pair(&near, 1 << 20, &far, 1 << 20);
  SSL_set_bio(client, near, near);
  SSL_set_bio(server.get(), far, far);
  for (int flight = 0; flight < 4; ++flight) {
    SSL_connect(client);
    SSL_accept(server.get());
  }
  ERR_clear_error();
  return SSL_is_init_finished(server.get()) == 1 && SSL_get_verify_result(server.get()) == X509_V_OK;
}

// Returns the certificates that a client with these signature algorithms receives, as PEM.
std::string presented(const ListenerTls& tls, const char* algorithms, int version = TLS1_3_VERSION) {
  Ssl client = new_client();
  SSL_set1_sigalgs_list(client.get(), algorithms);
  SSL_set_max_proto_version(client.get(), version);
  if (!connects(tls, client.get())) return "(no handshake)";
  std::string pem;
  STACK_OF(X509)* chain = SSL_get_peer_cert_chain(client.get());
  for (int i = 0; i < sk_X509_num(chain); ++i) pem += pem_of(Certificate(X509_dup(sk_X509_value(chain, i))));
  return pem;
}

bool accepts(const ListenerTls& tls, const Identity& identity, const Identity* issuer = nullptr) {
  Ssl client = new_client();
  SSL_use_certificate(client.get(), identity.certificate.get());
  SSL_use_PrivateKey(client.get(), identity.key.get());
  if (issuer != nullptr) SSL_add1_chain_cert(client.get(), issuer->certificate.get());
  return connects(tls, client.get());
}

class StoreEntries : public testing::Test {
 protected:
  std::string file(const std::string& name, const std::string& bytes) {
    std::string path = dir_.path() + "/" + name;
    std::ofstream(path, std::ios::binary) << bytes;
    return path;
  }

  Result<ListenerTls, TlsFault> try_load(const std::string& keystore, const ConfigTexts& more) {
    ConfigLayers layers;
    layers.from_files = {{"ssl.keystore.password", kPassword}};
    if (!keystore.empty()) layers.from_files["ssl.keystore.location"] = file("keystore", keystore);
    layers.dynamic_broker = more;
    SslTexts texts(layers, "SSL");
    return load_listener_tls(texts, StoreFiles::read(texts));
  }

  ListenerTls load(const std::string& keystore, const ConfigTexts& more = {}) {
    auto tls = try_load(keystore, more);
    EXPECT_TRUE(tls) << tls.error().why;
    return tls.value();
  }

  std::string error_of(const std::string& keystore, const ConfigTexts& more = {}) {
    auto tls = try_load(keystore, more);
    return tls ? "(no error)" : tls.error().why;
  }

  ListenerTls trusting(const std::string& truststore, const char* password = "") {
    return load(pem_of(ec_), {{"ssl.client.auth", "required"},
                              {"ssl.truststore.location", file("truststore", truststore)},
                              {"ssl.truststore.password", password}});
  }

  Identity issue(const std::string& name, EvpKey key = make_ec_key()) {
    return make_identity(name, std::move(key), &ca_);
  }

  const Identity& ca() const { return ca_; }
  const Identity& ec() const { return ec_; }
  const Identity& rsa() const { return rsa_; }

 private:
  pelton::test::TempDir dir_;
  Identity ca_ = make_identity("ca");
  Identity ec_ = issue("broker");
  Identity rsa_ = issue("broker", rsa_key());
};

TEST_F(StoreEntries, EachClientGetsAKeyTypeThatItSupports) {
  Identity ed = issue("broker", generate("ED25519"));
  Identity pss = issue("broker", generate("RSA-PSS"));
  for (const std::string& store :
       {Pkcs12File().key(rsa(), "rsa").key(ed, "ed").key(pss, "pss").key(ec(), "ec").finish(),
        pem_of(ec()) + pem_of(pss) + pem_of(rsa()) + pem_of(ed)}) {
    ListenerTls tls = load(store);
    EXPECT_THAT(tls.warnings, IsEmpty());
    for (int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
      EXPECT_EQ(presented(tls, kRsaClient, version), pem_of(rsa().certificate));
      EXPECT_EQ(presented(tls, kEcClient, version), pem_of(ec().certificate));
      EXPECT_EQ(presented(tls, "ed25519", version), pem_of(ed.certificate));
      EXPECT_EQ(presented(tls, "rsa_pss_pss_sha256", version), pem_of(pss.certificate));
    }
  }
}

TEST_F(StoreEntries, EachKeyHasItsOwnChain) {
  Identity other_ca = make_identity("other");
  Identity other = make_identity("broker", rsa_key(), &other_ca);
  ListenerTls tls = load(Pkcs12File().chain(other_ca).key(ec(), "ec").key(other, "rsa").chain(ca()).finish());
  EXPECT_EQ(presented(tls, kEcClient), pem_of(ec().certificate) + pem_of(ca().certificate));
  EXPECT_EQ(presented(tls, kRsaClient), pem_of(other.certificate) + pem_of(other_ca.certificate));
}

TEST_F(StoreEntries, TheChainSkipsExpiredAndUnrelatedIssuersAndDuplicates) {
  Identity middle = make_identity("middle", make_ec_key(), &ca(), true);
  Identity old = changed(make_identity("middle", copy(middle.key), &ca(), true), ca(), expire);
  Identity namesake = make_identity("middle", make_ec_key(), &ca(), true);
  Identity leaf = make_identity("broker", make_ec_key(), &middle);
  ListenerTls tls = load(pem_of(ca().certificate) + pem_of(namesake.certificate) + pem_of(old.certificate) +
                         pem_of(leaf) + pem_of(middle.certificate) + pem_of(ca().certificate));
  EXPECT_EQ(presented(tls, kEcClient),
            pem_of(leaf.certificate) + pem_of(middle.certificate) + pem_of(ca().certificate));
}

TEST_F(StoreEntries, OfOneTypeTheFirstAcceptableKeyIsUsed) {
  Identity expired = changed(issue("broker"), ca(), expire);
  Identity client = changed(issue("client"), ca(), restrict_to_clients);
  ListenerTls tls =
      load(Pkcs12File().key(expired, "old").key(client, "client").key(ec(), "new").key(issue("x"), "spare").finish());
  EXPECT_EQ(presented(tls, kEcClient), pem_of(ec().certificate));
  EXPECT_THAT(tls.warnings, ElementsAre(AllOf(HasSubstr("\"spare\""), HasSubstr("has the same type")),
                                        AllOf(HasSubstr("\"old\""), HasSubstr("expired on")),
                                        AllOf(HasSubstr("\"client\""), HasSubstr("lacks the key usage"))));
}

TEST_F(StoreEntries, ARenewedCertificateWinsOverAnExpiredOneForTheSameKey) {
  Identity expired = changed(issue("broker", copy(ec().key)), ca(), expire);
  EXPECT_EQ(presented(load(pem_of(expired) + pem_of(ec().certificate)), kEcClient), pem_of(ec().certificate));
}

TEST_F(StoreEntries, AnOnlyCertificateWithTheWrongUsageIsServedWithAWarning) {
  Identity client = changed(issue("client"), ca(), restrict_to_clients);
  ListenerTls tls = load(pem_of(client));
  EXPECT_EQ(presented(tls, kEcClient), pem_of(client.certificate));
  EXPECT_THAT(tls.warnings, ElementsAre(HasSubstr("clients may reject key 1 for CN=client (EC, 256 bits)")));
}

TEST_F(StoreEntries, KeysMayHaveTheirOwnPassword) {
  const char* password = "p\u00e4ssw\u00f6rd \u79d8";
  std::string store = Pkcs12File().key(ec(), "ec", password).finish();
  EXPECT_EQ(presented(load(store, {{"ssl.key.password", password}}), kEcClient), pem_of(ec().certificate));
  EXPECT_THAT(error_of(store), AllOf(HasSubstr("ssl.key.password=: wrong password for the private key \"ec\""),
                                     HasSubstr("/keystore)")));
  EXPECT_EQ(error_of(test::pkcs12_of(ec(), password), {{"ssl.keystore.password", password}}), "(no error)");
  EXPECT_EQ(error_of(test::pkcs12_of(ec(), ""), {{"ssl.keystore.password", ""}}), "(no error)");
  EXPECT_EQ(error_of(test::pkcs12_of(ec(), kPassword), {{"ssl.key.password", "unused"}}), "(no error)");
  EXPECT_THAT(load(Pkcs12File().key(rsa(), "rsa", password).key(ec(), "ec").finish()).warnings,
              ElementsAre(HasSubstr("wrong password for the private key \"rsa\"")));
}

TEST_F(StoreEntries, AListenerThatCannotCompleteAHandshakeIsRefused) {
  EXPECT_THAT(error_of(pem_of(rsa()), {{"ssl.cipher.suites", "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"}}),
              AllOf(HasSubstr("/keystore: the listener cannot complete a handshake"), HasSubstr("(RSA, 2048 bits)"),
                    HasSubstr("ssl.cipher.suites=TLS_ECDHE_ECDSA"), HasSubstr("TLSv1.2 fails (no shared cipher)")));
  EXPECT_THAT(error_of(pem_of(issue("broker", EvpKey(EVP_EC_gen("secp256k1"))))), HasSubstr("cannot complete"));
  std::string tiny = pem_of(issue("broker", EvpKey(EVP_RSA_gen(512))));
  EXPECT_THAT(error_of(tiny), AllOf(HasSubstr("(RSA, 512 bits)"), HasSubstr("key too small")));
  EXPECT_EQ(presented(load(tiny + pem_of(rsa())), kRsaClient), pem_of(rsa().certificate));
}

TEST_F(StoreEntries, OneUnusableVersionIsAWarning) {
  ListenerTls tls =
      load(pem_of(rsa()), {{"ssl.cipher.suites", "TLS_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"}});
  EXPECT_EQ(presented(tls, kRsaClient), pem_of(rsa().certificate));
  EXPECT_THAT(tls.warnings, ElementsAre(HasSubstr("TLSv1.2 handshakes will fail")));
}

TEST_F(StoreEntries, ListedDheSuitesWork) {
  if (SSL_set_cipher_list(new_client().get(), "DHE-RSA-AES128-GCM-SHA256") != 1)
    GTEST_SKIP() << "impossible here: OpenSSL has no DHE";
  auto tls = try_load(pem_of(rsa()), {{"ssl.cipher.suites", "TLS_DHE_RSA_WITH_AES_128_GCM_SHA256"}});
  if (!tls && tls.error().why.contains("cipher suites are obsolete"))
    GTEST_SKIP() << "impossible here: the machine's openssl.cnf disables DHE";
  ASSERT_TRUE(tls) << tls.error().why;
  EXPECT_EQ(presented(*tls, kRsaClient), pem_of(rsa().certificate));
}

TEST_F(StoreEntries, ExpiryAndReplacementCoverEveryCertificate) {
  Identity soon = changed(issue("broker"), ca(), [](X509* each) { X509_gmtime_adj(X509_getm_notAfter(each), 600); });
  ListenerTls both = load(pem_of(rsa()) + pem_of(soon));
  EXPECT_EQ(both.expires_s(), load(pem_of(soon)).expires_s());
  EXPECT_THAT(validity_warning(both, "SSL", both.expires_s()).value_or(""), HasSubstr("(EC, 256 bits)"));
  EXPECT_TRUE(check_replacement(both, load(pem_of(ec()) + pem_of(rsa()))));
  EXPECT_TRUE(check_replacement(both, load(pem_of(ec()))));
  ListenerTls foreign = load(pem_of(rsa()) + pem_of(issue("other")));
  EXPECT_FALSE(check_replacement(both, foreign));
  EXPECT_FALSE(check_replacement(load(pem_of(rsa())), foreign));
}

TEST_F(StoreEntries, InlineErrorsNameTheirSetting) {
  const std::string chain = "ssl.keystore.certificate.chain";
  EXPECT_THAT(error_of("", {{"ssl.keystore.key", pem_of(ec().key)},
                            {chain, "-----BEGIN CERTIFICATE----- AAAA -----END CERTIFICATE-----"}}),
              HasSubstr(chain + "=[hidden]: certificate 1 is corrupt"));
  EXPECT_THAT(error_of("", {{"ssl.keystore.key", "/etc/broker.key"}, {chain, pem_of(ec().certificate)}}),
              HasSubstr("ssl.keystore.key=[hidden]: is not PEM text"));
}

TEST_F(StoreEntries, WhiteSpaceDoesNotTurnOffClientAuthentication) {
  ListenerTls tls =
      load(pem_of(ec()), {{"ssl.client.auth", "required "}, {"ssl.truststore.certificates", pem_of(ca().certificate)}});
  EXPECT_FALSE(connects(tls, new_client().get()));
  EXPECT_TRUE(accepts(tls, issue("client")));
}

TEST_F(StoreEntries, AnchorsMayShareASubject) {
  Identity second_ca = make_identity("ca");
  Identity third_ca = make_identity("ca");
  ListenerTls tls = trusting(pem_of(ca().certificate) + pem_of(second_ca.certificate));
  EXPECT_TRUE(accepts(tls, issue("client")));
  EXPECT_TRUE(accepts(tls, make_identity("client", make_ec_key(), &second_ca)));
  EXPECT_TRUE(accepts(tls, make_identity("client", make_ec_key(), &second_ca), &second_ca));
  EXPECT_TRUE(accepts(tls, ca()));
  EXPECT_TRUE(accepts(tls, second_ca));
  EXPECT_FALSE(accepts(tls, third_ca));
  EXPECT_FALSE(accepts(tls, make_identity("client", make_ec_key(), &third_ca), &third_ca));
}

TEST_F(StoreEntries, OnlyTheDatesOfATrustedCaAreIgnored) {
  Identity old = changed(make_identity("old", make_ec_key(), &ca(), true), ca(), expire);
  Identity client = make_identity("client", make_ec_key(), &old);
  Identity late = changed(make_identity("late", make_ec_key(), &old), old, expire);
  EXPECT_TRUE(accepts(trusting(pem_of(old.certificate)), client));
  EXPECT_THAT(trusting(pem_of(old.certificate)).warnings, ElementsAre(HasSubstr("a trusted certificate, expired on")));
  EXPECT_THAT(load(pem_of(client) + pem_of(old.certificate)).warnings,
              ElementsAre(HasSubstr("CN=old (EC, 256 bits), a certificate in the chain of key 1")));
  EXPECT_FALSE(accepts(trusting(pem_of(old.certificate)), late));
  EXPECT_FALSE(accepts(trusting(pem_of(late.certificate)), late));
  EXPECT_FALSE(accepts(trusting(pem_of(ca().certificate)), client, &old));
}

TEST_F(StoreEntries, AKeyEntryTrustsItsOwnCertificateButNotItsChain) {
  std::string store = Pkcs12File().key(ec(), "ec", "another").key(rsa(), "rsa").chain(ca()).finish();
  for (const char* password : {kPassword, ""}) {
    ListenerTls tls = trusting(store, password);
    EXPECT_TRUE(accepts(tls, ec(), &ca()));
    EXPECT_TRUE(accepts(tls, rsa()));
    EXPECT_FALSE(accepts(tls, issue("client"), &ca()));
    EXPECT_THAT(tls.warnings, ElementsAre(HasSubstr("CN=ca is not trusted")));
  }
  EXPECT_TRUE(accepts(trusting(test::pkcs12_of({}, kPassword, {&ca().certificate}), kPassword), issue("client")));
}

TEST_F(StoreEntries, APemTruststoreMayHoldOtherBlocks) {
  std::string trusted = test::written([&](BIO* bio) { return PEM_write_bio_X509_AUX(bio, ca().certificate.get()); });
  ListenerTls tls = trusting("# Comment: one\n" + pem_of(ec().key, "unknown") + "subject=CN = ca\n" + trusted +
                             pem_of(rsa().certificate).substr(0, 100));
  EXPECT_TRUE(accepts(tls, issue("client")));
  EXPECT_THAT(tls.warnings, Contains(HasSubstr("has no END line")));
}

TEST_F(StoreEntries, ATruststoreMayHaveMoreNamesThanAHandshakeHolds) {
  std::string bundle = pem_of(ca().certificate);
  for (int i = 0; i < 40; ++i) {
    std::vector<unsigned char> text(2'000, 'x');
    Identity each = changed(issue(std::to_string(i)), ca(), [&](X509* certificate) {
      X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), "name", MBSTRING_UTF8, text.data(),
                                 static_cast<int>(text.size()), -1, 0);
    });
    bundle += pem_of(each.certificate);
  }
  EXPECT_TRUE(accepts(trusting(bundle), issue("client")));
}

}  // namespace
}  // namespace pelton::broker::store_entries_test
