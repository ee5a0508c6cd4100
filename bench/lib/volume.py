# SPDX-License-Identifier: Apache-2.0
"""Another name for the module harness.volume, for scripts that have only bench/ on their path."""
import pathlib
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "tests"))
from harness import volume

cloud_volume = volume.cloud_volume  # for runpy, which ignores sys.modules
sys.modules[__name__] = volume
