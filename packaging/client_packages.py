# SPDX-License-Identifier: Apache-2.0
"""Makes the packages of the Python and TypeScript clients, and adds them to SHA256SUMS.

usage: client_packages.py FOLDER

They need no build of the broker, but pip and npm fetch their build tools from the registries.
"""
import shutil
import sys
import tempfile
from pathlib import Path

from package_files import HERE, run


def make_client_packages(out: Path) -> list[Path]:
    """Builds in copies, so that the tree stays clean and each package has the licence."""
    with tempfile.TemporaryDirectory() as folder:
        work = Path(folder)
        for language in "python", "typescript":
            shutil.copytree(HERE.parent / "clients" / language, work / language,
                            ignore=shutil.ignore_patterns("__pycache__", "dist", "node_modules"))
            shutil.copy(HERE.parent / "LICENSE", work / language)
        run(sys.executable, "-m", "pip", "wheel", "--no-deps", work / "python", cwd=work)
        run("npm", "install", "--no-audit", "--ignore-scripts", cwd=work / "typescript")
        run("npm", "pack", "--pack-destination", work, cwd=work / "typescript")
        return [file.copy_into(out) for file in sorted(work.iterdir()) if file.is_file()]


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    (out := Path(sys.argv[1])).mkdir(parents=True, exist_ok=True)
    names = [file.name for file in make_client_packages(out)]
    sums = out / "SHA256SUMS"
    kept = [line for line in (sums.read_text().splitlines() if sums.exists() else [])
            if line.split()[-1] not in names]
    sums.write_text("\n".join([*kept, run("sha256sum", *names, cwd=out)]) + "\n")
    print(*(out / name for name in names), sep="\n")


if __name__ == "__main__":
    main()
