# SPDX-License-Identifier: Apache-2.0
"""Installs packages of conda-forge in a folder: conda_forge.py FOLDER CACHE SPEC..."""
import asyncio
import os
import pathlib
import sys

import rattler


async def install(folder: str, cache: pathlib.Path, specs: list[str]) -> None:
    records = await rattler.solve(["conda-forge"], specs, gateway=rattler.Gateway(cache / "index"),
                                  virtual_packages=rattler.VirtualPackage.detect())
    print(f"  {sum(record.size or 0 for record in records) / 1e6:.0f} MB", file=sys.stderr)
    await rattler.install(records, folder, cache / "packages", execute_link_scripts=False,
                          show_progress=os.isatty(sys.stderr.fileno()))


if __name__ == "__main__":
    try:
        asyncio.run(install(sys.argv[1], pathlib.Path(sys.argv[2]), sys.argv[3:]))
    except Exception as error:  # noqa: BLE001, because the library's errors have no common class.
        print(error, file=sys.stderr)
        os._exit(1)
    os._exit(0)  # The library's threads can crash while the interpreter shuts down.
