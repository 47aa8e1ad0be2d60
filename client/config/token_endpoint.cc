#include "client/config/token_endpoint.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <nlohmann/json.hpp>
#include <optional>
#include <string_view>
#include <thread>
#include <utility>

#include "client/config/tls_config.h"
#include "reactor/base/backoff.h"
#include "reactor/base/base64.h"
#include "reactor/http/http_client.h"

namespace pelton::client::detail {
namespace {

constexpr size_t kMaxTokenResponseBytes = 256 * 1024;
constexpr int kMaxTokenAttempts = 4;
constexpr std::chrono::milliseconds kFirstTokenPause{100};
constexpr std::chrono::milliseconds kMaxTokenPause{400};

std::string form_encoded(std::string_view text) {
  std::string encoded;
  for (char c : text) {
    bool is_plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                    std::string_view("-._*").contains(c);
    encoded += is_plain ? std::string(1, c) : fmt::format("%{:02X}", static_cast<uint8_t>(c));
  }
  return encoded;
}

// Returns a string or a number in a JSON object as text. Otherwise, the result is empty.
std::string json_member(std::string_view text, const char* name) {
  const auto object = nlohmann::json::parse(text, nullptr, /*allow_exceptions=*/false);
  auto member = object.find(name);
  if (member == object.end()) return "";
  if (member->is_number()) return fmt::format("{:.0f}", member->get<double>());
  return member->is_string() ? member->get<std::string>() : "";
}

// Some providers send the number of seconds as a string.
std::optional<int64_t> json_seconds_as_ms(std::string_view text, const char* name) {
  std::string digits = json_member(text, name);
  uint32_t seconds = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), seconds);
  if (seconds == 0) return std::nullopt;
  return int64_t{seconds} * 1000;
}

// Returns the earlier of the response's expiry and the JWT's, or 0 if neither has one.
int64_t token_expiry_ms(std::string_view response, std::string_view token, int64_t requested_ms) {
  token.remove_prefix(token.find('.') + 1);
  std::string claims = decode_base64_digits(token.substr(0, token.find('.')), Base64Alphabet::kUrl).value_or("");
  std::optional<int64_t> expiry = json_seconds_as_ms(claims, "exp");
  std::optional<int64_t> lifetime = json_seconds_as_ms(response, "expires_in");
  return lifetime ? std::min(requested_ms + *lifetime, expiry.value_or(INT64_MAX)) : expiry.value_or(0);
}

// Only the codes of RFC 6749 are quoted, because other text could repeat the secret.
std::string describe_rejection(const HttpReply& reply) {
  std::string text = fmt::format("responded with HTTP status {}", reply.status);
  std::string code = json_member(reply.body, "error");
  for (std::string_view known : {"invalid_request", "invalid_client", "invalid_grant", "unauthorized_client",
                                 "unsupported_grant_type", "invalid_scope"}) {
    if (code == known) text += fmt::format(" ({})", known);
  }
  return text;
}

// The request's timeout covers all attempts.
Result<HttpReply, HttpError> post_with_retries(HttpRequest request) {
  using std::chrono::steady_clock;
  const auto deadline = steady_clock::now() + request.timeout;
  for (int attempt = 1;; ++attempt) {
    const auto pause = backoff_after(attempt - 1, kFirstTokenPause, kMaxTokenPause);
    auto reply = HttpClient().send(request, {});
    bool is_transient = !reply || reply->status >= 500 || reply->status == 429;
    request.timeout = std::chrono::floor<std::chrono::milliseconds>(deadline - steady_clock::now()) - pause;
    if (!is_transient || attempt == kMaxTokenAttempts || request.timeout < pause) return reply;
    std::this_thread::sleep_for(pause);
  }
}

Expected<OAuthToken> request_token(const HttpRequest& request) {
  auto failure = [](const std::string& why) { return Error(ErrorCode::kAuthentication, "the token endpoint " + why); };
  int64_t now_ms = std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
  auto reply = post_with_retries(request);
  if (!reply) return failure("cannot be used: " + reply.error().message);
  if (reply->status != 200 && reply->status != 201) return failure(describe_rejection(*reply));
  std::string token = json_member(reply->body, "access_token");
  if (token.empty()) return failure("did not respond with a JSON object that has an access_token");
  return OAuthToken{token, token_expiry_ms(reply->body, token, now_ms)};
}

// As in Java and librdkafka, the truststore for the brokers does not apply to the endpoint.
std::string read_endpoint_trust(PropertyReader& reader, const Properties& jaas) {
  PropertyReader options(jaas);
  options.ignore_prefix("");
  if (std::string path = reader.text("https.ca.location"); !path.empty() && path != "probe") {
    options.rename("https.ca.location", "ssl.truststore.location", std::move(path));
  }
  if (std::string pem = reader.text("https.ca.pem"); !pem.empty()) {
    options.rename("https.ca.pem", "ssl.truststore.certificates", std::move(pem));
  }
  for (const char* name : {"ssl.keystore.location", "ssl.keystore.key"}) {
    options.refuse(name, "use token_callback if the endpoint needs a client certificate");
  }
  std::string pem = read_truststore_as_pem(options);
  if (Error error = options.finish()) reader.fail("TLS for the token endpoint: " + error.message());
  return pem;
}

}  // namespace

TokenCallback read_token_endpoint(PropertyReader& reader, const std::string& url, const Properties& jaas) {
  const PropertyReader options(jaas);
  std::string id = reader.text("sasl.oauthbearer.client.credentials.client.id", options.peek("clientId"));
  std::string secret = reader.text("sasl.oauthbearer.client.credentials.client.secret", options.peek("clientSecret"));
  std::string scope = reader.text("sasl.oauthbearer.scope", options.peek("scope"));
  if (id.empty() || secret.empty()) {
    reader.fail(
        "A token request over HTTP needs sasl.oauthbearer.client.id and sasl.oauthbearer.client.secret, or the options "
        "clientId and clientSecret in sasl.jaas.config");
  } else if (auto loaded = load_libcurl(); !loaded) {
    reader.fail("A token cannot be requested over HTTP: " + loaded.error());
  }
  bool encodes = reader.flag("sasl.oauthbearer.header.urlencode", false);
  HttpRequest request;
  request.url = url;
  request.method = "POST";
  request.headers["Accept"] = "application/json";
  request.headers["Authorization"] =
      "Basic " + encode_base64(encodes ? form_encoded(id) + ':' + form_encoded(secret) : id + ':' + secret);
  request.body = "grant_type=client_credentials";
  if (!scope.empty()) request.body += "&scope=" + form_encoded(scope);
  request.trusted_pem = read_endpoint_trust(reader, jaas);
  request.max_bytes = kMaxTokenResponseBytes;
  request.timeout = std::chrono::milliseconds(reader.number("sasl.login.connect.timeout.ms", 5000, 1) +
                                              reader.number("sasl.login.read.timeout.ms", 5000, 1));
  return [prepared = std::move(request)] { return request_token(prepared); };
}

}  // namespace pelton::client::detail
