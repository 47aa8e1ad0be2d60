#include "reactor/core/cores.h"

#include <sched.h>
#include <unistd.h>

namespace pelton {
namespace {

void run_on(const std::vector<int>& cores) {
  cpu_set_t mask;
  CPU_ZERO(&mask);
  for (int core : cores) CPU_SET(core, &mask);
  (void)::sched_setaffinity(0, sizeof mask, &mask);
}

}  // namespace

std::vector<int> allowed_cores() {
  std::vector<int> cores;
  cpu_set_t mask;
  CPU_ZERO(&mask);
  if (::sched_getaffinity(::getpid(), sizeof mask, &mask) != 0) return cores;
  for (int core = 0; core < CPU_SETSIZE; ++core)
    if (CPU_ISSET(core, &mask)) cores.push_back(core);
  return cores;
}

void run_on_core(int core) { run_on({core}); }
void run_on_any_core() { run_on(allowed_cores()); }

}  // namespace pelton
