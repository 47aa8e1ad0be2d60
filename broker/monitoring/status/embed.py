"""Prints a C++ source that defines status::assets() with the contents of the given files."""

import sys
from pathlib import Path

CONTENT_TYPES = {
    ".css": "text/css; charset=utf-8",
    ".html": "text/html; charset=utf-8",
    ".js": "text/javascript; charset=utf-8",
    ".svg": "image/svg+xml",
}


def main(paths: list[Path]) -> None:
    print('#include "broker/monitoring/status/assets.h"')
    print("std::span<const pelton::broker::status::Asset> pelton::broker::status::assets() {")
    print("  static constexpr Asset kAssets[] = {")
    for path in paths:
        content = path.read_bytes()
        literal = "".join(f"\\{byte:03o}" for byte in content)
        print(f'      {{"{path.name}", "{CONTENT_TYPES[path.suffix]}", {{"{literal}", {len(content)}}}}},')
    print("  };\n  return kAssets;\n}")


if __name__ == "__main__":
    main([Path(argument) for argument in sys.argv[1:]])
