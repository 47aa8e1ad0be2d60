# The sanitizers would see nothing here that the unit tests and the fuzzers do not show them.
if not sanitized
  subdir('codec')
  subdir('config')
  subdir('principals')
  subdir('syntax')
endif
