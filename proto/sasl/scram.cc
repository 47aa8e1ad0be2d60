#include "proto/sasl/scram.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <optional>
#include <utility>

#include "reactor/base/base64.h"

namespace pelton::proto::sasl {
namespace {

// Reads the comma-separated fields of a message from left to right.
class ScramFields {
 public:
  explicit ScramFields(std::string_view message) : rest_(message) {}

  [[nodiscard]] bool at_end() const { return !rest_; }
  [[nodiscard]] std::string_view rest() const { return rest_.value_or(""); }

  // Returns the next field without `prefix`, or nothing if no field is left or it starts differently.
  std::optional<std::string_view> take(std::string_view prefix = "") {
    if (!rest_) return std::nullopt;
    size_t comma = rest_->find(',');
    std::string_view field = rest_->substr(0, comma);
    rest_ = comma == std::string_view::npos ? std::nullopt : std::optional(rest_->substr(comma + 1));
    if (!field.starts_with(prefix)) return std::nullopt;
    return field.substr(prefix.size());
  }

 private:
  std::optional<std::string_view> rest_;
};

bool is_valid_nonce(std::string_view nonce) {
  return !nonce.empty() && std::ranges::all_of(nonce, [](char c) { return c > ' ' && c <= '~'; });
}

std::string escape_sasl_name(std::string_view name) {
  std::string escaped;
  for (char c : name) {
    if (c == ',' || c == '=') {
      escaped += c == ',' ? "=2C" : "=3D";
    } else {
      escaped += c;
    }
  }
  return escaped;
}

std::optional<std::string> unescape_sasl_name(std::string_view escaped) {
  if (escaped.empty() || escaped.contains('\0')) return std::nullopt;
  std::string name;
  for (size_t i = 0; i < escaped.size(); ++i) {
    if (escaped[i] != '=') {
      name += escaped[i];
      continue;
    }
    std::string_view code = escaped.substr(i + 1, 2);
    if (code != "2C" && code != "3D") return std::nullopt;
    name += code == "2C" ? ',' : '=';
    i += 2;
  }
  return name;
}

// Both strings have the same length.
std::string exclusive_or(std::string a, std::string_view b) {
  for (size_t i = 0; i < a.size(); ++i) a[i] = static_cast<char>(a[i] ^ b[i]);
  return a;
}

std::unexpected<std::string> malformed(std::string_view message) {
  return std::unexpected(fmt::format("the SCRAM {} message is malformed", message));
}

}  // namespace

std::string random_nonce() {
  // Letters and digits are safe with every client's parser.
  std::string nonce = encode_base64(random_bytes(24));
  std::ranges::replace(nonce, '+', 'p');
  std::ranges::replace(nonce, '/', 's');
  return nonce;
}

ScramClient::ScramClient(ScramHash hash, std::string_view user, std::string password, std::string nonce,
                         bool is_delegation_token)
    : hash_(hash),
      password_(std::move(password)),
      nonce_(std::move(nonce)),
      first_bare_(fmt::format("n={},r={}", escape_sasl_name(user), nonce_)) {
  if (is_delegation_token) first_bare_ += ",tokenauth=true";
}

std::string ScramClient::first_message() const { return "n,," + first_bare_; }

Result<std::string, std::string> ScramClient::final_message(std::string_view server_first, SaltedPassword* cache) {
  ScramFields fields(server_first);
  auto nonce = fields.take("r=");
  auto salt = decode_base64(fields.take("s=").value_or(""));
  std::string_view count = fields.take("i=").value_or("");
  int32_t iterations = 0;
  auto [end, error] = std::from_chars(count.begin(), count.end(), iterations);
  if (!nonce || !is_valid_nonce(*nonce) || !salt || salt->empty() || error != std::errc() || end != count.end())
    return malformed("server-first");
  if (!nonce->starts_with(nonce_) || nonce->size() == nonce_.size())
    return std::unexpected("the server's nonce does not extend the client's");
  if (iterations < kMinScramIterations || iterations > kMaxScramIterations)
    return std::unexpected(fmt::format("the server requests {} iterations, outside the range of {} to {}", iterations,
                                       kMinScramIterations, kMaxScramIterations));

  bool cached = cache != nullptr && cache->salt == *salt && cache->iterations == iterations;
  std::string salted = cached ? cache->value : salt_password(hash_, password_, *salt, iterations);
  if (cache != nullptr) *cache = {*salt, iterations, salted};
  ScramCredential credential = make_credential(hash_, salted, *salt, iterations);
  std::string without_proof = fmt::format("c=biws,r={}", *nonce);
  std::string transcript = fmt::format("{},{},{}", first_bare_, server_first, without_proof);
  server_signature_ = hmac(hash_, credential.server_key, transcript);
  std::string proof = exclusive_or(client_key(hash_, salted), hmac(hash_, credential.stored_key, transcript));
  return fmt::format("{},p={}", without_proof, encode_base64(proof));
}

Result<void, std::string> ScramClient::verify(std::string_view server_final) const {
  if (server_final.starts_with("e=")) return std::unexpected("the server rejected the login");
  auto signature = decode_base64(ScramFields(server_final).take("v=").value_or(""));
  if (!signature || signature->empty()) return malformed("server-final");
  if (!secrets_equal(*signature, server_signature_)) return std::unexpected("the server's signature is wrong");
  return {};
}

Result<ScramClientFirst, std::string> parse_client_first(std::string_view message) {
  ScramFields fields(message);
  ScramClientFirst first;
  auto binding = fields.take();
  auto identity = fields.take();
  if (!identity || fields.at_end()) return malformed("client-first");
  if (binding != "n" && binding != "y") return std::unexpected("SCRAM channel binding is not supported");
  if (!identity->empty()) {
    auto name = identity->starts_with("a=") ? unescape_sasl_name(identity->substr(2)) : std::nullopt;
    if (!name) return malformed("client-first");
    first.authorization_id = std::move(*name);
  }
  first.bare = fields.rest();
  first.header = message.substr(0, message.size() - first.bare.size());
  auto user = unescape_sasl_name(fields.take("n=").value_or(""));
  first.nonce = fields.take("r=").value_or("");
  if (!user || !is_valid_nonce(first.nonce)) return malformed("client-first");
  first.user = std::move(*user);
  while (auto extension = fields.take()) {
    if (!extension->contains('=')) return malformed("client-first");
    if (extension == "tokenauth=true") first.token_authentication = true;
  }
  return first;
}

ScramServer::ScramServer(ScramHash hash, ScramClientFirst first, ScramCredential credential, std::string_view nonce)
    : hash_(hash),
      first_(std::move(first)),
      credential_(std::move(credential)),
      nonce_(first_.nonce + std::string(nonce)),
      first_message_(fmt::format("r={},s={},i={}", nonce_, encode_base64(credential_.salt), credential_.iterations)) {}

Result<std::string, std::string> ScramServer::final_message(std::string_view client_final) const {
  size_t proof_at = client_final.rfind(",p=");
  if (proof_at == std::string_view::npos) return malformed("client-final");
  std::string_view without_proof = client_final.substr(0, proof_at);
  ScramFields fields(without_proof);
  auto binding = decode_base64(fields.take("c=").value_or(""));
  auto nonce = fields.take("r=");
  auto proof = decode_base64(client_final.substr(proof_at + 3));
  if (!binding || !nonce || !proof || proof->size() != digest_size(hash_)) return malformed("client-final");
  // Some clients omit the authorization id here, which Kafka accepts.
  if (binding != first_.header && binding != first_.header.substr(0, 1) + ",,")
    return std::unexpected("the channel binding differs from the first message");
  // librdkafka before 2.6.1 repeats its own nonce before the full one. The proof covers the full nonce in both forms.
  if (nonce != nonce_ && nonce != first_.nonce + nonce_) return std::unexpected("the nonce differs from the server's");

  std::string transcript = fmt::format("{},{},{}", first_.bare, first_message_, without_proof);
  std::string key = exclusive_or(std::move(*proof), hmac(hash_, credential_.stored_key, transcript));
  if (!secrets_equal(digest(hash_, key), credential_.stored_key)) return std::unexpected("the password is wrong");
  return "v=" + encode_base64(hmac(hash_, credential_.server_key, transcript));
}

}  // namespace pelton::proto::sasl
