"""Prints a C++ source that defines NAMESPACE::assets(). The arguments are the namespace and the files."""

import sys
from pathlib import Path

CONTENT_TYPES = {
    ".css": "text/css; charset=utf-8",
    ".html": "text/html; charset=utf-8",
    ".js": "text/javascript; charset=utf-8",
    ".svg": "image/svg+xml",
}


def main(namespace: str, paths: list[Path]) -> None:
    print('#include "broker/monitoring/status/assets.h"')
    print("using pelton::broker::status::Asset;")
    print(f"namespace {namespace} {{")
    print("std::span<const Asset> assets() {")
    print("  static constexpr Asset kAssets[] = {")
    for path in paths:
        content = path.read_bytes()
        literal = "".join(f"\\{byte:03o}" for byte in content)
        print(f'      {{"{path.name}", "{CONTENT_TYPES[path.suffix]}", {{"{literal}", {len(content)}}}}},')
    print("  };\n  return kAssets;\n}\n}")


if __name__ == "__main__":
    main(sys.argv[1], [Path(argument) for argument in sys.argv[2:]])
