// The Kerberos settings that Apache Kafka's tools take from KAFKA_OPTS and the other variables of the JVM.
#pragma once

#include "tools/cli/base/command.h"

namespace pelton::cli {

// Applies -Djava.security.krb5.conf, and the KafkaClient section of the JAAS file unless the properties have a login.
// It does nothing without GSSAPI. It changes the environment, so call it before any client exists.
void add_java_kerberos(Arguments& arguments, Arguments::Pairs& properties);

}  // namespace pelton::cli
