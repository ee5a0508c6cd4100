# SPDX-License-Identifier: Apache-2.0
"""Refuses the words of definitions/retired_words.toml in C code, in file names and in the manual.

usage: check_words.py [ROOT]; prints one line for each problem, and exits with 1 if there is any.

String literals and text in backquotes are not checked, because released names such as the log
field `door` must stay as they are.
"""
import pathlib
import re
import sys
import tomllib
from collections.abc import Iterator

C_FOLDERS = ("src", "tests/sim", "tests/fuzz", "tests/support", "bench")
C_SUFFIXES = (".c", ".h", ".cc", ".inc")
C_TOKEN = re.compile(r'/\*.*?\*/|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])*\'|\w+', re.DOTALL)
QUOTED = re.compile(r"```.*?```|`[^`\n]*`", re.DOTALL)
WORD = re.compile(r"[A-Za-z]+")

Words = dict[str, str]  # each retired word, with the standard words that replace it


def find(words: Words, text: str, start: int = 0) -> Iterator[tuple[int, str]]:
    """Yields the position and a message for each retired word of a text, also in the plural."""
    for match in WORD.finditer(text):
        word = match[0].lower()
        instead = words.get(word) or words.get(word.removesuffix("s"))
        if instead:
            yield start + match.start(), f'"{word}" is retired; write {instead}'


def without_quotes(text: str) -> str:
    return QUOTED.sub(lambda match: " " * len(match[0]), text)


def check_file(path: str, text: str, everywhere: Words, in_names: Words) -> list[str]:
    found: list[tuple[int, str]] = []
    if path.endswith(".md"):
        found += find(everywhere, without_quotes(text))
    else:
        names = everywhere | in_names
        clean: set[str] = set()
        found += [(0, message) for _, message in find(names, path)]
        for token in C_TOKEN.finditer(text):
            if token[0].startswith("/*"):
                found += find(everywhere, without_quotes(token[0]), token.start())
            elif token[0] not in clean and token[0][0] not in "\"'":
                in_token = list(find(names, token[0], token.start()))
                found += in_token
                if not in_token:
                    clean.add(token[0])
    lines = [text.count("\n", 0, position) + 1 for position, _ in found]
    return [f"{path}:{line}: {message}" for line, (_, message) in zip(lines, found, strict=True)]


def check(root: pathlib.Path) -> list[str]:
    table = tomllib.loads((root / "definitions/retired_words.toml").read_text(encoding="utf-8"))
    files = [file for folder in C_FOLDERS for file in (root / folder).rglob("*")
             if file.suffix in C_SUFFIXES]
    files += [*root.glob("*.md"), *root.glob("docs/**/*.md")]
    if not files:
        return [f"{root}: no file found"]
    return [problem for file in sorted(files)
            for problem in check_file(file.relative_to(root).as_posix(),
                                      file.read_text(encoding="utf-8"),
                                      table["everywhere"], table["in_names"])]


def main() -> int:
    root = pathlib.Path(sys.argv[1] if len(sys.argv) > 1 else pathlib.Path(__file__).parents[1])
    problems = check(root.resolve())
    print("\n".join(problems), end="\n" if problems else "")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
