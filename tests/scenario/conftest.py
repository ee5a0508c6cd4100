# SPDX-License-Identifier: Apache-2.0
"""Settings that apply to every broker of the scenario tests."""
import pytest


@pytest.fixture(autouse=True)
def small_journal_files(monkeypatch):
    """Journal files have up to 64 MiB by default, and these tests start many brokers."""
    monkeypatch.setenv("ESKER_JOURNAL_FILE_BYTES", "4MiB")
