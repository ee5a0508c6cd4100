# SPDX-License-Identifier: Apache-2.0
"""Runs Biome, TypeScript, ShellCheck, `go vet`, clippy, javac and actionlint on the files that
`unlinted.txt` does not list.

Each linter takes files of one language and returns its findings. A linter is needed only once a
file of its language is not listed.
"""
import pathlib
import re
import subprocess
import tempfile
from collections.abc import Callable

ROOT = pathlib.Path(__file__).resolve().parents[1]
BIOME = "@biomejs/biome@2.6.13"
TYPESCRIPT = ["typescript@7.1.2", "@types/node@26.6.13"]
# These modules of the console are older than the type check, and need no annotations. Add none.
UNANNOTATED = ["clients", "letters", "question", "quotas", "topic_removal"]
KAFKA_POM = ROOT / "tests/interop/drivers/java/pom.xml"

Files = list[pathlib.Path]


def run(folder: pathlib.Path, *command: str | pathlib.Path) -> tuple[bool, str]:
    """Returns whether the command succeeded, and its output."""
    try:
        done = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, check=False)
    except FileNotFoundError:
        raise SystemExit(f"{command[0]} is needed to lint new files; install it") from None
    return done.returncode == 0, done.stdout


def findings_of(folder: pathlib.Path, *command: str | pathlib.Path) -> list[str]:
    has_passed, output = run(folder, *command)
    return [] if has_passed else [output]


def biome(files: Files) -> list[str]:
    command = ["npx", "--yes", BIOME, "lint", "--error-on-warnings"]
    return findings_of(files[0].parent, *command, *files)


def copy_for_typescript(source: pathlib.Path, sources: Files, tree: pathlib.Path) -> pathlib.Path:
    """Returns the copy. An older module that it imports is declared without types, because
    TypeScript would take each option of its functions for a required one."""
    copy = tree / source.relative_to(source.anchor)
    copy.parent.mkdir(parents=True, exist_ok=True)
    copy.write_text(text := source.read_text())
    for name in re.findall(r"""from ['"](\.\S+\.js)['"]""", text):
        if (module := (source.parent / name).resolve()) not in sources and module.exists():
            exports = re.findall(r"(?m)^export (?:async )?\w+\*? (\w+)", module.read_text())
            (copy.parent / name).parent.mkdir(parents=True, exist_ok=True)
            (copy.parent / name).with_suffix(".d.ts").write_text(
                "".join(f"export const {each}: any;\n" for each in exports))
    return copy


def is_tolerated(line: str) -> bool:
    """An example's client library is installed only where the example runs."""
    is_unannotated = any(f"/console/{name}.js(" in line for name in UNANNOTATED)
    return bool(re.search(r"TS2307: Cannot find module '[^.]", line) or
                is_unannotated and re.search(r"error TS70\d\d", line))


def typescript(files: Files) -> list[str]:
    """Checks the types of sources, which in JavaScript are JSDoc comments."""
    sources = [file for file in files if "tests" not in file.parts and ".test." not in file.name]
    folder = ROOT / "build" / "typescript"
    folder.mkdir(parents=True, exist_ok=True)
    if not sources:
        return []
    if problem := findings_of(folder, "npm", "install", "--prefix=.", "--prefer-offline",
                              *TYPESCRIPT):
        return problem
    with tempfile.TemporaryDirectory(dir=folder) as tree:
        has_passed, output = run(
            pathlib.Path(tree), folder / "node_modules/.bin/tsc", "--noEmit", "--strict",
            "--checkJs", "--pretty", "false", "--target", "esnext", "--module", "preserve",
            "--types", "node", "--allowImportingTsExtensions",
            *(copy_for_typescript(source, sources, pathlib.Path(tree)) for source in sources))
    errors = [f"/{line}" for line in output.splitlines() if "): error TS" in line]
    return [line for line in errors if not is_tolerated(line)] if errors or has_passed else [output]


def javascript(files: Files) -> list[str]:
    return biome(files) + typescript(files)


def javac(files: Files) -> list[str]:
    """A file is compiled against the pom.xml beside it, or else against Kafka's clients."""
    findings = []
    for file in files:
        pom = own if (own := file.with_name("pom.xml")).exists() else KAFKA_POM
        with tempfile.TemporaryDirectory() as folder:
            jars = pathlib.Path(folder, "classpath")
            findings += findings_of(
                ROOT, "mvn", "-q", "-B", "-f", pom, "dependency:build-classpath",
                f"-Dmdep.outputFile={jars}") or findings_of(
                # The jars' manifests name missing files, and some jars have annotation processors.
                ROOT, "javac", "-Xlint:all,-path", "-proc:none", "-Werror", "-implicit:none",
                "-d", folder, "-sourcepath", file.parent, "-cp", jars.read_text(), file)
    return findings


def actionlint(files: Files) -> list[str]:
    return findings_of(ROOT, "actionlint", *files)


def shellcheck(files: Files) -> list[str]:
    return findings_of(ROOT, "shellcheck", *files)


def findings_in_projects(files: Files, manifest: str, *command: str) -> list[str]:
    """Runs a linter that takes whole projects, and keeps its findings about `files`. If it fails
    without naming any source file, its whole output is the finding."""
    findings = []
    projects = {next(folder for folder in file.parents if (folder / manifest).exists())
                for file in files}
    for project in sorted(projects):
        has_passed, output = run(project, *command)
        places = {line: project / line.removeprefix("vet: ").partition(":")[0]
                  for line in output.splitlines()}
        findings += [f"{project}: {line}" for line, place in places.items() if place in files]
        if not has_passed and all(place.suffix != files[0].suffix for place in places.values()):
            findings.append(output)
    return findings


def go_vet(files: Files) -> list[str]:
    return findings_in_projects(files, "go.mod", "go", "vet", "./...")


def clippy(files: Files) -> list[str]:
    return findings_in_projects(files, "Cargo.toml", "cargo", "clippy", "--quiet", "--all-targets",
                                "--all-features", "--message-format=short",
                                f"--target-dir={ROOT / 'build' / 'clippy'}")


LINTERS: dict[str, Callable[[Files], list[str]]] = {
    ".js": javascript, ".mjs": javascript, ".cjs": javascript, ".ts": javascript,
    ".mts": biome, ".sh": shellcheck, ".bash": shellcheck, ".go": go_vet, ".rs": clippy,
    ".java": javac, ".yml": actionlint}


def suffix_of(file: pathlib.Path) -> str:
    """A shell script without a suffix is recognised by its first line. Of YAML files, only
    workflows have a linter."""
    if file.suffix == ".yml" and file.parent.name != "workflows":
        return ""
    is_shell = not file.suffix and re.match(rb"#!.*[/ ](ba|da)?sh\b", file.read_bytes())
    return ".sh" if is_shell else file.suffix


def new_files() -> Files:
    unlinted = set((ROOT / "tools" / "unlinted.txt").read_text().splitlines())
    names = subprocess.check_output(["git", "ls-files", "--cached", "--others",
                                     "--exclude-standard"], cwd=ROOT, text=True).splitlines()
    return [ROOT / name for name in names if name not in unlinted and (ROOT / name).is_file()]


def lint(files: Files) -> list[str]:
    return [finding for suffix, linter in LINTERS.items()
            if (chosen := [file for file in files if suffix_of(file) == suffix])
            for finding in linter(chosen)]


def check_languages() -> bool:
    findings = lint(new_files())
    for finding in findings:
        print(finding)
    return not findings
