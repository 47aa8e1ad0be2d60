// The same output as Principals.java, from this broker's mapping.

#include <fstream>
#include <iostream>
#include <memory>
#include <string>

#include <openssl/pem.h>

#include "broker/security/tls/principal_mapping.h"
#include "reactor/tls/subject_name.h"
#include "reactor/tls/tls_objects.h"

int main(int, char** arguments) {
  std::unique_ptr<BIO, pelton::FreeWith<BIO_free_all>> certificates(BIO_new_file(arguments[1], "r"));
  while (pelton::Certificate each{PEM_read_bio_X509(certificates.get(), nullptr, nullptr, nullptr)})
    std::cout << pelton::subject_name(each.get()) << '\n';
  std::ifstream cases(arguments[2]);
  for (std::string line; std::getline(cases, line);) {
    if (line.starts_with('#')) continue;
    size_t tab = line.find('\t');
    auto mapping = pelton::broker::PrincipalMapping::parse(std::string_view(line).substr(0, tab));
    if (!mapping) {
      std::cout << "(refused)\n";
      continue;
    }
    auto name = mapping->name_of(std::string_view(line).substr(tab + 1));
    std::cout << (name ? "name " + *name : "(no name)") << '\n';
  }
}
