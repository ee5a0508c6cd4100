# SPDX-License-Identifier: Apache-2.0
"""--record of a step replaces its last run and makes docs/reference/performance.md anew."""
import json
import pathlib
import re
import subprocess
import sys
import types

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "bench"))
import release
from lib import Run, cgroup, chart, fio, host, report, tables
from lib.trace import Trace
from peers import mixed, warmup

ORIGIN = {"release": "0.1.0", "commit": "abc1234", "machine": "1 core"}


def figure(what, value, unit, beside):
    return report.new_headline(what, value, unit, beside) | ORIGIN


def a_run(rate, text):
    return {"headlines": [figure("produce", rate, " records/s", {"a peer": 500})],
            "results": [text]}


@pytest.fixture
def files(tmp_path, monkeypatch):
    """Results of `first` and `mirror` in a folder of the test's own, and the page's place."""
    results, page = tmp_path / "results.json", tmp_path / "performance.md"
    results.write_text(json.dumps({"first": a_run(1000, "old"), "mirror": a_run(7, "kept")}))
    monkeypatch.setattr(report, "RESULTS", results)
    monkeypatch.setattr(report, "PAGE", page)
    monkeypatch.setattr(report, "README", tmp_path / "README.md")
    monkeypatch.setattr(report, "CHART", tmp_path / "chart.svg")
    monkeypatch.setattr(report, "STEPS", {name: {"command": name, "minutes": 1}
                                          for name in ("first", "mirror", "start")})
    monkeypatch.setitem(report.TEXTS, "section", [
        {"group": "flushed", "title": "A", "steps": ["first"], "text": ""},
        {"group": "flushed", "title": "B", "steps": ["mirror", "start"], "text": ""}])
    report.README.write_text("before\n<!-- Made by bench/lib/report.py -->\n<!-- end -->\nafter\n")
    monkeypatch.setenv("BENCH_DIR", str(tmp_path / "data"))
    return results, page


def measure(monkeypatch, name, *options):
    monkeypatch.setattr(sys, "argv", [f"{name}_bench.py", *options])
    with Run("a title") as run:
        run.note("new")
        run.headline("produce", 2000.4, " records/s", {"a peer": 500})
        run.goal("latency", 3, 2, " ms")


def test_a_run_takes_the_place_of_the_last_one(files, monkeypatch):
    results, page = files
    measure(monkeypatch, "first", "--record")
    measure(monkeypatch, "first", "--record")
    found = json.loads(results.read_text(encoding="utf-8"))
    assert list(found) == ["first", "mirror"]
    assert found["first"]["results"] == ["new", "latency: 3 ms (goal: at most 2 ms; missed)"]
    assert found["mirror"] == a_run(7, "kept")
    text = page.read_text(encoding="utf-8")
    assert "| a peer | ratio |\n|---|---:|---:|---:|\n" in text
    assert "| 2,000 records/s | 500 records/s | 4.00 |" in text
    assert text.count("`--step first`") == 1
    assert "1,000 records/s" not in text
    assert "| produce | 7 records/s | 500 records/s | 0.014 |" in text


def judged(monkeypatch, ours, theirs, *options, what="produce", unit=" records/s", machine="1 core",
           recorded=(90, 100, 110)):
    """Returns the exit code of a run. The recorded ratios are 0.9 to 1.1."""
    report.record("first", a_run(0, "") | {"headlines": [
        figure(what, list(recorded), unit, {"a peer": 100})]})
    monkeypatch.setattr(sys, "argv", ["first_bench.py", *options])
    monkeypatch.setattr(Run, "machine", lambda _: f"{machine}, load average 9 before")
    with Run("a title", add_options=lambda parser: parser.add_argument("--other")) as run:
        run.headline(what, ours, unit, {"a peer": theirs})
    return run.code


@pytest.mark.parametrize("code, ours, theirs, options, more", [
    (1, [50, 60, 71], 100, [], {}),
    (1, [50, 60, 71], 100, ["--record"], {}),
    (0, [10, 10, 73], 100, [], {}),  # One round is within the margin.
    (0, [9, 10, 11], [9, 10, 11], [], {}),  # The whole machine is slower.
    (0, [200, 200, 200], 100, [], {}),
    (0, [10, 10], 100, [], {}),
    (1, [10, 10, 63], 100, [], {"recorded": [100]}),
    (0, [10, 10, 65], 100, [], {"recorded": [100]}),
    (0, [10, 10, 10], 100, [], {"machine": "64 cores"}),
    (0, [10, 10, 10], 100, ["--quick"], {}),
    (0, [10, 10, 10], 100, ["--seconds", "1"], {}),
    (1, [138, 150, 200], 100, [], {"unit": " µs"}),
    (0, [137, 150, 200], 100, [], {"unit": " µs"}),
    (0, [10, 10, 10], 100, [], {"unit": " µs"}),
    (0, [900, 900, 900], 100, [], {"unit": " %", "what": "produce: idle cores"}),
    (0, [219, 300, 300], 100, [], {"unit": " ms", "what": "p99"}),
    (1, [221, 300, 300], 100, [], {"unit": " ms", "what": "p99"}),
    (1, [70, 75, 79], 100, ["--other", "esker"], {"machine": "64 cores"}),
    (0, [70, 75, 81], 100, ["--other", "esker"], {}),
])
def test_only_a_ratio_beyond_range_and_margin_is_a_regression(files, monkeypatch, code, ours,
                                                              theirs, options, more):
    assert judged(monkeypatch, ours, theirs, *options, **more) == code


@pytest.mark.parametrize("options, value", [([], 100), (["--accept"], 10)])
def test_a_regression_is_recorded_only_if_it_is_accepted(files, monkeypatch, options, value):
    assert judged(monkeypatch, [10, 10, 10], 100, "--record", *options) == 1
    assert report.load()["first"]["headlines"][0]["value"] == value


def test_a_wrong_result_fails_and_a_missed_goal_does_not(files, monkeypatch, capsys):
    monkeypatch.setattr(sys, "argv", ["first_bench.py"])
    with Run("a title") as run:
        run.goal("latency", 3, 2, " ms")
        run.note("more")
    assert run.code == 0
    assert capsys.readouterr().out.endswith("code:\nmissed   latency: 3 ms, goal at most 2 ms\n")
    with Run("a title") as run:
        run.fail("a record is lost")
    assert run.code == 1


def test_the_stolen_and_the_idle_share_come_from_the_kernels_counters(tmp_path, monkeypatch):
    monkeypatch.setattr(host, "STAT", tmp_path / "stat")
    host.STAT.write_text("cpu  5 5 5 5 5 5 5 500 5 5\ncpu0 1 1 1 1 1 1 1 1 1 1\n")
    cores = host.CoreTime()
    assert cores.shares() == {"stolen_share": 0, "idle_percent": 0}
    host.STAT.write_text("cpu  45 5 15 25 15 5 5 520 35 5\ncpu0 1 1 1 1 1 1 1 1 1 1\n")
    assert cores.shares() == {"stolen_share": 0.2, "idle_percent": 30}


@pytest.mark.parametrize("stolen, kept, disturbed", [
    ([0.1, 0], 0, 0), ([0.11, 0.05, 0], 1, 0), ([0.3, 0.3, 0], 2, 0), ([0.2, 0.2, 0.5, 0], 2, 1)])
def test_only_stolen_time_repeats_a_round_and_at_most_twice(stolen, kept, disturbed):
    attempts = [{"stolen_share": share, "p99_ms": 9000 if number == kept else 1}
                for number, share in enumerate(stolen)]
    keeper = host.RoundKeeper(host.REPEATS_MAX, print)
    assert keeper.take("case", iter(attempts).__next__) is attempts[kept]
    assert keeper.counts == {"case": {"kept": 1, "repeated": kept, "disturbed": disturbed}}


def test_the_page_counts_the_repeated_rounds_of_the_cases_that_it_shows(files, monkeypatch):
    def record(case, *stolen):
        monkeypatch.setattr(sys, "argv", [f"{case}_bench.py", "--record"])
        with Run("a title") as run:
            run.headline(case, 1, "")
            run.keeper.take(case, iter({"stolen_share": each} for each in stolen).__next__)
        return report.PAGE.read_text(encoding="utf-8")

    assert "checked for stolen time" not in report.page(report.load())
    assert "stolen time: 1. Repeated: 1.\n" in record("mirror", 0.5, 0)
    assert "time: 2. Repeated: 3. Kept although the host took more than a tenth: 1." in record(
        "start", 0.5, 0.5, 0.5)
    assert "stolen time: 2. Repeated: 1.\n" in record("start", 0)


def test_a_stall_in_one_round_shows_in_the_tail_beside_rows_without_one(files, monkeypatch):
    calm = {"records_per_second": 1, "cpu_us": 2, "memory_mb": 3, "p99_ms": 4,
            "latencies": [[1, 990], [4, 10]]}
    stalled = calm | {"latencies": [[1, 990], [300, 9], [329, 1]]}
    monkeypatch.setattr(sys, "argv", ["first_bench.py"])
    with Run("a title", add_options=lambda parser: parser.add_argument("--other")) as run:
        run.headline("old: memory", 7, " MB", {"Kafka": 8})
        mixed.table_row(run, mixed.Load("new", 1, 1), {"Esker": [calm, stalled, calm],
                                                       "Kafka": [calm] * 3})
    *_, header, _, old, new = tables.wide_table(
        tables.by_workload(each | ORIGIN for each in run.headlines)).splitlines()
    assert "| end-to-end p99 (ms) | p99.9 (ms) | longest wait (ms) | memory (MB) |" in header
    assert old == "| old |  |  |  |  |  | **7** / 8 |"
    assert "| **4** / 4 | **300** / 4 | **329** / 4 |" in new


def rows_of(*figures):
    return tables.by_workload(figure(what, value, " ms", beside)
                              for what, value, beside in figures)


def test_a_cell_keeps_each_peers_place_and_names_other_comparisons():
    both = {"K": 2, "F": 3}
    table, _ = tables.layout(rows_of(("a: x", 1, both | {"dd": 8}), ("a: y", [4, 5, 9], both),
                                     ("a: z", [20, 21, 22], {"F": 7})))
    assert table.startswith("The cells give **Esker** / K / F.")
    assert "| a | **1** / 2 / 3; dd: 8 | **5 (4–9)** / 2 / 3 | **21** / – / 7 |" in table


def test_the_page_names_a_release_once_and_the_steps_of_another(files):
    results = report.load()
    assert report.page(results).count("0.1.0") == 1
    assert "All figures are those of Esker 0.1.0 on 1 core." in report.page(results)
    results["start"] = {"headlines": [figure("ready", 1, " ms", {}) | {"release": "0.2.0"}]}
    text = report.page(results)
    assert "names others, the figures are those of Esker 0.1.0 on 1 core." in text
    assert "`--step mirror`.\nMeasured by `--step start`, with Esker 0.2.0 on 1 core.\n" in text


def with_jobs(results):
    """Adds figures in the form of those of bench/single_jobs_bench.py."""
    peers = {"Redis streams": 100, "NATS": 900}
    return results | {"jobs": {"headlines": [
        figure("1 worker: rate", 10, " jobs/s", peers),
        figure("16 workers: rate", 300, " jobs/s", peers),
        figure("16 workers, three nodes: rate", 50, " jobs/s", {})]}}


def test_every_recorded_comparison_is_in_one_section():
    def pairs(headlines):
        return [(each["what"], peer) for each in headlines for peer in
                [name for name in each["beside"] if not report.EARLIER_RELEASE.match(name)] or [""]]

    results = with_jobs(report.load())
    for step, run in results.items():
        shown = [each for section in report.TEXTS["section"] if step in section["steps"]
                 for each in report.shown_headlines(section, results, step)]
        assert sorted(pairs(shown)) == sorted(pairs(run["headlines"])), step
    assert "Esker 0.10" not in report.page(results)


def test_the_readme_compares_only_with_peers_that_flush_and_ends_with_the_worst_rate():
    results = with_jobs(report.load())
    assert not [each.peer for each in report.flushed_rates(results)
                if each.peer in ("NATS", report.KAFKA) or each.workload.endswith("cached")]
    rows = [line for line in report.readme_part(results).splitlines() if line.startswith("|")]
    assert "| jobs over HTTP, 16 workers | **300** jobs/s | Redis streams | 100 | 3.00 |" in rows
    assert rows[-1] == "| Esker's worst: 1 worker | **10** jobs/s | Redis streams | 100 | 0.10 |"


def test_every_row_of_the_readme_is_a_workload_of_a_step():
    results = with_jobs(report.load())
    assert report.TEXTS["readme"].keys() <= tables.by_workload(
        report.headlines_of(results, list(results))).keys()


def test_the_page_names_the_cases_whose_warmup_reached_its_limit(files, monkeypatch):
    periods = []
    monkeypatch.setattr(warmup, "busy_share", lambda _, load, __: load() or 0.5)
    monkeypatch.setattr(warmup, "time", types.SimpleNamespace(monotonic=lambda: 10 * len(periods)))
    monkeypatch.setattr("os.sync", lambda: None)
    monkeypatch.setattr(sys, "argv", ["first_bench.py", "--warmup-periods", "2"])
    with Run("a title") as run:
        run.headline("a", 1, "")
        for case in "ab":
            warmup.warm_up(run, case, [1], lambda case=case: periods.append(case))
    assert "".join(periods) == "aaaaaabb"
    assert "favours Esker, in: a; b.\n" in report.page({"first": run.as_recorded()})


def test_a_trace_counts_a_wait_where_it_began_and_finds_the_end_of_a_stall():
    # No record that is due from 2 s to 3.5 s is acknowledged before 4 s.
    trace = Trace((due / 1000, 4 - due / 1000 if 2000 <= due < 3500 else 0.0005)
                  for due in reversed(range(8000)))
    assert [trace.quantile_ms(1, second, second + 1) for second in (1, 2, 3, 4)] == [
        0.5, 2000, 1000, 0.5]
    assert [trace.acknowledged(second, second + 1) for second in (2, 3, 4)] == [0, 500, 2500]
    assert trace.seconds_until_below(1, 2, 8) == 1.5
    assert trace.seconds_until_below(1, 4, 8) == 0
    assert trace.seconds_until_below(0.1, 2, 8) == 6


def test_fio_writes_what_a_partition_has_in_flight_in_whole_blocks():
    assert [fio.write_bytes(total, 16) for total in (1, 16 * 130_000, 1 << 30)] == [
        4096, 128 << 10, 4 << 20]


def test_a_release_goes_on_after_a_failed_step_and_resumes(files, tmp_path, monkeypatch, capsys):
    def steps_run(*options):
        log.write_text("")
        monkeypatch.setattr(sys, "argv", ["release.py", *options])
        return release.main(), log.read_text().split()

    log, broken = tmp_path / "log", tmp_path / "broken"
    monkeypatch.setattr(release, "SCRIPTS", tmp_path)
    for step in report.STEPS:
        (tmp_path / f"{step}_bench.py").write_text(f"""
import json, os, sys
print("{step}", file=open("{log}", "a"))
if "{step}" == "mirror" and os.path.exists("{broken}"):
    sys.exit(1)
if "--record" in sys.argv:
    results = json.load(open("{report.RESULTS}"))
    results["{step}"] = dict(headlines=[dict(release="{report.RELEASE}")])
    json.dump(results, open("{report.RESULTS}", "w"))
""")
    broken.touch()
    assert steps_run("--record", "--list") == (0, [])
    assert steps_run("--record") == (1, ["first", "mirror", "start"])
    outcomes = re.findall(r"(\w+), after", capsys.readouterr().out)
    assert outcomes == ["recorded", "FAILED", "recorded"]
    broken.unlink()
    assert steps_run("--record") == (0, ["mirror"])
    assert steps_run("--record") == (0, [])
    assert steps_run("--record", "--step", "start") == (0, ["start"])
    assert steps_run("--record", "--again") == (0, ["first", "mirror", "start"])
    monkeypatch.setitem(report.STEPS["mirror"], "needs", {"BENCH_PEER": "a folder"})
    assert steps_run("--record", "--again") == (1, ["first", "start"])
    assert "mirror: NOT RUN, because BENCH_PEER must name a folder" in capsys.readouterr().out
    monkeypatch.setenv("BENCH_PEER", "peer")
    assert steps_run("--step", "mirror") == (0, ["mirror"])


def test_the_readme_counts_the_higher_rates_and_names_the_fastest_peer(files):
    report.record("first", {"headlines": [figure("a: rate", 6, "/s", {"slow": 1, "fast": 8}),
                                          figure("b: rate", 9, "/s", {"slow": 1}),
                                          figure("c: rate", 21, "/s", {"slow": 20}),
                                          figure("b: memory", 1, " MB", {"slow": 9})]})
    report.record("mirror", {"headlines": []})
    text = report.README.read_text(encoding="utf-8")
    assert text.startswith("before\n") and text.endswith("<!-- end -->\nafter\n")
    assert "faster in 1 of the 3\n" in text
    assert "within a tenth in 1, and slower in 1." in text
    assert "| Esker's worst: a | **6**/s | fast | 8 | 0.75 |\n" in text


def test_only_the_steps_are_published():
    shown = [step for section in report.TEXTS["section"] for step in section["steps"]]
    assert set(shown) == report.STEPS.keys()
    assert report.load().keys() <= report.STEPS.keys()


def test_the_commits_of_the_figures_are_in_the_history():
    if not (ROOT / ".git").exists() or (ROOT / ".git" / "shallow").exists():
        pytest.skip("needs the whole history")
    history = "\n" + subprocess.check_output(["git", "-C", ROOT, "rev-list", "HEAD"], text=True)
    commits = {each["commit"] for each in report.headlines_of(report.load(), list(report.STEPS))}
    assert [commit for commit in commits if commit and f"\n{commit}" not in history] == []


def test_the_page_has_the_ranges_and_the_median_of_the_ratios(files):
    report.record("first", a_run(0, "") | {"headlines": [
        figure("produce", [10, 40, 30], " ms", {"a peer": [20, 10, 60]})]})
    assert ("| produce | 30 ms (10–40) | 20 ms (10–60) | 0.50 (0.50–4.00) |"
            in report.PAGE.read_text(encoding="utf-8"))


@pytest.mark.parametrize("own, parent", [
    ("4:memory:/a/b\n0::/", "memory/a/b"), ("4:cpu,memory:/not/mounted", "memory"),
    ("0::/a/b", "a")])
def test_the_memory_cgroup_is_made_next_to_the_benchmarks(tmp_path, own, parent):
    for folder, controllers in ("memory/a/b", ""), ("a/b", ""), ("a", "io memory"):
        (tmp_path / folder).mkdir(parents=True, exist_ok=True)
        (tmp_path / folder / "cgroup.subtree_control").write_text(controllers)
    assert cgroup.place(own, "memory", "memory", tmp_path) == tmp_path / parent


def test_the_charts_bars_begin_at_one_on_a_logarithmic_scale():
    text = chart.svg([chart.Bar("a", "<b>", 16, "16"), chart.Bar("c", "d", 0.5, "0.50")])
    assert re.findall(r'<rect x="(.*?)".* width="(.*?)"', text) == [("490.0", "280.0"),
                                                                    ("420.0", "70.0")]
    assert ">against &lt;b&gt;<" in text and ">0.50<" in text


def test_every_benchmark_has_a_description():
    scripts = {path.stem.removesuffix("_bench") for path in ROOT.glob("bench/*_bench.py")}
    overview = (ROOT / "bench" / "README.md").read_text(encoding="utf-8").partition("\n## ")[0]
    assert set(re.findall(r"(?m)^\| `(\w+)`", overview)) == scripts
    assert {step["command"].split()[0] for step in report.STEPS.values()} <= scripts


def test_without_the_option_nothing_is_written(files, monkeypatch):
    results, page = files
    before = results.read_text()
    measure(monkeypatch, "first")
    assert results.read_text() == before and not page.exists()


@pytest.mark.parametrize("option", ["--quick", "--seconds=1"])
def test_a_run_with_other_options_than_its_step_is_not_recorded(files, monkeypatch, option):
    with pytest.raises(SystemExit):
        measure(monkeypatch, "first", "--record", option)


def test_the_page_is_made_of_the_results():
    results = json.loads(report.RESULTS.read_text(encoding="utf-8"))
    assert report.PAGE.read_text(encoding="utf-8") == report.page(results), \
        "python3 -B bench/lib/report.py"
    readme = report.README.read_text(encoding="utf-8")
    assert readme == report.readme(readme, results), "python3 -B bench/lib/report.py"
    assert report.readme_part(results) in readme
    assert report.CHART.read_text("utf-8") == report.readme_chart(results), \
        "python3 -B bench/lib/report.py"
