#include "proto/kerberos/tickets.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>

namespace pelton::proto::kerberos {
namespace {

// Logins that keep failing request at most one TGT in this time.
constexpr std::chrono::seconds kMinRefreshInterval{1};
constexpr int64_t kMaxRefreshRetrySeconds = 60;

// The type is signed, but its values continue past 2038.
int64_t seconds_of(krb5_timestamp time) { return static_cast<uint32_t>(time); }

std::string describe_source(std::string_view kind, const std::string& path) {
  return path.empty() ? fmt::format("the default {}", kind) : fmt::format("the {} {}", kind, path);
}

}  // namespace

std::string explain_client_failure(const Failure& failure) {
  auto because = [&](std::string_view cause) { return fmt::format("{} ({})", cause, failure.text); };
  switch (failure.code) {
    case KRB5_KDC_UNREACH:
    case KRB5_REALM_UNKNOWN:
    case KRB5_REALM_CANT_RESOLVE:
      return because("the KDC is unreachable");
    case KRB5KDC_ERR_C_PRINCIPAL_UNKNOWN:
    case KRB5KDC_ERR_S_PRINCIPAL_UNKNOWN:
    case KRB5_KT_NOTFOUND:
    case KRB5_PRINC_NOMATCH:
      return because("wrong principal");
    case KRB5KDC_ERR_PREAUTH_FAILED:
    case KRB5KRB_AP_ERR_BAD_INTEGRITY:
      return because("the key is wrong or has an old key version");
    case KRB5KDC_ERR_ETYPE_NOSUPP:
      return because("the account, the keytab and krb5.conf have no encryption type in common");
    case KRB5_KDCREP_MODIFIED:
      return because("the KDC may spell the principal differently; write the realm in upper case");
    case KRB5KRB_AP_ERR_SKEW:
    case KRB5_KDCREP_SKEW:
    case KRB5KRB_AP_ERR_TKT_NYV:
      return because("clock skew between this host and the KDC");
    case KRB5_FCC_NOFILE:
    case KRB5_CC_NOTFOUND:
    case KRB5KRB_AP_ERR_TKT_EXPIRED:
      return because("there is no valid ticket; run kinit");
    default:
      return failure.text;
  }
}

Tickets::~Tickets() {
  if (cache_ != nullptr) library().krb5_cc_destroy(context_.get(), cache_);
  if (client_ != nullptr) library().krb5_free_principal(context_.get(), client_);
}

Result<Credential, std::string> Tickets::credential() {
  if (cache_ == nullptr) {
    if (auto readable = check_krb5_conf(); !readable) return std::unexpected(readable.error());
  }
  if (krb5_error_code code = open()) {
    return std::unexpected("check krb5.conf and the principal: " + krb5_failure(context_.get(), code).text);
  }
  if ((distrusted_ || now_s() >= expires_at_s_) && Clock::now() >= earliest_refresh_) refresh();
  if (now_s() >= expires_at_s_) return std::unexpected(failures_.empty() ? "the ticket has expired" : failures_);
  return current_credential();
}

Result<Credential, std::string> Tickets::current_credential() const {
  OM_uint32 minor = 0;
  Credential credential;
  OM_uint32 major = library().gss_krb5_import_cred(&minor, cache_, nullptr, nullptr, credential.out());
  if (major != GSS_S_COMPLETE) return std::unexpected(gss_failure(major, minor).text);
  return credential;
}

std::string Tickets::realm_of(const std::string& host) const {
  char** realms = nullptr;
  if (library().krb5_get_host_realm(context_.get(), host.c_str(), &realms) != 0) return {};
  std::string realm = realms[0] != nullptr ? realms[0] : "";
  library().krb5_free_host_realm(context_.get(), realms);
  return realm;
}

std::vector<std::string> Tickets::names_in_default_realm(const std::string& host) const {
  const std::string realm = default_realm(context_.get());
  const std::string_view own_realm(client_->realm.data, client_->realm.length);
  if (realm.empty() || realm == own_realm || !realm_of(host).empty()) return {};
  std::vector<std::string> names{fmt::format("{}@{}", host, realm)};
  char* canonical = nullptr;
  if (library().krb5_expand_hostname(context_.get(), host.c_str(), &canonical) != 0) return names;
  if (host != canonical && realm_of(canonical).empty()) names.push_back(fmt::format("{}@{}", canonical, realm));
  library().krb5_free_string(context_.get(), canonical);
  return names;
}

void Tickets::refresh() {
  failures_.clear();
  if (options_.use_ticket_cache) {
    note_result(describe_source("ticket cache", options_.ticket_cache), copy_from_cache());
  }
  if (options_.use_keytab && wants_tgt())
    note_result(describe_source("keytab", options_.keytab), request_with_keytab());
  if (options_.use_client_keytab && wants_tgt()) {
    const krb5_error_code code = request_with_client_keytab();
    const char* name = std::getenv("KRB5_CLIENT_KTNAME");
    // Most hosts have no default client keytab, so its absence explains nothing.
    if (code != ENOENT || name != nullptr)
      note_result(describe_source("client keytab", name != nullptr ? name : ""), code);
  }
  if (renewable_ && wants_tgt() && now_s() < expires_at_s_) note_result("a renewal", renew());
  distrusted_ = false;
  earliest_refresh_ = Clock::now() + kMinRefreshInterval;
  const int64_t now = now_s();
  if (now >= expires_at_s_) return next_refresh_.reset();
  const int64_t retry_s = std::clamp<int64_t>((expires_at_s_ - now) / 2, 1, kMaxRefreshRetrySeconds);
  next_refresh_ = Clock::now() + std::chrono::seconds(now < renew_at_s_ ? renew_at_s_ - now : retry_s);
}

krb5_error_code Tickets::open() {
  if (cache_ != nullptr) return 0;
  context_ = {};
  if (krb5_error_code code = library().krb5_init_context(context_.out())) return code;
  if (client_ == nullptr && !options_.principal.empty()) {
    if (auto code = library().krb5_parse_name(context_.get(), options_.principal.c_str(), &client_)) return code;
  }
  return library().krb5_cc_new_unique(context_.get(), "MEMORY", nullptr, &cache_);
}

krb5_error_code Tickets::copy_from_cache() {
  krb5_context context = context_.get();
  krb5_ccache source = nullptr;
  krb5_error_code code = options_.ticket_cache.empty()
                             ? library().krb5_cc_default(context, &source)
                             : library().krb5_cc_resolve(context, options_.ticket_cache.c_str(), &source);
  if (code != 0) return code;
  krb5_principal owner = nullptr;
  code = library().krb5_cc_get_principal(context, source, &owner);
  if (code == 0) cache_owner_ = principal_text(context, owner);
  if (code == 0) code = copy_tgt(source, owner);
  if (code == 0 && client_ == nullptr) std::swap(client_, owner);
  library().krb5_free_principal(context, owner);
  library().krb5_cc_close(context, source);
  return code;
}

krb5_error_code Tickets::copy_tgt(krb5_ccache source, krb5_principal owner) {
  krb5_context context = context_.get();
  if (client_ != nullptr && library().krb5_principal_compare(context, client_, owner) == 0) return KRB5_PRINC_NOMATCH;
  const std::string realm(owner->realm.data, owner->realm.length);
  krb5_creds wanted{};
  wanted.client = owner;
  krb5_error_code code = library().krb5_build_principal(context, &wanted.server, owner->realm.length, realm.c_str(),
                                                        KRB5_TGS_NAME, realm.c_str(), nullptr);
  krb5_creds tgt{};
  if (code == 0) code = library().krb5_cc_retrieve_cred(context, source, 0, &wanted, &tgt);
  library().krb5_free_principal(context, wanted.server);
  return code != 0 ? code : store(tgt);
}

krb5_error_code Tickets::request_with_keytab() {
  if (client_ == nullptr) return KRB5_PRINC_NOMATCH;
  Keytab keytab(context_.get());
  const krb5_error_code code = keytab.open(options_.keytab);
  return code != 0 ? code : request_tgt(keytab, client_);
}

// Unless the keytab has the expected principal, this chooses as MIT Kerberos does: the owner of the ticket cache, or
// without a cache the keytab's first principal.
krb5_error_code Tickets::request_with_client_keytab() {
  krb5_context context = context_.get();
  Keytab keytab(context);
  if (krb5_error_code code = keytab.open_client_default()) return code;
  const std::string expected = full_principal(context, options_.expected_principal);
  std::string chosen = cache_owner_;
  krb5_error_code code = keytab.for_each([&](const krb5_keytab_entry& entry) {
    std::string name = principal_text(context, entry.principal);
    if (chosen.empty() || name == expected) chosen = std::move(name);
  });
  if (code != 0) return code;
  if (client_ != nullptr) return request_tgt(keytab, client_);
  krb5_principal client = nullptr;
  code = chosen.empty() ? KRB5_KT_NOTFOUND : library().krb5_parse_name(context, chosen.c_str(), &client);
  if (code == 0) code = request_tgt(keytab, client);
  if (code == 0) std::swap(client_, client);
  library().krb5_free_principal(context, client);
  return code;
}

krb5_error_code Tickets::request_tgt(const Keytab& keytab, krb5_principal client) {
  krb5_creds tgt{};
  krb5_error_code code =
      library().krb5_get_init_creds_keytab(context_.get(), &tgt, client, keytab.get(), 0, nullptr, nullptr);
  return code != 0 ? code : store(tgt);
}

krb5_error_code Tickets::renew() {
  krb5_creds tgt{};
  krb5_error_code code = library().krb5_get_renewed_creds(context_.get(), &tgt, client_, cache_, nullptr);
  return code != 0 ? code : store(tgt);
}

// Replaces all tickets with `tgt` if that is an improvement, and frees its contents.
krb5_error_code Tickets::store(krb5_creds& tgt) {
  const int64_t start = seconds_of(tgt.times.starttime != 0 ? tgt.times.starttime : tgt.times.authtime);
  const int64_t end = seconds_of(tgt.times.endtime);
  krb5_error_code code = end > now_s() ? 0 : KRB5KRB_AP_ERR_TKT_EXPIRED;
  if (code == 0 && (distrusted_ || end > expires_at_s_)) {
    ++generation_;
    code = library().krb5_cc_initialize(context_.get(), cache_, tgt.client);
    if (code == 0) code = library().krb5_cc_store_cred(context_.get(), cache_, &tgt);
    expires_at_s_ = code == 0 ? end : 0;
    // This is the default of Java's sasl.kerberos.ticket.renew.window.factor.
    renew_at_s_ = expires_at_s_ - (end - start) / 5;
    renewable_ = seconds_of(tgt.times.renew_till) > end;
    distrusted_ = false;
  }
  library().krb5_free_cred_contents(context_.get(), &tgt);
  return code;
}

void Tickets::note_result(const std::string& source, krb5_error_code code) {
  if (code == 0) return check_identity(source);
  failures_ += fmt::format("{}no ticket from {}: {}", failures_.empty() ? "" : "; ", source,
                           explain_client_failure(krb5_failure(context_.get(), code)));
}

// The principal never changes after the first TGT, so one check is enough.
void Tickets::check_identity(const std::string& source) {
  if (std::exchange(identity_checked_, true) || options_.expected_principal.empty()) return;
  const std::string actual = principal_text(context_.get(), client_);
  if (actual == full_principal(context_.get(), options_.expected_principal)) return;
  warning_ = fmt::format("sasl.kerberos.principal is {}, but the client logs in as {} from {}; {}",
                         options_.expected_principal, actual, source,
                         options_.principal.empty() ? "set sasl.kerberos.keytab, or run kinit for that principal"
                                                    : "the principal of the JAAS entry takes precedence");
}

// The library corrects the time by its offset from the KDC's clock.
int64_t Tickets::now_s() const {
  krb5_timestamp now = 0;
  library().krb5_timeofday(context_.get(), &now);
  return seconds_of(now);
}

}  // namespace pelton::proto::kerberos
