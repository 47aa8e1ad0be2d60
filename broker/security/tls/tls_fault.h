// TlsFault: why a listener cannot have the TLS that the configuration asks for.
#pragma once

#include <string>

namespace pelton::broker {

struct TlsFault {
  std::string name;  // of the setting to blame, as it is spelled; one that may not be set
  std::string why;   // a sentence with name and value
};

}  // namespace pelton::broker
