// The main function of the unit test programs. It adds the option --file=NAME, which runs only the tests of the source
// file whose path ends in NAME.
//
// Many files are linked into one program to save build time. Meson still runs each file in a process of its own,
// because some tests inspect or change the state of the whole process.
#include <gtest/gtest.h>

#include <cstdio>
#include <string>
#include <string_view>

namespace {

// Returns a GoogleTest filter that matches the tests of the file, or an empty string if the file has none.
std::string filter_for(std::string_view file) {
  std::string filter;
  const testing::UnitTest& all = *testing::UnitTest::GetInstance();
  for (int s = 0; s < all.total_test_suite_count(); ++s) {
    const testing::TestSuite& suite = *all.GetTestSuite(s);
    for (int t = 0; t < suite.total_test_count(); ++t) {
      const testing::TestInfo& test = *suite.GetTestInfo(t);
      if (std::string_view(test.file()).ends_with(file)) filter += std::string(suite.name()) + "." + test.name() + ":";
    }
  }
  return filter;
}

}  // namespace

int main(int argc, char** argv) {
  testing::InitGoogleTest(&argc, argv);
  constexpr std::string_view kOption = "--file=";
  if (argc == 1) return RUN_ALL_TESTS();
  std::string_view argument = argv[1];
  if (argc > 2 || !argument.starts_with(kOption)) {
    std::fputs("The only option besides those of GoogleTest is --file=NAME.\n", stderr);
    return 2;
  }
  // The child process of a death test is restarted with the same arguments and a filter of its own.
  if (GTEST_FLAG_GET(filter) != "*") return RUN_ALL_TESTS();
  std::string filter = filter_for("/" + std::string(argument.substr(kOption.size())));
  if (filter.empty()) {
    std::fprintf(stderr, "%s matches no test of this program.\n", argv[1]);
    return 2;
  }
  GTEST_FLAG_SET(filter, filter);
  return RUN_ALL_TESTS();
}
