// Collects the results of `pelton --check-config`, prints each as one line, and derives the exit code.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "broker/server/service/program_output.h"
#include "reactor/base/printable.h"

namespace pelton::broker {

class CheckReport {
 public:
  // A brief report omits the checks that passed, and adds advice.
  explicit CheckReport(bool brief) : brief_(brief) {}

  void ok(std::string_view subject, std::string_view text) const {
    if (!brief_) print("ok", subject, text);
  }

  // Advice affects neither the summary nor the exit code.
  void advise(std::string_view subject, std::string_view text) const {
    if (brief_) print("advice", subject, text);
  }

  // The outcome of a test that the operator has requested appears in both kinds of report.
  static void result(std::string_view subject, std::string_view text) { print("result", subject, text); }
  static void advise_always(std::string_view subject, std::string_view text) { print("advice", subject, text); }

  void warn(std::string_view subject, std::string_view text) {
    ++warnings_;
    print("warning", subject, text);
  }

  // `exit_code` is the code with which startup would fail. The highest one is kept.
  void error(int exit_code, std::string_view subject, std::string_view text) {
    ++errors_;
    exit_code_ = std::max(exit_code_, exit_code);
    print("error", subject, text);
  }

  [[nodiscard]] int errors() const { return errors_; }

  // Prints the summary and returns the exit code.
  [[nodiscard]] int finish() const {
    if (!brief_) print_to_stdout("\n");
    print_to_stdout(fmt::format("The check {} with {} error{} and {} warning{}.\n", errors_ == 0 ? "passed" : "failed",
                                errors_, errors_ == 1 ? "" : "s", warnings_, warnings_ == 1 ? "" : "s"));
    return exit_code_;
  }

 private:
  static void print(std::string_view verdict, std::string_view subject, std::string_view text) {
    print_to_stdout(fmt::format("{:<8} {}: {}\n", verdict, printable(subject), printable(text)));
  }

  bool brief_;
  int errors_ = 0;
  int warnings_ = 0;
  int exit_code_ = 0;
};

}  // namespace pelton::broker
