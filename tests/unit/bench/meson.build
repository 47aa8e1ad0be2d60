test(
  'bench_load',
  python,
  args : [
    '-m', 'unittest',
    'tests/unit/bench/background_test.py',
    'tests/unit/bench/clients_test.py',
    'tests/unit/bench/delayed_store_test.py',
    'tests/unit/bench/design_test.py',
    'tests/unit/bench/load_test.py',
    'tests/unit/bench/page_test.py',
    'tests/unit/bench/publish_test.py',
    'tests/unit/bench/quiet_disk_test.py',
    'tests/unit/bench/shards_test.py',
    'tests/unit/bench/stalls_test.py',
    'tests/unit/bench/sustained_test.py',
  ],
  workdir : meson.project_source_root(),
)
