#include "reactor/tls/subject_name.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include <fmt/format.h>
#include <openssl/objects.h>

namespace pelton {
namespace {

// The attributes that RFC 2253 has names for; others are told by number, with their value in hexadecimal.
constexpr std::array<std::pair<int, std::string_view>, 9> kNames = {{{NID_commonName, "CN"},
                                                                     {NID_countryName, "C"},
                                                                     {NID_localityName, "L"},
                                                                     {NID_stateOrProvinceName, "ST"},
                                                                     {NID_organizationName, "O"},
                                                                     {NID_organizationalUnitName, "OU"},
                                                                     {NID_streetAddress, "STREET"},
                                                                     {NID_domainComponent, "DC"},
                                                                     {NID_userId, "UID"}}};

void append_hexadecimal(const ASN1_STRING* value, std::string& out) {
  ASN1_TYPE type{};
  type.type = ASN1_STRING_type(value);
  type.value.asn1_string = const_cast<ASN1_STRING*>(value);
  unsigned char* encoded = nullptr;
  int size = i2d_ASN1_TYPE(&type, &encoded);
  out.push_back('#');
  for (int i = 0; i < size; ++i) out.append(fmt::format("{:02x}", encoded[i]));
  OPENSSL_free(encoded);
}

bool is_blank(char c) { return c == ' ' || c == '\r'; }

void append_text(const ASN1_STRING* value, std::string& out) {
  unsigned char* utf8 = nullptr;
  int size = ASN1_STRING_to_UTF8(&utf8, value);
  std::string_view text(reinterpret_cast<const char*>(utf8), static_cast<size_t>(std::max(size, 0)));
  size_t first = text.find_first_not_of(" \r"), last = text.find_last_not_of(" \r");
  for (size_t i = 0; i < text.size(); ++i) {
    char c = text[i];
    bool at_edge = is_blank(c) && (first == std::string_view::npos || i < first || i > last);
    if (at_edge || std::string_view(",=+<>#;\"\\").find(c) != std::string_view::npos) out.push_back('\\');
    if (c == '\0') {
      out.append("\\00");
    } else {
      out.push_back(c);
    }
  }
  OPENSSL_free(utf8);
}

void append_attribute(const X509_NAME_ENTRY* entry, std::string& out) {
  const ASN1_OBJECT* attribute = X509_NAME_ENTRY_get_object(entry);
  const ASN1_STRING* value = X509_NAME_ENTRY_get_data(entry);
  auto known = std::ranges::find(kNames, OBJ_obj2nid(attribute), &std::pair<int, std::string_view>::first);
  if (known != kNames.end()) {
    out.append(known->second).push_back('=');
    return append_text(value, out);
  }
  std::array<char, 128> number;
  OBJ_obj2txt(number.data(), number.size(), attribute, 1);
  out.append(number.data()).push_back('=');
  append_hexadecimal(value, out);
}

}  // namespace

std::string subject_name(const X509* certificate) {
  const X509_NAME* subject = X509_get_subject_name(certificate);
  std::string name;
  // The last part comes first; attributes of one part keep their order.
  for (int end = X509_NAME_entry_count(subject); end > 0;) {
    int part = X509_NAME_ENTRY_set(X509_NAME_get_entry(subject, end - 1));
    int begin = end;
    while (begin > 0 && X509_NAME_ENTRY_set(X509_NAME_get_entry(subject, begin - 1)) == part) --begin;
    for (int i = begin; i < end; ++i) {
      if (!name.empty()) name.push_back(i == begin ? ',' : '+');
      append_attribute(X509_NAME_get_entry(subject, i), name);
    }
    end = begin;
  }
  return name;
}

}  // namespace pelton
