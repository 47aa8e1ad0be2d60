#include "broker/security/tls/crl_cache.h"

#include <openssl/x509v3.h>
#include <pthread.h>

#include <algorithm>
#include <array>
#include <system_error>
#include <utility>

#include "reactor/http/http_client.h"

namespace pelton::broker {
namespace {

constexpr size_t kMaxCrlEntries = 256;
// A server that does not respond occupies one thread for each of its lists, and must not delay the lists of other CAs.
constexpr size_t kMaxCrlThreads = 32;

bool is_ca_certificate(X509* certificate) { return (X509_get_extension_flags(certificate) & EXFLAG_CA) != 0; }

// The key has everything that the choice of lists depends on. It is empty if OpenSSL fails.
std::string crl_entry_key(X509* certificate, const X509* issuer) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned size = 0;
  if (X509_digest(issuer, EVP_sha256(), digest.data(), &size) != 1) return {};
  std::string key(digest.begin(), digest.begin() + size);
  key.push_back(is_ca_certificate(certificate) ? 'c' : 'l');
  if (int index = X509_get_ext_by_NID(certificate, NID_crl_distribution_points, -1); index >= 0) {
    const ASN1_OCTET_STRING* points = X509_EXTENSION_get_data(X509_get_ext(certificate, index));
    key.append(reinterpret_cast<const char*>(ASN1_STRING_get0_data(points)),
               static_cast<size_t>(ASN1_STRING_length(points)));
  }
  return key;
}

Certificate reference_to(X509* certificate) {
  X509_up_ref(certificate);
  return Certificate(certificate);
}

}  // namespace

Result<std::shared_ptr<RevocationChecker>, std::string> CrlCache::shared(const RevocationSettings& settings) {
  if (!settings.enabled()) return nullptr;
  if (auto loaded = settings.downloads() ? load_libcurl() : Result<void, std::string>(); !loaded)
    return std::unexpected("revocation lists cannot be downloaded: " + loaded.error());
  static std::mutex mutex;
  static std::vector<std::shared_ptr<CrlCache>> caches;
  std::lock_guard lock(mutex);
  for (const auto& cache : caches) {
    if (cache->settings_ == settings) return cache;
  }
  std::shared_ptr<CrlCache> cache(new CrlCache(settings));
  if (auto read = cache->loader_.read_file(); !read) return std::unexpected(std::move(read.error()));
  // Further threads are started by this one, because a thread that a shard starts would be pinned to the shard's core.
  if (std::lock_guard own(cache->mutex_); !cache->add_thread())
    return std::unexpected("the thread that loads revocation lists cannot be started");
  return caches.emplace_back(std::move(cache));
}

CrlCache::CrlCache(const RevocationSettings& settings)
    : settings_(settings), only_leaf_(java::flag(settings.java_properties, java::kCheckOnlyLeaf)), loader_(settings) {}

CrlCache::~CrlCache() {
  std::lock_guard lock(mutex_);
  stopping_ = true;
  for (std::jthread& thread : threads_) thread.request_stop();
}

RevocationStatus CrlCache::check(STACK_OF(X509) * chain) {
  RevocationStatus worst = RevocationStatus::kGood;
  std::lock_guard lock(mutex_);
  // As in the JDK, the trust anchor is not checked.
  for (int i = 0; i + 1 < sk_X509_num(chain); ++i) {
    X509* certificate = sk_X509_value(chain, i);
    if (only_leaf_ && is_ca_certificate(certificate)) continue;
    worst = std::max(worst, check_one(certificate, sk_X509_value(chain, i + 1)));
  }
  return worst;
}

RevocationStatus CrlCache::check_one(X509* certificate, X509* issuer) {
  std::string key = crl_entry_key(certificate, issuer);
  auto found = entries_.find(key);
  if (found == entries_.end()) {
    if (key.empty() || (entries_.size() >= kMaxCrlEntries && !evict_oldest())) return RevocationStatus::kUnknown;
    found = entries_.emplace(std::move(key), Entry{reference_to(certificate), reference_to(issuer)}).first;
  }
  Entry& entry = found->second;
  if (entry.loading) return RevocationStatus::kPending;
  if (LoadedCrls::Clock::now() < entry.lists.expiry) return entry.lists.status(certificate);
  entry.loading = true;
  queue_.push_back(&entry);
  queued_.notify_one();
  return RevocationStatus::kPending;
}

bool CrlCache::evict_oldest() {
  auto oldest = std::ranges::min_element(
      entries_, {}, [](const auto& each) { return std::pair(each.second.loading, each.second.lists.expiry); });
  if (oldest->second.loading) return false;
  entries_.erase(oldest);
  return true;
}

bool CrlCache::add_thread() {
  try {
    threads_.emplace_back([this](const std::stop_token& stop) { run(stop); });
    return true;
  } catch (const std::system_error&) {
    return false;
  }
}

void CrlCache::run(const std::stop_token& stop) {
  pthread_setname_np(pthread_self(), "pelton-crl");
  while (true) {
    std::unique_lock lock(mutex_);
    if (!queued_.wait(lock, stop, [this] { return !queue_.empty(); }) || stopping_) return;
    Entry& entry = *queue_.front();
    queue_.pop_front();
    if (++busy_threads_ == threads_.size() && threads_.size() < kMaxCrlThreads) add_thread();
    lock.unlock();
    LoadedCrls lists = loader_.load(entry.certificate.get(), entry.issuer.get(), entry.lists, stop);
    lock.lock();
    std::swap(entry.lists, lists);
    entry.loading = false;
    --busy_threads_;
    lock.unlock();  // The previous lists are freed without the mutex.
  }
}

}  // namespace pelton::broker
