#include "reactor/base/version.h"

namespace pelton {

const char* project_version() { return PELTON_VERSION; }

}  // namespace pelton
