# SPDX-License-Identifier: Apache-2.0
"""Settings that apply to every broker of the scenario tests."""
import pytest


@pytest.fixture(autouse=True)
def small_journal_files(monkeypatch):
    """By default, every new broker writes 64 MiB of zeros for each shard, and these tests start
    many brokers."""
    monkeypatch.setenv("ESKER_JOURNAL_FILE_BYTES", "4MiB")
