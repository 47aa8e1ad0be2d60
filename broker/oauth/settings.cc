#include "broker/oauth/settings.h"

#include <fmt/format.h>
#include <openssl/pem.h>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <initializer_list>
#include <memory>
#include <utility>

#include "broker/oauth/http_get.h"
#include "reactor/base/log.h"
#include "reactor/tls/key_store.h"
#include "reactor/tls/store_file.h"

namespace pelton::broker::oauth {
namespace {

using namespace std::chrono_literals;

constexpr std::string_view kUrlKey = "sasl.oauthbearer.jwks.endpoint.url";
constexpr std::string_view kJavaPackage = "org.apache.kafka.common.security.oauthbearer.";

constexpr auto kDownloadTimeout = 10s;
// Unauthenticated clients can trigger a load, so these intervals bound the work that they cause.
constexpr auto kUrlRequestInterval = 3s;
constexpr auto kFileRequestInterval = 100ms;
// Apache Kafka notices a changed file at the next login, so a removed key must not stay valid for an hour.
constexpr std::chrono::milliseconds kFileRefresh = 1s;

// Reads the settings of one listener, and keeps the first error.
class SettingsReader {
 public:
  explicit SettingsReader(const sasl::MechanismSettings& from) : from_(from) {}

  ConfigValue value(std::string_view key) {
    auto parsed = from_.value(key);
    if (!parsed) fail(std::move(parsed.error()));
    return parsed && *parsed ? std::move(**parsed) : ConfigValue{};
  }

  std::string nonempty_text(std::string_view key) {
    std::string text = value(key).text;
    if (text.empty()) fail(fmt::format("{} must not be empty", from_.get(key).name));
    return text;
  }

  // The bounds prevent a busy loop, and an overflow of the clock.
  std::chrono::milliseconds interval(std::string_view key) {
    return std::clamp<std::chrono::milliseconds>(std::chrono::milliseconds(value(key).number), 100ms, 24h * 365);
  }

  void require_kafka_class(std::string_view key, std::initializer_list<std::string_view> accepted) {
    std::string name = value(key).text;
    if (name.empty()) return;
    if (name.starts_with(kJavaPackage) && std::ranges::count(accepted, name.substr(kJavaPackage.size())) > 0) return;
    fail(fmt::format("{}={} is not supported: Pelton runs no Java classes, and accepts only signed tokens. Use {}{}",
                     from_.get(key).name, name, kJavaPackage, *accepted.begin()));
  }

  // A missing issuer or audience is an error unless the operator has opted out of that check.
  void require_opt_out(std::string_view claim) {
    std::string expected = fmt::format("sasl.oauthbearer.expected.{}", claim);
    std::string opt_out = fmt::format("sasl.oauthbearer.allow.unverified.{}", claim);
    if (!value(opt_out).flag) {
      fail(fmt::format("OAUTHBEARER on listener {} requires {}. To accept tokens of any {}, set {}=true",
                       from_.listener, expected, claim, opt_out));
    } else {
      log_warn("Listener {} accepts OAUTHBEARER tokens of any {}, because {} is not set", from_.listener, claim,
               expected);
    }
  }

  void fail(std::string message) {
    if (error_.empty()) error_ = std::move(message);
  }
  [[nodiscard]] const std::string& error() const { return error_; }

 private:
  const sasl::MechanismSettings& from_;
  std::string error_;
};

ClaimRules read_claim_rules(SettingsReader& reader) {
  ClaimRules rules;
  rules.audiences = reader.value("sasl.oauthbearer.expected.audience").list;
  if (rules.audiences.empty()) reader.require_opt_out("audience");
  if (std::string issuer = reader.value("sasl.oauthbearer.expected.issuer").text; !issuer.empty())
    rules.issuer = std::move(issuer);
  if (!rules.issuer) reader.require_opt_out("issuer");
  rules.clock_skew_s = static_cast<int32_t>(reader.value("sasl.oauthbearer.clock.skew.seconds").number);
  rules.subject_claim = reader.nonempty_text("sasl.oauthbearer.sub.claim.name");
  rules.scope_claim = reader.nonempty_text("sasl.oauthbearer.scope.claim.name");
  return rules;
}

// `rest` is the URL after "file:".
Result<std::string, std::string> path_of_file_url(std::string_view rest) {
  if (rest.starts_with("//localhost/")) rest.remove_prefix(std::string_view("//localhost").size());
  if (rest.starts_with("///")) rest.remove_prefix(2);
  if (rest.empty() || rest.starts_with("//")) return std::unexpected("a file URL must look like file:///path");
  std::string path;
  for (; !rest.empty(); rest.remove_prefix(1)) {
    uint8_t byte = 0;
    bool escaped = rest.front() == '%' && rest.size() >= 3 &&
                   std::from_chars(rest.data() + 1, rest.data() + 3, byte, 16).ptr == rest.data() + 3 && byte != 0;
    path.push_back(escaped ? static_cast<char>(byte) : rest.front());
    if (escaped) rest.remove_prefix(2);
  }
  return path;
}

Result<void, std::string> use_file(std::string_view rest, KeySource::Options& options) {
  Result<std::string, std::string> path = path_of_file_url(rest);
  if (!path) return std::unexpected(std::move(path.error()));
  options.name = *path;
  options.refresh = std::min(options.refresh, kFileRefresh);
  options.max_backoff = std::min(options.max_backoff, kFileRefresh);
  options.request_interval = kFileRequestInterval;
  options.read = [path = *path](const std::stop_token&) -> Result<std::string, std::string> {
    StoreFile file = read_store_file(path);
    if (!file.error.empty()) return std::unexpected(std::move(file.error));
    return std::move(file.bytes);
  };
  return {};
}

// As in Apache Kafka, the truststore for the JWKS server is set by options of the listener's JAAS entry. The result is
// empty if there is none.
Result<std::string, std::string> read_trusted_pem(const sasl::MechanismSettings& from) {
  auto option = [&](std::string_view name) {
    const std::string* found = from.jaas_option(name);
    return found == nullptr ? std::string() : *found;
  };
  std::string path = option("ssl.truststore.location");
  StoreFile file = path.empty() ? StoreFile{option("ssl.truststore.certificates"), {}} : read_store_file(path);
  if (path.empty() && file.bytes.empty()) return std::string();
  auto unusable = [&](std::string_view why) {
    return std::unexpected(
        fmt::format("the truststore {} is unusable: {}", path.empty() ? "in the JAAS options" : path, why));
  };
  if (!file.error.empty()) return unusable(file.error);
  auto store =
      read_key_store(file.bytes, {.store = option("ssl.truststore.password"), .key = {}}, path, StoreUse::kTruststore);
  if (!store) return unusable(store.error().why);
  std::unique_ptr<BIO, FreeWith<BIO_free>> pem(BIO_new(BIO_s_mem()));
  for (const StoredCertificate& entry : store->certificates)
    if (entry.trusted && PEM_write_bio_X509(pem.get(), entry.certificate.get()) != 1)
      return unusable("a certificate cannot be encoded");
  char* data = nullptr;
  long size = BIO_get_mem_data(pem.get(), &data);
  if (size <= 0) return unusable("it holds no trusted certificate");
  return std::string(data, static_cast<size_t>(size));
}

// `rest` is the URL after the scheme and its colon.
Result<void, std::string> use_server(const sasl::MechanismSettings& from, std::string_view scheme,
                                     std::string_view rest, KeySource::Options& options) {
  std::string_view authority = rest.starts_with("//") ? rest.substr(2, rest.find_first_of("/?#", 2) - 2) : "";
  if (authority.empty()) return std::unexpected("the URL has no host");
  if (authority.contains('@')) return std::unexpected("the URL must not contain a user name or password");
  if (std::ranges::any_of(rest, [](unsigned char byte) { return byte <= ' '; }))
    return std::unexpected("the URL must not contain white space");
  HttpRequest request{.url = fmt::format("{}:{}", scheme, rest),
                      .trusted_pem = {},
                      .max_bytes = kMaxKeySetBytes,
                      .timeout = kDownloadTimeout};
  // The query can hold an API key.
  options.name = request.url.substr(0, request.url.find('?'));
  if (scheme == "https") {
    Result<std::string, std::string> trusted = read_trusted_pem(from);
    if (!trusted) return std::unexpected(std::move(trusted.error()));
    request.trusted_pem = std::move(*trusted);
  } else {
    log_warn(
        "Listener {} loads its key set {} without TLS. An attacker on that network path can log in as any user; "
        "use an https or file URL",
        from.listener, options.name);
  }
  options.request_interval = kUrlRequestInterval;
  options.read = [request](const std::stop_token& stop) { return http_get(request, stop); };
  return load_libcurl();
}

}  // namespace

Result<Settings, std::string> read_settings(const sasl::MechanismSettings& from) {
  SettingsReader reader(from);
  reader.require_kafka_class("sasl.server.callback.handler.class",
                             {"OAuthBearerValidatorCallbackHandler", "secured.OAuthBearerValidatorCallbackHandler"});
  reader.require_kafka_class("sasl.oauthbearer.jwt.validator.class", {"DefaultJwtValidator", "BrokerJwtValidator"});
  std::string url = reader.value(kUrlKey).text;
  if (url.empty())
    reader.fail(fmt::format(
        "OAUTHBEARER on listener {} requires {}, the file or https URL of the identity provider's keys. Pelton does "
        "not accept the unsigned tokens of Apache Kafka's default validator",
        from.listener, kUrlKey));

  Settings settings;
  settings.rules = read_claim_rules(reader);
  settings.keys.refresh = reader.interval("sasl.oauthbearer.jwks.endpoint.refresh.ms");
  settings.keys.backoff = reader.interval("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms");
  settings.keys.max_backoff = reader.interval("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms");
  if (!reader.error().empty()) return std::unexpected(reader.error());

  size_t colon = url.find(':');
  std::string scheme = colon == std::string::npos ? "" : url.substr(0, colon);
  for (char& c : scheme) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  std::string_view rest = std::string_view(url).substr(colon + 1);
  settings.keys_in_file = scheme == "file";
  Result<void, std::string> used = std::unexpected("the URL must start with file:, https: or http:");
  if (settings.keys_in_file) used = use_file(rest, settings.keys);
  if (scheme == "https" || scheme == "http") used = use_server(from, scheme, rest, settings.keys);
  if (!used) return std::unexpected(fmt::format("{} cannot be used: {}", from.get(kUrlKey).name, used.error()));
  return settings;
}

}  // namespace pelton::broker::oauth
