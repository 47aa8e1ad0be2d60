#include "broker/security/store_files.h"

#include <cerrno>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <openssl/evp.h>
#include <sys/stat.h>
#include <unistd.h>

#include "reactor/base/result.h"

namespace pelton::broker {
namespace {

// The largest bundles of certificates have a quarter of a MiB.
constexpr off_t kLargest = 8 << 20;

class OpenFile {
 public:
  explicit OpenFile(const std::string& path) : fd_(open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK)) {}
  OpenFile(const OpenFile&) = delete;
  OpenFile& operator=(const OpenFile&) = delete;
  ~OpenFile() {
    if (fd_ >= 0) close(fd_);
  }
  int fd() const { return fd_; }

 private:
  int fd_;
};

std::string why(int code) {
  if (code == ENOENT) return "the file does not exist";
  if (code == EACCES) return fmt::format("user {} has no permission to read the file", geteuid());
  return fmt::format("the file cannot be read: {}", to_string(SysError{code}));
}

StoreFile read_file(const std::string& path) {
  if (path.empty()) return {};
  OpenFile file(path);
  struct stat facts;
  if (file.fd() < 0 || fstat(file.fd(), &facts) != 0) return {{}, why(errno)};
  if (!S_ISREG(facts.st_mode)) return {{}, "not a regular file"};
  if (facts.st_size > kLargest) return {{}, "the file is too large for a keystore or truststore"};
  std::string bytes(static_cast<size_t>(facts.st_size), '\0');
  size_t have = 0;
  while (have < bytes.size()) {
    ssize_t got = read(file.fd(), bytes.data() + have, bytes.size() - have);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return {{}, why(errno)};
    if (got == 0) break;
    have += static_cast<size_t>(got);
  }
  bytes.resize(have);
  if (bytes.empty()) return {{}, "the file is empty"};
  return {std::move(bytes), {}};
}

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

StoreFiles StoreFiles::read(const SslTexts& texts) {
  StoreFiles files;
  files.keystore = read_file(texts.value("ssl.keystore.location"));
  files.truststore = read_file(texts.value("ssl.truststore.location"));
  files.digest = digest_of(files, texts);
  return files;
}

}  // namespace pelton::broker
