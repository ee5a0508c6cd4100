# SPDX-License-Identifier: Apache-2.0
"""The comparison with the previous release judges paired rounds, and repeats doubtful cases."""
import pathlib
import sys

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "bench"))
import regression_bench
from lib import Run, regression, report
from peers.brokers import Build


@pytest.mark.parametrize("mark, unit, ours, theirs", [
    ("WORSE", " records/s", [89, 90, 91], [99, 100, 101]),
    ("better", " MB/s", [109, 110, 111], [99, 100, 101]),
    ("WORSE", " MB", [109, 110, 111], [99, 100, 101]),
    ("better", " µs", [89, 90, 91], [99, 100, 101]),
    ("WORSE", " µs", [110, 220, 330], [100, 200, 300]),  # The machine's speed varies.
    ("DOUBTFUL", " ms", [95, 146, 146], [100, 100, 100]),
    ("", " µs", [80, 80, 101], [100, 100, 100]),
    ("", " µs", [0, 0, 0], [0, 0, 0]),
    ("", " µs", [104, 104, 104], [100, 100, 100]),
    ("", " ms", [124, 124, 124], [100, 100, 100]),
    ("WORSE", " ms", [126, 126, 126], [100, 100, 100]),
    ("", " µs", [900, 900], [100, 100]),
    ("WORSE", " MB/s", [0, 0, 0], [1, 1, 1]),
    ("WORSE", " µs", [1, 1, 1], [0, 0, 0]),
])
def test_a_mark_follows_the_ratios_of_the_rounds(mark, unit, ours, theirs):
    assert regression.mark(report.new_headline("a", ours, unit, {"old": theirs}), "old") == mark


@pytest.mark.parametrize("figure, costs, code", [
    ("cpu_us", [1, 1, 2], 0),
    ("cpu_us", [2, 2, 1, 1, 1], 0),
    ("cpu_us", [2] * 5, 1),
    ("cpu_us", [2] * 3 + [1] * 6, 0),
    ("cpu_us", [2, 2, 1] * 3, 1),
    ("p99_ms", [1.2, 1.2, 1.2], 0),
    ("p99_ms", [1, 1, 3, 1, 1], 0),
    ("p99_ms", [1.2, 1.2, 1.5, 1.5, 1.5], 1),
    ("p99_ms", [1, 1, 1.5, 1, *[1.5] * 5], 1),
])
def test_a_worse_figure_fails_only_if_more_rounds_confirm_it(tmp_path, monkeypatch, capsys, figure,
                                                             costs, code):
    monkeypatch.setenv("BENCH_DIR", str(tmp_path))
    monkeypatch.setattr(sys, "argv", ["regression_bench.py"])
    monkeypatch.setattr("os.sync", lambda: None)
    order, remaining = [], iter(costs)

    def turn(_, build):
        order.append(build.name)
        return {figure: next(remaining) if build.name == "a" else 1, "stolen_share": 0}

    with Run("a title") as run:
        regression_bench.compare(run, "case", regression_bench.Case(turn, (figure,)),
                                 [Build(name, None, []) for name in "ab"])
    assert "".join(order) == ("abba" * 5)[:2 * len(costs)]
    assert run.code == code == capsys.readouterr().out.count("FAIL")


def test_every_published_rate_is_better_when_higher():
    rates = [each for each in report.headlines_of(report.load(), list(report.STEPS))
             if each["what"].endswith(": rate")]
    assert rates
    assert [each["what"] for each in rates if regression.cost_ratio(2, 1, each["unit"]) > 1] == []


def test_the_previous_release_is_the_newest_with_a_commit():
    assert regression_bench.previous_commit(
        "## 0.3.0 (unreleased)\n## 0.2.0 (`bbb`)\n## 0.1.0 (`aaa`)\n") == "bbb"
    assert regression_bench.previous_commit((ROOT / "CHANGELOG.md").read_text(encoding="utf-8"))
