#include "broker/security/tls/store_files.h"

#include <fmt/format.h>
#include <openssl/evp.h>

namespace pelton::broker {
namespace {

void add(std::string& all, const std::string& part) { all.append(fmt::format("{}:", part.size())).append(part); }

TlsDigest digest_of(const StoreFiles& files, const SslTexts& texts) {
  std::string all;
  for (const StoreFile* file : {&files.keystore, &files.truststore}) add(all, file->bytes), add(all, file->error);
  texts.for_each([&](const SslText& text) { add(all, text.value); });
  TlsDigest digest{};
  EVP_Digest(all.data(), all.size(), digest.data(), nullptr, EVP_sha256(), nullptr);
  OPENSSL_cleanse(all.data(), all.size());
  return digest;
}

}  // namespace

StoreFiles StoreFiles::read(SslTexts& texts) {
  texts.reread_provided();
  StoreFiles files;
  files.keystore = read_store_file(texts.value("ssl.keystore.location"));
  files.truststore = read_store_file(texts.value("ssl.truststore.location"));
  files.digest = digest_of(files, texts);
  return files;
}

}  // namespace pelton::broker
