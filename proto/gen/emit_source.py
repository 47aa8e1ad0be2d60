"""Writes the .cc of one schema file: the functions of emit_codec and emit_dump, and the members that call them."""

from . import emit_codec, emit_dump
from .cpp import Code, banner
from .emit_header import header_name


def emit(file):
    code = Code()
    for message in file.messages:
        emit_codec.emit_functions(code, message)
        emit_dump.emit_functions(code, message)
    head = banner(file.path)
    head += f'#include "proto/messages/{header_name(file)}"\n\n'
    head += "".join(f'#include "proto/{h}.h"\n' for h in ("wire/json_dump", "wire/wire"))
    head += "\nnamespace pelton::proto {\nnamespace {\n\n"
    tail = Code()
    for message in file.messages:
        emit_members(tail, message)
    return head + code.text() + "}  // namespace\n" + tail.text() + \
        "\n}  // namespace pelton::proto\n"


def emit_members(code, message):
    name = message.name
    code.add()
    code.open(f"void {name}::decode(WireReader& in, int16_t version)")
    code.add("*this = {};")
    code.add("if (version < kMinVersion || version > kMaxVersion)")
    code.add("  return in.fail(DecodeError::kUnsupportedVersion);")
    code.add("read_struct(in, *this, version);")
    code.close()
    code.open(f"void {name}::encode(WireWriter& out, int16_t version) const")
    code.add("CHECK(version >= kMinVersion && version <= kMaxVersion);")
    code.add("write_struct(out, *this, version);")
    code.close()
    code.open(f"size_t {name}::size(int16_t version) const")
    code.add(f"return {emit_codec.struct_size(message, '*this')};")
    code.close()
    if message.kind == "response":
        code.add("template <>")
        code.open(f"bool exceeds_size(const {name}& response, int16_t version, size_t limit)")
        code.add(f"return {emit_codec.struct_size(message, 'response', 'limit')} > limit;")
        code.close()
    code.open(f"void {name}::dump(std::string& out, int16_t version) const")
    code.add("JsonDump json(out);")
    code.add("dump_struct(json, *this, version);")
    code.close()
