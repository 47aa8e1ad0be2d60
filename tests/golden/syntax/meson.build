# The parsers of Java syntaxes against those of the JDK and Apache Kafka.
syntax_tool = executable(
  'syntax_tool',
  'syntax_tool.cc',
  dependencies : [broker_dep],
  override_options : unoptimized,
)
test(
  'syntax_agreement',
  python,
  args : [files('agreement.py'), '--tool', syntax_tool],
  suite : 'golden',
  timeout : 300,
)
