// Recognizes a log directory that was restored from a backup or cloned (docs/design/membership.md#log-directories).
//
// Such a copy has the id of the current directory, but may lack its records. Each process therefore stores a rising
// generation in its directories and then registers with an incarnation id that contains the same number. A directory
// with a lower generation than the last registration that listed it has missed a run.
//
// The incarnation id also contains the time. If the broker has run without a directory since an operator adopted a copy
// in it, a later startup can thus cancel that outdated adoption. A process that cannot write pelton-generation
// registers with an ordinary random id.
#pragma once

#include <string>

#include "broker/core/metadata/replay.h"
#include "reactor/core/io.h"
#include "storage/dir/log_dirs.h"

namespace pelton::broker {

// Gives each outdated directory a new id, stores the next generation, and returns the incarnation id for this process.
// `previous` is the broker's last registration, or null. The call blocks.
Result<Uuid, std::string> begin_generation(Io& io, const storage::LogDirs& directories,
                                           const BrokerRegistration* previous);

}  // namespace pelton::broker
