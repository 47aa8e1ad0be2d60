#include "bench/load/client/options.h"

#include <fmt/core.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cerrno>
#include <charconv>

#include "bench/load/client/sockets.h"

namespace pelton::bench {
namespace {

int64_t parsed(const std::string& name, std::string_view text) {
  int64_t value = 0;
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  errno = 0;
  if (error != std::errc{} || end != text.data() + text.size() || value < 0)
    fail(fmt::format("{}: '{}' is no number", name, text));
  return value;
}

}  // namespace

Options::Options(int argc, char** argv) : parser_(std::make_unique<CLI::App>()) {
  char** end = argv + std::max(argc, 1);
  char** separator = std::find(argv + 1, end, std::string_view("--"));
  arguments_.assign(argv + 1, separator);
  if (separator != end) rest_.assign(separator + 1, end);
  parser_->allow_extras()->set_help_flag();
}

Options::~Options() = default;

void Options::parse() const {
  try {
    parser_->parse(std::vector<std::string>(arguments_.rbegin(), arguments_.rend()));
  } catch (const CLI::ParseError& error) {
    errno = 0;
    fail(error.what());
  }
}

std::string Options::text(const std::string& name, std::string_view otherwise) {
  std::vector<std::string> values = all(name);
  return values.empty() ? std::string(otherwise) : values.front();
}

int64_t Options::number(const std::string& name, int64_t otherwise) {
  std::string given = text(name, "");
  return given.empty() ? otherwise : parsed(name, given);
}

std::vector<std::string> Options::all(const std::string& name) {
  if (parser_->get_option_no_throw(name) == nullptr) parser_->add_option(name)->type_name("value")->take_all();
  parse();
  return parser_->get_option(name)->results();
}

std::vector<int64_t> Options::numbers(const std::string& name, std::string_view otherwise) {
  std::string list = text(name, otherwise);
  std::vector<int64_t> values;
  for (size_t at = 0; at <= list.size();) {
    size_t comma = std::min(list.find(',', at), list.size());
    values.push_back(parsed(name, std::string_view(list).substr(at, comma - at)));
    at = comma + 1;
  }
  return values;
}

void Options::done() const {
  parser_->allow_extras(false);
  parse();
}

}  // namespace pelton::bench
