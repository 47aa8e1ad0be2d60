cli_records_sources = files(
  'consume.cc',
  'consume_share.cc',
  'deliveries.cc',
  'json_record.cc',
  'last_records.cc',
  'produce.cc',
  'record_printer.cc',
)
