# SPDX-License-Identifier: Apache-2.0
"""Makes the Grafana dashboard and the Prometheus rules from definitions/metrics.toml.

Each row of limits.toml in the same folder adds an alert.
A panel or an alert that names a metric or a label that does not exist fails the build.
"""
import itertools
import json
import pathlib
import re
import string
import tomllib
from typing import Any

import generate_limits
from generate_metrics import Invalid, shown_name

Row = dict[str, Any]

ORIGIN = "Made from definitions/metrics.toml by tools/generate_monitoring.py; do not edit."
SOURCE = {"type": "prometheus", "uid": "${source}"}
# The labels that name a node. The Prometheus Operator gives releases of one name the same job and
# instances, so only the namespace or a federation's label `cluster` keeps them apart.
TARGET = ["job", "cluster", "namespace", "instance"]
COLUMNS, WIDTH, HEIGHT = 3, 8, 8  # Grafana's grid is 24 wide
UNITS = {"bytes": ("bytes", "binBps"), "seconds": ("s", "percentunit")}  # as it is, as a rate


def unit_of(metric: Row) -> str:
    words = metric["name"].split("_")
    plain, rate = next((UNITS[word] for word in words if word in UNITS), ("short", "cps"))
    return rate if metric["kind"] == "counter" else plain


def selector(labels: list[str]) -> str:
    """Selects by the dashboard's variables. One without a value matches a missing label."""
    return "{" + ",".join(f'{label}="${label}"' for label in labels) + "}" if labels else ""


def check_clusters_apart(alert: Row) -> None:
    for labels in re.findall(r"\b(?:by|on) \(([^)]+)\)", alert["expression"]):
        if not set(TARGET[:-1]) <= set(labels.split(", ")):
            raise Invalid(f"the alert {alert['name']} mixes clusters in ({labels}); "
                          f"add {', '.join(TARGET[:-1])}")


def queries(metric: Row, by: list[str], combine: str) -> list[tuple[str, str]]:
    """(expression, legend) of each of a metric's lines."""
    if unknown := set(by) - set(metric["labels"]):
        raise Invalid(f"{metric['name']} has no label {unknown.pop()}")
    name, chosen = shown_name(metric["name"]), selector(TARGET)
    legend = " ".join("{{" + label + "}}" for label in by)
    if metric["kind"] == "histogram":
        rate = f"sum by ({', '.join([*by, 'le'])}) (rate({name}_bucket{chosen}[$__rate_interval]))"
        return [(f"histogram_quantile(0.{percent}, {rate})", f"p{percent} {legend}".strip())
                for percent in (50, 99)]
    series = name + chosen
    if metric["kind"] == "counter":  # those that never counted would fill the legend
        series = f"rate({series}[$__rate_interval]) and {series} > 0"
    return [(f"{combine} by ({', '.join(by)}) ({series})", legend or metric["name"])]


def plot(panel: Row, metrics: dict[str, Row]) -> Row:
    shown = [metrics[name] for name in panel["metrics"]]
    lines = [line for metric in shown
             for line in queries(metric, panel.get("by", []), panel.get("combine", "sum"))]
    return {
        "type": "timeseries",
        "title": panel["title"],
        "description": " ".join(metric["help"] for metric in shown),
        "datasource": SOURCE,
        "fieldConfig": {"defaults": {"unit": unit_of(shown[0]), "min": 0}, "overrides": []},
        "targets": [{"refId": string.ascii_uppercase[index], "expr": query, "legendFormat": legend}
                    for index, (query, legend) in enumerate(lines)],
    }


def dashboard(panels: list[Row], metrics: dict[str, Row]) -> str:
    placed: list[Row] = []
    top = 0
    for title, row in itertools.groupby(panels, lambda panel: panel["row"]):
        placed.append({"type": "row", "title": title,
                       "gridPos": {"x": 0, "y": top, "w": COLUMNS * WIDTH, "h": 1}})
        for index, panel in enumerate(row):
            line, column = divmod(index, COLUMNS)
            place = {"x": column * WIDTH, "y": top + 1 + line * HEIGHT, "w": WIDTH, "h": HEIGHT}
            placed.append({**plot(panel, metrics), "gridPos": place})
        top = placed[-1]["gridPos"]["y"] + HEIGHT
    return json.dumps({
        "uid": "esker",
        "title": "Esker",
        "description": ORIGIN,
        "schemaVersion": 39,
        "graphTooltip": 1,
        "refresh": "30s",
        "time": {"from": "now-1h", "to": "now"},
        "templating": {"list": [
            {"name": "source", "type": "datasource", "query": "prometheus"},
            *({"name": label, "type": "query", "datasource": SOURCE, "refresh": 2,
               "query": f"label_values(esker_build_info{selector(TARGET[:index])}, {label})"}
              for index, label in enumerate(TARGET)),
        ]},
        "panels": [{"id": number, **panel} for number, panel in enumerate(placed, 1)],
    }, indent=1) + "\n"


def rules(alerts: list[Row], metrics: dict[str, Row]) -> str:
    names = {name: shown_name(name) for name in metrics}
    return f"# {ORIGIN}\ngroups:\n- name: esker\n  rules:\n" + "".join(
        f"  - alert: Esker{alert['name']}\n"
        f"    expr: {json.dumps(string.Template(alert['expression']).substitute(names))}\n"
        f"    for: {alert['for']}\n"
        f"    labels:\n      severity: {alert['severity']}\n"
        f"    annotations:\n      summary: {json.dumps(alert['summary'])}\n"
        for alert in alerts)


def render(text: str) -> dict[str, str]:
    """{name of a file: its text}; raises Invalid."""
    table = tomllib.loads(text)
    metrics = {metric["name"]: metric for metric in table["metric"]}
    alerts = table["alert"] + [generate_limits.alert(row) for row in generate_limits.load(text)]
    for alert in alerts:
        check_clusters_apart(alert)
    try:
        return {"grafana-dashboard.json": dashboard(table["panel"], metrics),
                "prometheus-rules.yml": rules(alerts, metrics)}
    except KeyError as name:
        raise Invalid(f"a panel or an alert needs {name}, which is not there") from None


def generate(root: pathlib.Path) -> dict[str, str]:
    files = render("".join((root / "definitions" / name).read_text("utf-8")
                           for name in ("metrics.toml", "limits.toml")))
    return {f"monitoring/{name}": text for name, text in files.items()} | {
        "packaging/helm/esker/files/prometheus-rules.yml": files["prometheus-rules.yml"]}
