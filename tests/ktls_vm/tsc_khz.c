// Prints the frequency of the host's time stamp counter in kHz. An emulated guest reads the same counter.

#include <stdio.h>
#include <time.h>
#include <unistd.h>
#include <x86intrin.h>

struct Sample {
  double ms;
  unsigned long long ticks;
};

// Keeps the quickest of several attempts, because the process can be preempted between the two clocks.
static struct Sample sample(void) {
  struct Sample best = {0, 0};
  unsigned long long shortest = ~0ULL;
  for (int attempt = 0; attempt < 100; ++attempt) {
    struct timespec now;
    const unsigned long long before = __rdtsc();
    clock_gettime(CLOCK_MONOTONIC_RAW, &now);
    const unsigned long long took = __rdtsc() - before;
    if (took >= shortest) continue;
    shortest = took;
    best = (struct Sample){(double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6, before};
  }
  return best;
}

int main(void) {
  const struct Sample first = sample();
  usleep(100000);
  const struct Sample last = sample();
  printf("%.0f\n", (double)(last.ticks - first.ticks) / (last.ms - first.ms));
  return 0;
}
