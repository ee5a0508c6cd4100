# SPDX-License-Identifier: Apache-2.0
"""What the benchmarks share: brokers, loads, goals and the report."""
from lib.process import Process
from lib.run import Run, median

__all__ = ["Process", "Run", "median"]
