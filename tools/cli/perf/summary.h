// Reduces the rounds of all sides to medians, ranges and notes.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "tools/cli/base/format.h"
#include "tools/cli/perf/round.h"
#include "tools/cli/rules/perf_rounds.h"

namespace pelton::cli::perf {

struct Side {
  std::string label;
  std::string address;
  std::string protocol;
  std::string tls_version{};  // This and the cipher are empty without TLS.
  std::string tls_cipher{};
  std::vector<Round> rounds{};
};

struct Spread {
  double median = 0;
  double min = 0;
  double max = 0;
  double ratio = 1;  // This divides the median by that of the first side, and always lies within `paired`.
  PairedRatios paired{};
  std::string text{};
};

struct Figure {
  std::string_view field;
  std::string_view title;
  std::vector<Spread> sides{};
};

// Says when and where the client ran.
struct Origin {
  static Origin now();

  std::string date;  // It has the form 2025-01-31T12:00:00Z.
  std::string host;
};

struct Summary {
  Origin origin;
  std::string load;
  TableRows settings;  // The first row holds the labels.
  std::vector<Figure> figures;
  std::vector<std::string> notes;
};

// All sides must have the same number of rounds, and at least one.
Summary summarize(const Origin& origin, const Load& load, const std::vector<Side>& sides);

}  // namespace pelton::cli::perf
