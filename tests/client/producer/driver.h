// The modes of producer_driver, and their shared helpers. tests/e2e/cases/library/client_producer.py checks their
// output.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "pelton/producer.h"
#include "tests/client/producer/arguments.h"

namespace pelton::client::test {

// These three modes send numbered records, and print "number partition offset error" for each callback.
void run_send(const Arguments& arguments);
void run_stream(const Arguments& arguments);
void run_threadless(const Arguments& arguments);
// This mode sends the lines of --file, which read "key:value" or "value", with try_send().
void run_lines(const Arguments& arguments);
// These two modes print where callbacks ran, and with which error.
void run_callbacks(const Arguments& arguments);
void run_buffer(const Arguments& arguments);
// This mode uses one producer from many threads, and checks the results itself.
void run_stress(const Arguments& arguments);
// This mode reads steps from standard input and prints the error of each. An unknown word is sent as a record.
void run_transactions(const Arguments& arguments);

// These fail the program if the library has changed a signal's disposition or the calling thread's signal mask.
Producer create_producer(const Arguments& arguments, ProducerOptions options = {});
void require_unchanged_signals();

// Returns the number in decimal, padded with leading zeros.
std::string numbered_value(int64_t number, size_t size);
size_t thread_count();

}  // namespace pelton::client::test
