#include "proto/sasl/scram.h"

#include <gtest/gtest.h>

#include <array>
#include <string>
#include <utility>

#include "proto/sasl/plain.h"
#include "reactor/base/base64.h"

namespace pelton::proto::sasl {
namespace {

struct ScramVector {
  ScramHash hash;
  std::string client_nonce;
  std::string server_nonce;
  std::string salt;
  std::array<std::string, 4> messages;  // Client-first, server-first, client-final and server-final.
};

const ScramVector kRfc5802{
    ScramHash::kSha1,
    "fyko+d2lbbFgONRv9qkxdawL",
    "3rfcNHYJY1ZVvWVs7j",
    "QSXCR+Q6sek8bf92",
    {"n,,n=user,r=fyko+d2lbbFgONRv9qkxdawL", "r=fyko+d2lbbFgONRv9qkxdawL3rfcNHYJY1ZVvWVs7j,s=QSXCR+Q6sek8bf92,i=4096",
     "c=biws,r=fyko+d2lbbFgONRv9qkxdawL3rfcNHYJY1ZVvWVs7j,p=v0X8v3Bz2T0CJGbJQyF0X+HI4Ts=",
     "v=rmF9pqV8S7suAoZWja4dJRkFsKQ="}};

const ScramVector kRfc7677{ScramHash::kSha256,
                           "rOprNGfwEbeRWgbNEkqO",
                           "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0",
                           "W22ZaJ0SNY7soEsUEjb6gQ==",
                           {"n,,n=user,r=rOprNGfwEbeRWgbNEkqO",
                            "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096",
                            "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,"
                            "p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
                            "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="}};

// Both sides of a test vector, with PBKDF2 computed once.
class ScramPeers {
 public:
  explicit ScramPeers(const ScramVector& vector) : vector_(vector), cache_{*decode_base64(vector.salt), 4096} {
    cache_.value = salt_password(vector.hash, "pencil", cache_.salt, 4096);
    credential_ = make_credential(vector.hash, cache_.value, cache_.salt, 4096);
  }

  [[nodiscard]] ScramClient client() const { return {vector_.hash, "user", "pencil", vector_.client_nonce}; }
  [[nodiscard]] ScramServer server(ScramClientFirst first) const {
    return {vector_.hash, std::move(first), credential_, vector_.server_nonce};
  }

  [[nodiscard]] bool server_accepts(std::string_view client_first, std::string_view client_final) const {
    auto first = parse_client_first(client_first);
    return first && server(*first).final_message(client_final);
  }

  [[nodiscard]] bool client_accepts(std::string_view server_first, std::string_view server_final) const {
    ScramClient peer = client();
    SaltedPassword cache = cache_;
    return peer.final_message(server_first, &cache) && peer.verify(server_final);
  }

  // Returns the client-final message with a valid proof, whatever the other fields are.
  [[nodiscard]] std::string signed_final(const std::string& without_proof) const {
    std::string transcript = vector_.messages[0].substr(3) + "," + vector_.messages[1] + "," + without_proof;
    std::string proof = client_key(vector_.hash, cache_.value);
    std::string signature = hmac(vector_.hash, credential_.stored_key, transcript);
    for (size_t i = 0; i < proof.size(); ++i) proof[i] = static_cast<char>(proof[i] ^ signature[i]);
    return without_proof + ",p=" + encode_base64(proof);
  }

 private:
  const ScramVector& vector_;
  SaltedPassword cache_;
  ScramCredential credential_;
};

TEST(Scram, BothSidesReproduceTheRfcVectors) {
  for (const ScramVector* vector : {&kRfc5802, &kRfc7677}) {
    ScramPeers peers(*vector);
    ScramClient client = peers.client();
    EXPECT_EQ(client.first_message(), vector->messages[0]);
    ScramServer server = peers.server(parse_client_first(vector->messages[0]).value());
    EXPECT_EQ(server.first_message(), vector->messages[1]);
    EXPECT_EQ(client.final_message(vector->messages[1]), vector->messages[2]);
    EXPECT_EQ(server.final_message(vector->messages[2]), vector->messages[3]);
    EXPECT_TRUE(client.verify(vector->messages[3]));
  }
}

TEST(Scram, AVectorWithOneChangedByteIsRejected) {
  for (const ScramVector* vector : {&kRfc5802, &kRfc7677}) {
    ScramPeers peers(*vector);
    ASSERT_TRUE(peers.server_accepts(vector->messages[0], vector->messages[2]));
    ASSERT_TRUE(peers.client_accepts(vector->messages[1], vector->messages[3]));
    for (size_t message = 0; message < 4; ++message) {
      // A change of the server-first message can cost a run of PBKDF2, so each of its bytes gets fewer values.
      int step = message == 1 ? 127 : 1;
      for (size_t at = 0; at < vector->messages[message].size(); ++at) {
        for (int mask = 1; mask < 256; mask += step) {
          std::array<std::string, 4> changed = vector->messages;
          changed[message][at] = static_cast<char>(changed[message][at] ^ mask);
          ASSERT_FALSE(message % 2 == 0 ? peers.server_accepts(changed[0], changed[2])
                                        : peers.client_accepts(changed[1], changed[3]))
              << changed[message];
        }
      }
    }
  }
}

TEST(Scram, AValidProofDoesNotExcuseAnotherNonceOrBinding) {
  ScramPeers peers(kRfc7677);
  auto accepts = [&](const std::string& fields) {
    return peers.server_accepts(kRfc7677.messages[0], peers.signed_final(fields));
  };
  std::string nonce = kRfc7677.client_nonce + kRfc7677.server_nonce;
  EXPECT_TRUE(accepts("c=biws,r=" + nonce));
  EXPECT_TRUE(accepts("c=biws,r=" + kRfc7677.client_nonce + nonce));
  for (const std::string& other : {kRfc7677.client_nonce, kRfc7677.server_nonce, "x" + nonce, nonce + "x"})
    EXPECT_FALSE(accepts("c=biws,r=" + other)) << other;
  EXPECT_FALSE(accepts("c=eSws,r=" + nonce));
}

TEST(Scram, TheClientRejectsAWeakOrExpensiveChallenge) {
  for (const char* challenge : {"r=abcX,s=c2FsdA==,i=4095", "r=abcX,s=c2FsdA==,i=16385", "r=abc,s=c2FsdA==,i=4096",
                                "r=Xabc,s=c2FsdA==,i=4096", "r=abcX,s=,i=4096", "m=x,r=abcX,s=c2FsdA==,i=4096", ""}) {
    ScramClient client(ScramHash::kSha512, "user", "pencil", "abc");
    EXPECT_FALSE(client.final_message(challenge)) << challenge;
    EXPECT_FALSE(client.verify("v="));
  }
}

TEST(Scram, ClientFirstMessage) {
  auto first = parse_client_first("n,a=a=2Cb=3D2C,n=a=2Cb=3D2C,r=x,tokenauth=true");
  ASSERT_TRUE(first);
  EXPECT_EQ(first->user, "a,b=2C");
  EXPECT_EQ(first->authorization_id, "a,b=2C");
  EXPECT_TRUE(first->token_authentication);
  EXPECT_EQ(ScramClient(ScramHash::kSha256, "a,b=2C", "", "x").first_message(), "n,,n=a=2Cb=3D2C,r=x");
  for (const char* message : {"", "n,,", "n,,n=,r=x", "n,,n=a=,r=x", "n,,n=a,r=", "n,,n=a", "n,a=,n=a,r=x",
                              "p=tls-unique,,n=a,r=x", "n,,m=x,n=a,r=x", "n,,n=a,r=x,"})
    EXPECT_FALSE(parse_client_first(message)) << message;
}

TEST(Scram, SaltsHaveTheFormOfJava) {
  EXPECT_EQ(java_style_salt(std::string(17, '\0')), "0");
  EXPECT_EQ(java_style_salt(std::string(15, '\0') + "\x05\x0f"), "zz");
  EXPECT_EQ(java_style_salt(std::string(17, '\xff')).size(), 26U);
}

TEST(Plain, Message) {
  using namespace std::string_view_literals;
  auto message = parse_plain_message("id\0user\0pass word"sv);
  ASSERT_TRUE(message);
  EXPECT_EQ(message->authorization_id, "id");
  EXPECT_EQ(message->user, "user");
  EXPECT_EQ(message->password, "pass word");
  for (std::string_view text : {""sv, "user"sv, "user\0pass"sv, "\0\0pass"sv, "\0user\0"sv, "\0user\0pass\0x"sv})
    EXPECT_FALSE(parse_plain_message(text));
}

}  // namespace
}  // namespace pelton::proto::sasl
