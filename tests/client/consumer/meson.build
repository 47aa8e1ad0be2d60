# The cases in tests/e2e/cases/library/client_consumer*.py run this program.
executable('consumer_driver', 'consumer_driver.cc', dependencies : consumer_dep, override_options : unoptimized)
