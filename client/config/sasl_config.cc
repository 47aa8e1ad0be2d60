#include "client/config/sasl_config.h"

#include <fmt/format.h>
#include <strings.h>

#include <algorithm>
#include <charconv>
#include <initializer_list>
#include <utility>

#include "client/config/kerberos_login.h"
#include "client/config/properties_file.h"
#include "client/config/token_endpoint.h"
#include "proto/sasl/jaas.h"
#include "reactor/base/printable.h"
#include "reactor/base/text_encoding.h"
#include "reactor/tls/store_file.h"

namespace pelton::client::detail {
namespace {

constexpr std::string_view kMechanismNames[] = {"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", "GSSAPI"};
constexpr std::string_view kServiceName = "sasl.kerberos.service.name";
constexpr std::string_view kKafkaSecurityPackage = "org.apache.kafka.common.security.";
constexpr std::string_view kTokenUrl = "sasl.oauthbearer.token.endpoint.url";
constexpr std::string_view kTokenHint =
    "set sasl.oauthbearer.token.endpoint.url to an https: URL or to file:/path/of/token, or set token_callback in the "
    "client's options";

// Returns the path of "file:/path" or "file:///path", without its percent-encoding.
std::optional<std::string> path_of_file_url(std::string_view url) {
  if (!url.starts_with("file:")) return std::nullopt;
  url.remove_prefix(url.starts_with("file:///") ? 7 : 5);
  if (url.empty() || url.starts_with("//")) return std::nullopt;
  std::string path;
  for (size_t i = 0; i < url.size(); ++i) {
    uint8_t byte = 0;
    bool is_escape = url[i] == '%' && i + 2 < url.size() &&
                     std::from_chars(url.data() + i + 1, url.data() + i + 3, byte, 16).ptr == url.data() + i + 3;
    path += is_escape ? static_cast<char>(byte) : url[i];
    if (is_escape) i += 2;
  }
  return path;
}

Expected<OAuthToken> read_token_file(const std::string& path) {
  StoreFile file = read_store_file(path);
  if (!file.error.empty()) {
    return Error(ErrorCode::kSystem, fmt::format("cannot read the token file {}: {}", printable(path), file.error));
  }
  Result<std::string, std::string> token = decode_text_file(file.bytes, printable(path));
  if (!token) return Error(ErrorCode::kSystem, token.error());
  constexpr std::string_view kBlanks = " \t\r\n";
  token->erase(token->find_last_not_of(kBlanks) + 1);
  token->erase(0, token->find_first_not_of(kBlanks));
  return OAuthToken{std::move(*token)};
}

class SaslConfigLoader {
 public:
  explicit SaslConfigLoader(PropertyReader& reader) : reader_(reader) {}

  SaslConfig load(TokenCallback token_callback) {
    const size_t earlier_errors = reader_.error_count();
    config_.backslash_hint = loaded_backslash_hint(reader_.entries());
    take_mechanism();
    if (reader_.error_count() == earlier_errors) take_jaas_entry();
    accept_classes("sasl.login.class", {});
    accept_classes("sasl.client.callback.handler.class", {});
    accept_classes("sasl.login.callback.handler.class", {"oauthbearer.OAuthBearerLoginCallbackHandler",
                                                         "oauthbearer.secured.OAuthBearerLoginCallbackHandler"});
    accept_classes("sasl.oauthbearer.jwt.retriever.class",
                   {"oauthbearer.DefaultJwtRetriever", "oauthbearer.FileJwtRetriever",
                    "oauthbearer.ClientCredentialsJwtRetriever"});
    // Further errors would only be consequences.
    if (reader_.error_count() > earlier_errors) return {};
    if (config_.mechanism == SaslMechanism::kOAuthBearer) {
      take_token_source(std::move(token_callback));
      take_extensions();
    } else if (config_.mechanism == SaslMechanism::kGssapi) {
      take_kerberos();
    } else {
      take_password();
    }
    return std::move(config_);
  }

 private:
  void take_mechanism() {
    // The plural is librdkafka's name.
    bool is_plural = !reader_.is_set("sasl.mechanism") && reader_.is_set("sasl.mechanisms");
    std::string_view name = is_plural ? "sasl.mechanisms" : "sasl.mechanism";
    if (reader_.text(name).empty()) {
      // GSSAPI is the default of Java and librdkafka. Without a sign of Kerberos, the property was probably forgotten.
      config_.mechanism = SaslMechanism::kGssapi;
      if (reader_.is_set(kServiceName) || reader_.is_set("sasl.kerberos.keytab") ||
          reader_.peek("sasl.jaas.config").contains("Krb5LoginModule")) {
        return;
      }
      return reader_.fail(
          "sasl.mechanism is required: set it to PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI");
    }
    config_.mechanism = static_cast<SaslMechanism>(reader_.choice(
        name, {kMechanismNames[0], kMechanismNames[1], kMechanismNames[2], kMechanismNames[3], kMechanismNames[4]}, 0));
  }

  // The library behaves like the listed classes of Apache Kafka, and cannot load any other.
  void accept_classes(std::string_view name, std::initializer_list<std::string_view> classes) {
    std::string value = reader_.text(name);
    auto is_value = [&](std::string_view known) { return value == fmt::format("{}{}", kKafkaSecurityPackage, known); };
    if (value.empty() || std::ranges::any_of(classes, is_value)) return;
    reader_.refuse(name, "this client cannot load Java classes; use sasl.jaas.config, a token file or token_callback");
  }

  void take_jaas_entry() {
    std::string text = reader_.text("sasl.jaas.config");
    if (text.empty()) return;
    auto entries = proto::sasl::parse_jaas_entries(text);
    if (!entries) return reader_.fail("Invalid value for sasl.jaas.config: " + entries.error());
    if (entries->size() != 1) return reader_.fail("sasl.jaas.config must contain exactly one login module");
    jaas_ = std::move(entries->front());
    if (config_.mechanism == SaslMechanism::kGssapi) return;
    auto is_module = [&](std::string_view name) {
      return jaas_->login_module == fmt::format("{}{}", kKafkaSecurityPackage, name);
    };
    // As in Java, either of the two modules can supply the user name and the password.
    bool is_oauth = config_.mechanism == SaslMechanism::kOAuthBearer;
    constexpr std::string_view kOAuth = "oauthbearer.OAuthBearerLoginModule";
    constexpr std::string_view kPlain = "plain.PlainLoginModule";
    constexpr std::string_view kScram = "scram.ScramLoginModule";
    if (is_oauth ? is_module(kOAuth) : is_module(kPlain) || is_module(kScram)) return;
    std::string_view with_password = config_.mechanism == SaslMechanism::kPlain ? kPlain : kScram;
    reader_.fail(fmt::format("sasl.jaas.config must name {}{} for {}; this client cannot load other Java classes",
                             kKafkaSecurityPackage, is_oauth ? kOAuth : with_password,
                             mechanism_name(config_.mechanism)));
  }

  std::string jaas_option(std::string_view name) {
    auto found = jaas_->options.find(name);
    return found == jaas_->options.end() ? "" : found->second;
  }

  void take_password() {
    config_.username = reader_.text("sasl.username");
    config_.password = reader_.untrimmed_text("sasl.password");
    if (jaas_) {
      if (!config_.username.empty() || !config_.password.empty()) {
        return reader_.fail("sasl.jaas.config cannot be combined with sasl.username or sasl.password; remove one");
      }
      config_.is_delegation_token = strcasecmp(jaas_option("tokenauth").c_str(), "true") == 0;
      if (config_.is_delegation_token && config_.mechanism == SaslMechanism::kPlain) {
        return reader_.fail("Delegation tokens need sasl.mechanism=SCRAM-SHA-256 or SCRAM-SHA-512");
      }
      config_.username = jaas_option("username");
      config_.password = jaas_option("password");
    }
    if (config_.username.empty() || config_.password.empty()) {
      return reader_.fail(
          fmt::format("{} needs a {}: set sasl.username and sasl.password, or the options username and password in "
                      "sasl.jaas.config",
                      mechanism_name(config_.mechanism), config_.username.empty() ? "user name" : "password"));
    }
    if (config_.username.contains('\0') || config_.password.contains('\0')) {
      reader_.fail("A SASL user name or password must not contain a NUL character");
    }
  }

  // librdkafka uses the principal only to run kinit with the keytab.
  KerberosSettings librdkafka_kerberos_settings() {
    KerberosSettings settings;
    settings.service_name = reader_.text(kServiceName, "kafka");
    settings.login.keytab = reader_.text("sasl.kerberos.keytab");
    settings.login.use_keytab = !settings.login.keytab.empty();
    settings.login.use_ticket_cache = !settings.login.use_keytab;
    if (settings.login.use_keytab) settings.login.principal = reader_.text("sasl.kerberos.principal", "kafkaclient");
    settings.login.use_client_keytab = !settings.login.use_keytab;
    if (!settings.login.use_keytab && reader_.text("sasl.kerberos.kinit.cmd").contains("kinit ")) {
      reader_.warn(
          "sasl.kerberos.kinit.cmd is not run, so the client logs in as the owner of the ticket cache; set "
          "sasl.kerberos.keytab and sasl.kerberos.principal");
    }
    return settings;
  }

  void take_kerberos() {
    if (!reader_.text("sasl.password").empty()) {
      return reader_.fail("GSSAPI (Kerberos) uses a keytab or a ticket cache, so remove sasl.password");
    }
    if (jaas_ && !reader_.text("sasl.kerberos.keytab").empty()) {
      return reader_.fail("sasl.jaas.config cannot be combined with sasl.kerberos.keytab; remove one");
    }
    auto settings =
        jaas_ ? KerberosSettings::from_jaas(*jaas_, reader_.text(kServiceName)) : librdkafka_kerberos_settings();
    if (!settings) return reader_.fail("Invalid value for sasl.jaas.config: " + settings.error());
    settings->login.expected_principal = reader_.text("sasl.kerberos.principal");
    if (!reader_.text("sasl.username").empty()) {
      reader_.warn("sasl.username has no effect with GSSAPI, because the Kerberos ticket names the user");
    }
    config_.username = settings->login.principal;
    config_.kerberos = std::make_shared<KerberosLogin>(std::move(*settings), std::chrono::seconds(1));
  }

  void take_token_source(TokenCallback callback) {
    for (std::string_view name : {"sasl.username", "sasl.password"}) {
      if (reader_.is_set(name)) reader_.fail(fmt::format("OAUTHBEARER uses a token, so remove {}", name));
    }
    // The URL decides where tokens come from, and the callback overrides it.
    reader_.choice("sasl.oauthbearer.method", {"default", "oidc"}, 0);
    config_.token_callback = std::move(callback);
    if (config_.token_callback) return;
    std::string url = reader_.text(kTokenUrl);
    if (url.empty()) return reader_.fail(fmt::format("OAUTHBEARER needs a token: {}", kTokenHint));
    if (url.starts_with("https://") || url.starts_with("http://")) {
      Properties options;
      if (jaas_) {
        for (const auto& [name, value] : jaas_->options) options.set(name, value);
      }
      config_.token_callback = read_token_endpoint(reader_, url, options);
      return;
    }
    std::optional<std::string> path = path_of_file_url(url);
    if (!path) return reader_.fail(fmt::format("The token URL is not supported: {}", kTokenHint));
    config_.token_callback = [file = std::move(*path)] { return read_token_file(file); };
  }

  void take_extensions() {
    constexpr std::string_view kPrefix = "extension_";
    for (const std::string& pair : reader_.list("sasl.oauthbearer.extensions")) {
      std::string name = pair.substr(0, pair.find('='));
      config_.extensions[name] = pair.substr(std::min(name.size() + 1, pair.size()));
      if (is_valid_extension(name, config_.extensions[name])) continue;
      reader_.fail("sasl.oauthbearer.extensions must be a list of name=value, with only letters in the names");
    }
    if (!jaas_) return;
    for (const auto& [option, value] : jaas_->options) {
      if (!option.starts_with(kPrefix)) continue;
      std::string name = option.substr(kPrefix.size());
      if (!is_valid_extension(name, value)) {
        reader_.fail(fmt::format("The option {} of sasl.jaas.config is not a valid SASL extension", printable(option)));
      }
      config_.extensions[name] = value;
    }
  }

  PropertyReader& reader_;
  std::optional<proto::sasl::JaasEntry> jaas_;
  SaslConfig config_;
};

}  // namespace

std::string_view mechanism_name(SaslMechanism mechanism) { return kMechanismNames[static_cast<size_t>(mechanism)]; }

bool is_valid_extension(std::string_view name, std::string_view value) {
  auto is_letter = [](char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); };
  auto is_text = [](char c) { return (c >= ' ' && c <= '~') || c == '\t' || c == '\r' || c == '\n'; };
  return !name.empty() && name != "auth" && std::ranges::all_of(name, is_letter) && !value.empty() &&
         std::ranges::all_of(value, is_text);
}

std::optional<SaslConfig> read_sasl_config(PropertyReader& reader, bool enabled, TokenCallback token_callback) {
  // As in Java, these have no effect unless the protocol and the mechanism use them.
  reader.ignore({"sasl.mechanism", "sasl.mechanisms", "sasl.jaas.config", "sasl.client.callback.handler.class",
                 "sasl.login.callback.handler.class", "sasl.login.class", "sasl.oauthbearer.jwt.retriever.class",
                 kTokenUrl, "sasl.username", "sasl.password", "sasl.oauthbearer.method", "sasl.oauthbearer.extensions",
                 "https.ca.location", "https.ca.pem"});
  // These configure Kerberos, HTTP token endpoints, and Java's own refresh and inspection of tokens.
  for (std::string_view prefix :
       {"sasl.kerberos.", "sasl.login.refresh.", "sasl.login.retry.", "sasl.login.connect.", "sasl.login.read.",
        "sasl.oauthbearer.assertion.", "sasl.oauthbearer.client.credentials.", "sasl.oauthbearer.scope",
        "sasl.oauthbearer.sub.", "sasl.oauthbearer.header.", "sasl.oauthbearer.jwks.", "sasl.oauthbearer.expected.",
        "sasl.oauthbearer.clock.", "sasl.oauthbearer.jwt.validator."}) {
    reader.ignore_prefix(prefix);
  }
  if (enabled) return SaslConfigLoader(reader).load(std::move(token_callback));
  for (std::string_view name : {"sasl.username", "sasl.password"}) {
    if (!reader.is_set(name)) continue;
    reader.fail(fmt::format("{} has no effect: set security.protocol to SASL_SSL or SASL_PLAINTEXT", name));
  }
  return std::nullopt;
}

}  // namespace pelton::client::detail
