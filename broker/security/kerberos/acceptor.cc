#include "broker/security/kerberos/acceptor.h"

#include <fmt/format.h>

#include <atomic>
#include <optional>
#include <vector>

#include "broker/security/kerberos/replay_cache.h"
#include "broker/security/kerberos/ticket_service.h"
#include "broker/security/sasl/temporary_failure.h"
#include "proto/kerberos/keytab.h"

namespace pelton::broker::kerberos {
namespace {

namespace gss = proto::kerberos;

// The first byte is the set of security layers, and the others are the maximum size of a protected message.
constexpr std::string_view kNoSecurityLayer("\1\0\0\0", 4);

std::string_view cause_of(krb5_error_code code) {
  switch (code) {
    case KRB5KRB_AP_ERR_NOT_US:
    case KRB5KRB_AP_WRONG_PRINC:
      return "wrong principal: the ticket is for another service name or host";
    case KRB5KRB_AP_ERR_BADKEYVER:
      return "key version mismatch: the keytab or the ticket is out of date, or the key has a wrong password or salt";
    case KRB5KRB_AP_ERR_NOKEY:
      return "the keytab has no key for the ticket's encryption type";
    case KRB5KRB_AP_ERR_BAD_INTEGRITY:
      return "the keytab's key differs from the KDC's, or the token is damaged";
    case KRB5KRB_AP_ERR_SKEW:
    case KRB5KRB_AP_ERR_TKT_NYV:
      return "clock skew: synchronize the clocks of the client, the broker and the KDC";
    case KRB5KRB_AP_ERR_TKT_EXPIRED:
      return "the ticket has expired, or there is clock skew";
    case KRB5KRB_AP_ERR_REPEAT:
      return "replayed token";
    default:
      return "the token cannot be accepted";
  }
}

// Returns an empty text if krb5.conf names no default realm.
Result<std::string, gss::Failure> read_default_realm() {
  gss::Krb5Context context;
  if (krb5_error_code code = gss::library().krb5_init_context(context.out()); code != 0)
    return std::unexpected(gss::krb5_failure(nullptr, code));
  return gss::default_realm(context.get());
}

bool is_key_mismatch(krb5_error_code code) {
  return code == KRB5KRB_AP_ERR_BADKEYVER || code == KRB5KRB_AP_ERR_BAD_INTEGRITY || code == KRB5KRB_AP_ERR_NOT_US;
}

// For a named principal, MIT Kerberos tries only the key with the ticket's version number. Java also tries another, and
// keytabs for Active Directory often rely on that. For "*", MIT Kerberos tries every key, so this returns such a
// credential for a copy of the principal's keys. It returns nothing if the ticket is for another principal of the
// keytab, which may have the same key.
std::optional<gss::Credential> credential_for_any_version(const AcceptorSettings& settings, std::string_view token) {
  static std::atomic<uint64_t> copies{0};
  gss::Krb5Context context;
  if (settings.principal == "*" || gss::library().krb5_init_context(context.out()) != 0) return std::nullopt;
  const std::string own = gss::full_principal(context.get(), settings.principal);
  const std::string service = ticket_service(context.get(), token);
  // The library frees a keytab in memory with its last user, which is the credential.
  const AcceptorSettings copied{"*", fmt::format("MEMORY:pelton-{}", ++copies), {}};
  gss::Keytab file(context.get());
  gss::Keytab copy(context.get());
  if (own.empty() || service.empty() || file.open(settings.keytab) != 0 || copy.open(copied.keytab) != 0)
    return std::nullopt;
  bool usable = true;
  const krb5_error_code code = file.for_each([&](krb5_keytab_entry& entry) {
    const std::string name = gss::principal_text(context.get(), entry.principal);
    usable &= name == own ? gss::library().krb5_kt_add_entry(context.get(), copy.get(), &entry) == 0 : name != service;
  });
  if (code != 0 || !usable) return std::nullopt;
  auto credential = acquire_credential(copied);
  if (!credential) return std::nullopt;
  return std::move(*credential);
}

}  // namespace

Result<gss::Credential, std::string> acquire_credential(const AcceptorSettings& settings) {
  const auto& library = gss::load_library();
  if (!library) return std::unexpected(library.error());
  if (auto readable = gss::check_krb5_conf(); !readable) return std::unexpected(readable.error());
  auto unusable = [&](const gss::Failure& failure) {
    return std::unexpected(fmt::format("cannot load the key of {} from {}: {}", settings.principal,
                                       settings.keytab.empty() ? "the default keytab" : settings.keytab, failure.text));
  };
  auto name =
      settings.principal == "*" ? gss::Name() : gss::import_name(settings.principal, library->principal_name_type);
  if (!name) return unusable(name.error());
  auto cache = replay_cache_name();
  if (!cache) return std::unexpected("cannot create the replay cache: " + to_string(cache.error()));
  std::vector<gss_key_value_element_desc> elements;
  if (!settings.keytab.empty()) elements.push_back({"keytab", settings.keytab.c_str()});
  if (!cache->empty()) elements.push_back({"rcache", cache->c_str()});
  const gss_key_value_set_desc store{static_cast<OM_uint32>(elements.size()), elements.data()};
  gss::Credential credential;
  OM_uint32 minor = 0;
  OM_uint32 major =
      library->gss_acquire_cred_from(&minor, name->get(), GSS_C_INDEFINITE, library->mechanisms, GSS_C_ACCEPT,
                                     elements.empty() ? nullptr : &store, credential.out(), nullptr, nullptr);
  if (major != GSS_S_COMPLETE) return unusable(gss::gss_failure(major, minor));
  return credential;
}

sasl::Step Acceptor::step(std::string_view token) {
  if (awaited_ == Awaited::kTicket) return accept_ticket(token);
  if (awaited_ == Awaited::kLayerChoice) return finish(token);
  return token.empty() ? offer_layers() : failure("the client did not acknowledge the context with an empty token");
}

sasl::Step Acceptor::accept_ticket(std::string_view token) {
  auto credential = acquire_credential(*settings_);
  // The keytab is missing or empty for a moment while a tool such as cp replaces it.
  if (!credential) return sasl::temporary_failure(std::move(credential.error()));
  auto reply = establish(*credential, token);
  if (!reply && is_key_mismatch(reply.error().code)) {
    if (auto other = credential_for_any_version(*settings_, token)) {
      auto second = establish(*other, token);
      if (second || !is_key_mismatch(second.error().code)) reply = std::move(second);
    }
  }
  if (!reply) {
    const gss::Failure& refused = reply.error();
    std::string reason = fmt::format("{} ({})", cause_of(refused.code), refused.text);
    // Apache Kafka also lets the client retry after these two.
    const bool temporary = refused.code == KRB5KRB_AP_ERR_REPEAT || refused.code == KRB5KRB_AP_ERR_TKT_NYV;
    return temporary ? sasl::temporary_failure(std::move(reason)) : failure(std::move(reason));
  }
  if (client_.starts_with("WELLKNOWN/ANONYMOUS@")) return failure("the ticket is anonymous");
  // There is a reply only if the client has requested mutual authentication.
  return reply->empty() ? offer_layers() : challenge(std::move(*reply), Awaited::kAcknowledgement);
}

// Kerberos establishes a context with one token, so a request to continue is a failure too.
Result<std::string, gss::Failure> Acceptor::establish(const gss::Credential& credential, std::string_view token) {
  context_ = {};
  gss_buffer_desc input = gss::input_buffer(token);
  gss::Name client;
  gss::Buffer output;
  OM_uint32 minor = 0;
  OM_uint32 major =
      gss::library().gss_accept_sec_context(&minor, context_.out(), credential.get(), &input, GSS_C_NO_CHANNEL_BINDINGS,
                                            client.out(), nullptr, output.out(), nullptr, nullptr, nullptr);
  if (major != GSS_S_COMPLETE) return std::unexpected(gss::gss_failure(major, minor));
  auto name = gss::display_name(client);
  if (!name) return std::unexpected(name.error());
  client_ = std::move(*name);
  return output.str();
}

sasl::Step Acceptor::offer_layers() {
  auto offer = gss::wrap(context_, kNoSecurityLayer);
  return offer ? challenge(std::move(*offer), Awaited::kLayerChoice) : failure(std::move(offer.error().text));
}

// An authorization id may follow the choice. As in Apache Kafka, it is ignored, and only the ticket names the user.
sasl::Step Acceptor::finish(std::string_view token) {
  auto choice = gss::unwrap(context_, token);
  if (!choice) return failure(fmt::format("the client's last token is invalid ({})", choice.error().text));
  if (choice->size() < kNoSecurityLayer.size() || (choice->front() & kNoSecurityLayer.front()) == 0)
    return failure("the client did not accept a session without a SASL security layer; use SASL_SSL for encryption");
  auto realm = read_default_realm();
  if (!realm) return sasl::temporary_failure("cannot read krb5.conf: " + realm.error().text);
  auto user = settings_->rules.user_of(client_, *realm);
  if (!user) return failure(std::move(user.error()));
  sasl::Step success;
  success.kind = sasl::Step::Kind::kSuccess;
  success.user = std::move(*user);
  success.has_token = false;
  return success;
}

sasl::Step Acceptor::challenge(std::string token, Awaited next) {
  awaited_ = next;
  sasl::Step result;
  result.kind = sasl::Step::Kind::kChallenge;
  result.token = std::move(token);
  return result;
}

sasl::Step Acceptor::failure(std::string reason) const {
  sasl::Step result;
  result.user = client_;
  result.message = "Authentication failed during authentication due to invalid credentials with SASL mechanism GSSAPI";
  result.reason = std::move(reason);
  return result;
}

}  // namespace pelton::broker::kerberos
