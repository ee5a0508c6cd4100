# SPDX-License-Identifier: Apache-2.0
"""Finds the programs, and provides the commands esker and esk."""
import os
import pathlib
import signal
import sys

BUNDLED = pathlib.Path(__file__).with_name("bin")


def find(name: str) -> str:
    """Returns the wheel's program. The package's source alone uses the program in PATH."""
    return str(BUNDLED / name) if BUNDLED.is_dir() else name


def replace_process(name: str) -> None:
    for number in signal.SIGPIPE, signal.SIGXFSZ:  # Python ignores these, and exec keeps that.
        signal.signal(number, signal.SIG_DFL)
    os.execv(BUNDLED / name, [str(BUNDLED / name), *sys.argv[1:]])


def esker() -> None:
    replace_process("esker")


def esk() -> None:
    replace_process("esk")
