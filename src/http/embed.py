"""Generates a C++ file that embeds the web page's files and the OpenAPI document."""

import argparse
import gzip
import hashlib
import pathlib

TYPES = {
    ".json": "application/json",
    ".html": "text/html; charset=utf-8",
    ".js": "text/javascript; charset=utf-8",
    ".css": "text/css; charset=utf-8",
    ".svg": "image/svg+xml",
}


def codes(name: str, content: bytes) -> str:
    """Returns a C++ byte array. A string literal would not do: compilers may limit it to 65,536 characters."""
    numbers = [str(byte if byte < 128 else byte - 256) for byte in content]
    lines = ",\n".join(",".join(numbers[at : at + 40]) for at in range(0, len(numbers), 40))
    return f"constexpr signed char {name}[] = {{\n{lines}}};\n"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--output", type=pathlib.Path, required=True)
    parser.add_argument("--openapi", type=pathlib.Path, required=True)
    parser.add_argument("files", type=pathlib.Path, nargs="+")
    options = parser.parse_args()
    arrays, rows = "", ""
    for number, path in enumerate([*sorted(options.files), options.openapi]):
        content = path.read_bytes()
        arrays += codes(f"kFile{number}", content) + codes(f"kPacked{number}", gzip.compress(content, mtime=0))
        name = "" if path.name == "index.html" else path.name
        rows += (
            f'    {{"{name}", "{TYPES[path.suffix]}", "{hashlib.sha256(content).hexdigest()[:16]}", '
            f"view(kFile{number}), view(kPacked{number})}},\n"
        )
    options.output.write_text(
        '#include "http/routes.h"\n\nnamespace ptwop::http {\nnamespace {\n\n'
        "template <size_t N>\nstd::string_view view(const signed char (&bytes)[N]) {\n"
        "  return {reinterpret_cast<const char*>(bytes), N};\n}\n\n"
        f"{arrays}\nconst Asset kAssets[] = {{\n{rows}}};\n\n}}  // namespace\n\n"
        "std::span<const Asset> assets() { return kAssets; }\n\n}  // namespace ptwop::http\n",
        encoding="utf-8",
    )


if __name__ == "__main__":
    main()
