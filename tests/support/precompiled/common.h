// What nearly every file includes, compiled once for each library: reading the standard headers takes longer than
// the code behind them. It changes nothing that a file sees: each includes what it uses, and tools/check_includes
// holds it to that.
#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <ranges>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <variant>
#include <vector>

#include <fmt/format.h>
