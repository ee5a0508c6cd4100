# SPDX-License-Identifier: Apache-2.0
"""Runs the generators, which make code and pages from the tables in `definitions`.

A generator is a module in this folder with a function `generate(root)`. That function reads its
inputs below the repository's root, and returns the path and the text of each output. It raises
ValueError for a wrong table. A file whose text has not changed is left alone, so that nothing is
compiled again without need.
"""
import argparse
import importlib
import pathlib

ROOT = pathlib.Path(__file__).resolve().parents[1]
GENERATORS = ["kafka_generate", *sorted(path.stem for path in ROOT.glob("tools/generate_*.py"))]
COMMITTED = ("docs/", "monitoring/", "packaging/", "src/")  # The other outputs are only built.


def outputs_of(names: list[str], root: pathlib.Path = ROOT) -> dict[str, str]:
    """Ends the program with a message if a generator refuses its table."""
    outputs: dict[str, str] = {}
    for name in names:
        try:
            outputs |= importlib.import_module(name).generate(root)
        except (TypeError, ValueError) as problem:
            raise SystemExit(f"tools/{name}.py: {problem}") from None
    return outputs


def committed(outputs: dict[str, str]) -> dict[str, str]:
    return {path: text for path, text in outputs.items() if path.startswith(COMMITTED)}


def outdated(folder: pathlib.Path, outputs: dict[str, str]) -> list[str]:
    return [path for path, text in outputs.items()
            if not (folder / path).exists() or (folder / path).read_bytes() != text.encode()]


def write(folder: pathlib.Path, outputs: dict[str, str]) -> None:
    for path in outdated(folder, outputs):
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_bytes(outputs[path].encode())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    action = parser.add_mutually_exclusive_group(required=True)
    action.add_argument("--out", type=pathlib.Path, help="write all outputs below this folder")
    action.add_argument("--update", action="store_true", help="update the committed outputs")
    action.add_argument("--list", action="store_true", help="print the paths of the outputs")
    parser.add_argument("names", nargs="*", default=GENERATORS, help="the generators to run")
    arguments = parser.parse_args()
    outputs = outputs_of(arguments.names)
    if arguments.list:
        print("\n".join(outputs))
    elif arguments.update:
        write(ROOT, committed(outputs))
    else:
        write(arguments.out, outputs)


if __name__ == "__main__":
    main()
