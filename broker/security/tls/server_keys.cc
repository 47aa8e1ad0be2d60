#include "broker/security/tls/server_keys.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "broker/security/tls/handshake_probe.h"
#include "reactor/tls/certificate_info.h"

namespace pelton::broker {
namespace {

using SharedContext = std::shared_ptr<const TlsContext>;

std::vector<Certificate> share_all(const std::vector<Certificate>& certificates) {
  std::vector<Certificate> shared;
  shared.reserve(certificates.size());
  for (const Certificate& each : certificates) shared.push_back(share(each));
  return shared;
}

Result<SharedContext, std::string> context_with(const TlsSettings& common, const std::vector<const KeyEntry*>& keys) {
  const TlsIdentity& first = keys.front()->identity;
  TlsSettings settings{.certificate = share(first.certificate),
                       .key = share(first.key),
                       .chain = share_all(first.chain),
                       .trusted = share_all(common.trusted),
                       .alternatives = {},
                       .client_auth = common.client_auth,
                       .min_version = common.min_version,
                       .max_version = common.max_version,
                       .ciphers = common.ciphers,
                       .ciphersuites = common.ciphersuites,
                       .kernel_offload = common.kernel_offload,
                       .revocation = common.revocation};
  for (size_t i = 1; i < keys.size(); ++i) {
    const TlsIdentity& other = keys[i]->identity;
    settings.alternatives.push_back({share(other.certificate), share(other.key), share_all(other.chain)});
  }
  return TlsContext::make(std::move(settings));
}

const char* version_name(int version) { return version == TLS1_3_VERSION ? "TLSv1.3" : "TLSv1.2"; }

// Returns why a client that verifies the entry's certificate rejects it.
std::optional<std::string> certificate_defect(const KeyEntry& entry, int64_t now_s) {
  X509* certificate = entry.identity.certificate.get();
  if (!allows_server_use(certificate)) return "lacks the key usage digitalSignature or serverAuth";
  return validity_problem(certificate, now_s);
}

class KeySelection {
 public:
  explicit KeySelection(const TlsSettings& common) : common_(common) {}

  bool empty() const { return selected_.empty(); }

  void skip(const KeyEntry& entry, const std::string& why) {
    skipped_.push_back(fmt::format("{} is not used: {}", entry.label, why));
  }

  void consider(const KeyEntry& entry) {
    int type = key_type(entry.identity.certificate.get());
    auto rival = std::ranges::find(selected_, type,
                                   [](const KeyEntry* each) { return key_type(each->identity.certificate.get()); });
    if (rival != selected_.end())
      skip(entry, fmt::format("{} has the same type and comes first", (*rival)->label));
    else if (auto works = try_alone(entry); !works)
      skip(entry, works.error());
    else
      selected_.push_back(&entry);
  }

  Result<SharedContext, std::string> finish(std::vector<std::string>& warnings) const {
    if (empty()) return std::unexpected(fmt::format("{}", fmt::join(skipped_, "; ")));
    for (int version = common_.min_version; version <= common_.max_version; ++version) {
      if (working_versions_.contains(version)) continue;
      warnings.push_back(
          fmt::format("{} handshakes will fail, because no key fits that version and its cipher suites; "
                      "check ssl.cipher.suites",
                      version_name(version)));
    }
    for (const KeyEntry* entry : selected_) {
      if (allows_server_use(entry->identity.certificate.get())) continue;
      warnings.push_back(
          fmt::format("clients may reject {}; get a certificate with the key usages digitalSignature "
                      "and serverAuth",
                      entry->label));
    }
    warnings.insert(warnings.end(), skipped_.begin(), skipped_.end());
    return selected_.size() == 1 ? last_working_ : context_with(common_, selected_);
  }

 private:
  // Succeeds if the key completes a handshake in at least one of the enabled versions.
  Result<void, std::string> try_alone(const KeyEntry& entry) {
    auto context = context_with(common_, {&entry});
    if (!context) return std::unexpected(context.error());
    std::vector<std::string> failures;
    for (int version = common_.min_version; version <= common_.max_version; ++version) {
      if (auto done = probe_handshake(**context, version); !done) {
        failures.push_back(fmt::format("{} fails ({})", version_name(version), done.error()));
        continue;
      }
      working_versions_.insert(version);
      last_working_ = *context;
    }
    if (last_working_ == *context) return {};
    return std::unexpected(fmt::format("{}", fmt::join(failures, " and ")));
  }

  const TlsSettings& common_;
  std::vector<const KeyEntry*> selected_;
  std::vector<std::string> skipped_;
  std::set<int> working_versions_;
  SharedContext last_working_;
};

}  // namespace

Result<SharedContext, std::string> make_server_context(const TlsSettings& common, const std::vector<KeyEntry>& entries,
                                                       int64_t now_s, std::vector<std::string>& warnings) {
  KeySelection selection(common);
  for (const KeyEntry& entry : entries)
    if (!certificate_defect(entry, now_s)) selection.consider(entry);
  bool has_good_key = !selection.empty();
  for (const KeyEntry& entry : entries) {
    auto defect = certificate_defect(entry, now_s);
    if (defect && has_good_key) selection.skip(entry, "its certificate " + *defect);
    if (defect && !has_good_key) selection.consider(entry);
  }
  return selection.finish(warnings);
}

}  // namespace pelton::broker
