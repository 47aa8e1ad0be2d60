"""Generator of the protocol code: reads proto/schema, writes C++ (see docs/design/protocol.md)."""
