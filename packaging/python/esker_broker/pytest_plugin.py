# SPDX-License-Identifier: Apache-2.0
"""The pytest fixture `esker`."""
import sys
from collections.abc import Iterator

import pytest

from .broker import Broker


def new_broker() -> Iterator[Broker]:
    """A new Esker broker for this test, with the attributes bootstrap_servers and url."""
    with Broker() as broker:
        yield broker
        # pytest shows this output if the test has failed.
        sys.stderr.write(broker.nodes[0].log)


esker = pytest.fixture(name="esker")(new_broker)
