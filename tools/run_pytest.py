# SPDX-License-Identifier: Apache-2.0
"""Runs pytest like `python3 -m pytest`, but collects no garbage while it loads or exits. Each test
file has its own process, and those collections take a sixth of a process's fixed cost."""
import atexit
import gc
import importlib
import os
import sys

if __name__ == "__main__":
    sys.path[0] = os.getcwd()
    gc.disable()
    pytest = importlib.import_module("pytest")
    gc.freeze()
    gc.enable()
    atexit.register(gc.freeze)
    sys.exit(pytest.console_main())
