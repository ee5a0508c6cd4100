# SPDX-License-Identifier: Apache-2.0
"""The table of panels and alerts cannot name what does not exist."""
import pathlib
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).parents[1]))
import generate_monitoring

ROOT = pathlib.Path(__file__).parents[2]
TABLE = "".join((ROOT / "definitions" / f"{name}.toml").read_text()
                for name in ("metrics", "limits"))


@pytest.mark.parametrize("right, wrong, part", [
    ('metrics = ["disk_used_bytes"]', 'metrics = ["disk_bytes"]', "disk_bytes"),
    ('by = ["part"]', 'by = ["kind"]', "no label kind"),
    ("$accepts_produces", "$accepts", "accepts"),
])
def test_what_does_not_exist_is_refused(right, wrong, part):
    with pytest.raises(generate_monitoring.Invalid, match=part):
        generate_monitoring.render(TABLE.replace(right, wrong))
