// The standard streams and Ctrl-C. Results go to standard output, and everything else goes to standard error.
#pragma once

#include <unistd.h>

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "pelton/error.h"

namespace pelton::cli {

// The longest time for which a command waits without checking interrupted().
constexpr std::chrono::milliseconds kWaitSlice{100};
// The time for which a command still tries to deliver its records or its output after an interrupt.
constexpr std::chrono::seconds kInterruptGrace{3};

// After this call, SIGINT and SIGTERM only set interrupted(). A second SIGINT ends the process.
void catch_interrupts();
bool interrupted();

// Returns the error "cannot ACTION: ..." for an errno value.
client::Error stream_error(std::string_view action, int code);
// Returns 0 or an errno value. After Ctrl-C it gives up on a reader that has stopped reading.
int write_all(int descriptor, std::string_view text);

// Writes to standard output without buffering. A closed pipe is not an error; output_closed() reports it.
client::Error print(std::string_view text);
bool output_closed();

void print_to_stderr(std::string_view text);
// Prints a message as one line on standard error, with control characters escaped.
void report(std::string_view message);

// Splits an input into lines.
class LineReader {
 public:
  // With an empty delimiter, the whole input is one line. The caller owns the descriptor.
  explicit LineReader(std::string delimiter = "\n", int descriptor = STDIN_FILENO)
      : delimiter_(std::move(delimiter)), descriptor_(descriptor) {}

  // Raises the limit of a line, which is 128 MiB.
  void allow_bytes(size_t bytes);

  // Returns the next line without its delimiter. The view is valid until the next call. It returns nothing at the end
  // of the input, and if no whole line is available after one wait of at most kWaitSlice.
  client::Expected<std::optional<std::string_view>> next();
  // After an interrupt, the input ends with the last whole line that has been read already.
  [[nodiscard]] bool at_end() const { return stopped_ || (end_of_file_ && start_ == buffer_.size()); }

 private:
  std::optional<std::string_view> take_line();
  client::Error read_more();

  std::string delimiter_;
  int descriptor_;
  size_t max_line_mib_ = 128;
  std::string buffer_;
  size_t start_ = 0;    // The next line starts here.
  size_t scanned_ = 0;  // No delimiter starts between start_ and this position.
  bool end_of_file_ = false;
  bool stopped_ = false;
};

}  // namespace pelton::cli
