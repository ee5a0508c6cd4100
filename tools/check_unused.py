# SPDX-License-Identifier: Apache-2.0
"""Names the functions of src that nothing calls: neither the programs, nor a test or benchmark.

The compiler finds only the static functions of .c files. This check counts a name's uses in the
text, so that it also sees the callers that only some builds compile."""
import collections
import pathlib
import re
import sys

from generate import GENERATORS, ROOT, outputs_of

NOT_CODE = re.compile(r"""/\*.*?\*/|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])'""", re.DOTALL)
NAME = re.compile(r"\beski?_\w+")
# A declaration or a definition begins in the first column, and a call never does.
HEAD = re.compile(r"^(?!typedef)(?:\[\[.*\]\] )?(?:\w[\w *]*[ *])?(eski?_\w+)\(", re.MULTILINE)


def unused(sources: dict[str, str], callers: list[str]) -> list[str]:
    """Returns a message for each function of `sources` that no text uses."""
    uses: collections.Counter[str] = collections.Counter()
    places: dict[str, str] = {}
    for path, text in [*sources.items(), *(("", text) for text in callers)]:
        code = NOT_CODE.sub("", text)
        heads = HEAD.findall(code)
        uses.update(NAME.findall(code))
        uses.subtract(heads)
        places |= dict.fromkeys(heads if path else [], path)
    return [f"{path}: nothing calls {name}; delete it"
            for name, path in places.items() if uses[name] == 0]


def texts_in(*folders: str) -> dict[str, str]:
    return {str(file.relative_to(ROOT)): file.read_text("utf-8")
            for folder in folders for file in sorted((ROOT / folder).rglob("*"))
            if file.suffix in (".c", ".h", ".cc", ".inc")}


def main() -> int:
    generated = [text for path, text in outputs_of(GENERATORS).items()
                 if pathlib.Path(path).suffix in (".c", ".h", ".inc")]
    public = " ".join(NAME.findall("".join(texts_in("include").values())))
    problems = unused(texts_in("src"), [*texts_in("tests", "bench").values(), *generated, public])
    print("\n".join(problems), end="\n" if problems else "")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
