// Keystores for tests as bytes, in the formats that people have.
#pragma once

#include <initializer_list>
#include <string>

#include <openssl/pem.h>
#include <openssl/pkcs12.h>

#include "tests/unit/reactor/tls/tls_identity.h"

namespace pelton::broker::test {

using pelton::test::Identity;

template <class Write>
std::string written(Write write) {
  std::unique_ptr<BIO, FreeWith<BIO_free_all>> bio(BIO_new(BIO_s_mem()));
  CHECK(write(bio.get()) == 1, "written");
  char* data = nullptr;
  long size = BIO_get_mem_data(bio.get(), &data);
  return {data, static_cast<size_t>(size)};
}

inline std::string pem_of(const Certificate& certificate) {
  return written([&](BIO* bio) { return PEM_write_bio_X509(bio, certificate.get()); });
}

// PKCS8; encrypted where there is a password.
inline std::string pem_of(const EvpKey& key, const std::string& password = {}) {
  const EVP_CIPHER* cipher = password.empty() ? nullptr : EVP_aes_256_cbc();
  return written([&](BIO* bio) {
    return PEM_write_bio_PKCS8PrivateKey(bio, key.get(), cipher, password.data(), static_cast<int>(password.size()),
                                         nullptr, nullptr);
  });
}

inline std::string pem_of(const Identity& identity) { return pem_of(identity.key) + pem_of(identity.certificate); }

// Without a key and a certificate of its own: a truststore. `cipher`: of the certificates, as a NID; 0: today's.
inline std::string pkcs12_of(const Identity& identity, const std::string& password,
                             std::initializer_list<const Certificate*> others = {}, int cipher = 0) {
  STACK_OF(X509)* stack = sk_X509_new_null();
  for (const Certificate* each : others) sk_X509_push(stack, each->get());
  std::unique_ptr<PKCS12, FreeWith<PKCS12_free>> store(
      PKCS12_create(password.c_str(), "broker", identity.key.get(), identity.certificate.get(), stack, 0, cipher, 0, 0,
                    0));
  sk_X509_free(stack);
  return written([&](BIO* bio) { return i2d_PKCS12_bio(bio, store.get()); });
}

}  // namespace pelton::broker::test
