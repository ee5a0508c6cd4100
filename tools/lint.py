# SPDX-License-Identifier: Apache-2.0
"""Runs the linters of all languages and mypy, after the release build. With the argument
--format, it only formats the C sources.

clang-tidy takes minutes, so a pass is remembered in the user's cache directory. The key covers the
contents of the source and of all its headers, the flags, the checks and the version of clang-tidy.
"""
import concurrent.futures
import functools
import hashlib
import importlib.metadata
import json
import os
import pathlib
import shlex
import subprocess
import sys

from lint_languages import check_languages

ROOT = pathlib.Path(__file__).resolve().parents[1]
BUILD = ROOT / "build" / "release"
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "esker"
C_FOLDERS = ["src", "tests", "bench", "include", "examples"]
TOOLS = pathlib.Path(sys.executable).parent  # The group `check` of pyproject.toml pins them.
MYPY = ["--strict", "--explicit-package-bases", "--ignore-missing-imports", "--implicit-reexport",
        "--follow-imports=silent", "--untyped-calls-exclude=lib", "--untyped-calls-exclude=peers",
        "--untyped-calls-exclude=harness", "--untyped-calls-exclude=overload"]


def passes(*command: str | pathlib.Path) -> bool:
    return subprocess.run(command, cwd=ROOT, check=False).returncode == 0


def output(*command: str | pathlib.Path) -> str:
    return subprocess.check_output(command, cwd=ROOT, text=True)


def check_python() -> bool:
    """ruff.toml lists the older files, which are left out. Tests need no types."""
    files = [pathlib.Path(line).relative_to(ROOT)
             for line in output(TOOLS / "ruff", "check", "--show-files").splitlines()]
    sources = [file for file in files if file.suffix == ".py" and "tests" not in file.parts]
    return (passes(TOOLS / "ruff", "check", ".") &
            passes("env", "MYPYPATH=bench:packaging:tools:tests:clients/python", TOOLS / "mypy",
                   *MYPY, *sources))


def run_clang_format(*options: str) -> bool:
    files = [file for folder in C_FOLDERS for file in (ROOT / folder).rglob("*")
             if file.suffix in (".c", ".h", ".cc", ".inc")]
    return passes(TOOLS / "clang-format", *options, *files)


@functools.cache
def clang_tidy() -> pathlib.Path:
    """Returns the program itself, because the script in TOOLS starts Python for each file."""
    return next(TOOLS.parent.glob("lib/*/site-packages/clang_tidy/data/bin/clang-tidy"))


@functools.cache
def digest_of(path: str) -> str:
    return hashlib.sha256((BUILD / path).read_bytes()).hexdigest()


def key_of(settings: list[str], files: list[str]) -> str:
    """The key is the same in every clone."""
    text = json.dumps([settings, [digest_of(file) for file in files]], ensure_ascii=False)
    return hashlib.sha256(text.replace(str(ROOT), "").encode()).hexdigest()


def tidy(entry: dict[str, str], inputs: dict[str, list[str]], settings: list[str]) -> bool:
    words = shlex.split(entry["command"])
    flags = [word for before, word in zip(["", *words], words, strict=False)
             if word.startswith(("-D", "-I", "-std", "-isystem")) or before == "-isystem"]
    # CMake leaves out a standard that is the default of GCC, but clang has another default.
    flags.insert(0, "-std=gnu++23" if entry["file"].endswith(".cc") else "-std=gnu23")
    files = [entry["file"], *inputs[words[words.index("-o") + 1]]]
    mark = CACHE / "clang-tidy" / key_of([*settings, entry["file"], *flags], files)
    if not mark.exists():
        result = subprocess.run([clang_tidy(), "--quiet", entry["file"], "--", *flags],
                                capture_output=True, text=True, check=False)
        if result.returncode != 0:
            print(result.stdout or result.stderr, flush=True)
            return False
        mark.parent.mkdir(parents=True, exist_ok=True)
        mark.touch()
    return True


def check_tidy() -> bool:
    inputs = {}  # The files that the compiler read for each object file.
    for block in output("ninja", "-C", BUILD, "-t", "deps").strip().split("\n\n"):
        head, *files = block.splitlines()
        inputs[head.partition(": #deps")[0]] = [file.strip() for file in files]
    entries: dict[pathlib.Path, dict[str, str]] = {}
    for entry in json.loads((BUILD / "compile_commands.json").read_bytes()):
        file = pathlib.Path(entry["file"]).resolve()
        if any(file.is_relative_to(ROOT / each) for each in C_FOLDERS):
            entries.setdefault(file, entry)
    settings = [importlib.metadata.version("clang-tidy"), digest_of(str(ROOT / ".clang-tidy"))]
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        results = list(pool.map(lambda entry: tidy(entry, inputs, settings), entries.values()))
    print(f"clang-tidy accepts {sum(results)} of {len(results)} files")
    return bool(results) and all(results)


def main() -> bool:
    if sys.argv[1:] == ["--format"]:
        return run_clang_format("-i")
    return (check_python() & check_languages() & run_clang_format("-n", "-Werror") &
            passes(sys.executable, "-B", "tools/check_unused.py") & check_tidy())


if __name__ == "__main__":
    sys.exit(0 if main() else 1)
