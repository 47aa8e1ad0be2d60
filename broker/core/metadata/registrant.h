// Recognizes which broker implementation wrote a registration in the metadata log.
#pragma once

#include <cstdint>

#include "broker/core/metadata/replay.h"

namespace pelton::broker {

enum class Registrant : uint8_t { kApacheKafka, kPeltonWithoutFeatures, kPelton, kPeltonMember };

// Returns which broker wrote the registration, as far as its features show.
Registrant registrant_of(const BrokerRegistration& registration);

}  // namespace pelton::broker
