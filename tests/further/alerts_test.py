# SPDX-License-Identifier: Apache-2.0
"""Tests the alert rules with `promtool test rules`.

A case gives series in promtool's notation, with one sample a minute, and names all alerts that fire
after 40 minutes. Every alert must fire in some case.
"""
import json
import re
import shutil
import subprocess
import tomllib

import pytest

from harness.broker import ROOT
from harness.queues import ack, take
from harness.registries import installed
from harness.status import group_warnings
from harness.transactions import Producer
from harness.waiting import until

RULES = ROOT / "monitoring" / "prometheus-rules.yml"
# Debian 12 has promtool only in the server's package, which would start a service if installed.
UNPACK = ["sh", "-ec", "apt-get download promtool || apt-get download prometheus; dpkg -x *.deb ."]
ZERO, ONE, RISING, GONE = "0+0x40", "1+0x40", "0+1x40", "1+0x20 stale"
PARTITION = 'topic="t",partition="0"'
LAG = f'esker_group_lag_records group="g",{PARTITION}'
AGE = f'esker_group_lag_seconds group="g",{PARTITION}'
USED = f'esker_group_retention_percent group="g",{PARTITION}'
OVERTAKEN = 'esker_group_removed_records_total group="g"'
WARNING = 'esker_group_warning group="g",topic="t",reason="{}"'.format
MOVED = ',job="esker",instance="b"'
OFFSET = f'esker_group_committed_offset group="g",{PARTITION}'
START = "process_start_time_seconds"
OTHER = 'job="other",instance="b"'
FLUSHES = "esker_journal_flush_duration_seconds_bucket"

CASES = {
    "a broker is down": (["Down"], {"up": "1+0x20 0+0x20", "esker_build_info": GONE,
                                    'esker_build_info job="esker",instance="b"': ONE}),
    "all targets vanish": (["Absent"], {"up": GONE, "esker_build_info": GONE}),
    "no target was ever found": (["Absent"], {"up": "_", "esker_build_info": "_"}),
    "one of two clusters vanishes": (["Absent"], {f"up {OTHER}": GONE,
                                                  f"esker_build_info {OTHER}": GONE}),
    "one node is removed": ([], {'esker_build_info job="esker",instance="b"': GONE}),
    "a restart every minute": (["RestartsOften"], {START: "0+60x40"}),
    "restarts with failed scrapes": (["RestartsOften"], {
        START: " ".join(f"stale {i}" for i in range(21)), "up": "0 1 " * 21,
        "esker_build_info": "stale 1 " * 21}),
    "an upgrade and its rollback": ([], {START: "0+0x30 1+0x3 2+0x9"}),
    "another program restarts": ([], {f"{START} {OTHER}": RISING}),
    "lag grows despite commits": (["GroupFallsBehind"], {AGE: "0+30x40", OFFSET: RISING}),
    "lag grows while the coordinator moves": (["GroupFallsBehind"], {
        AGE: "0+30x32 stale", AGE + MOVED: "_x33 990+30x9",
        OFFSET: "0+1x32 stale", OFFSET + MOVED: "_x33 33+1x9"}),
    "due jobs pile up behind a delayed one": (["GroupFallsBehind"], {
        AGE: "0+30x40", OFFSET: ONE, 'esker_queue_delayed_records group="g"': ONE}),
    "jobs wait for their time": ([], {
        AGE: ZERO, LAG: RISING, OFFSET: ONE, 'esker_queue_delayed_records group="g"': RISING}),
    "many jobs are delayed": (["QueueNearDelayLimit"], {WARNING("queue_near_delay_limit"): ONE}),
    "a group catches up": ([], {AGE: "9000-30x40", OFFSET: RISING}),
    "a group stays an hour behind": ([], {AGE: "3600+0x40", OFFSET: RISING}),
    "a group reads bursts": ([], {AGE: "0+60x9 " * 5, OFFSET: RISING}),
    "a fast group has many records to read": ([], {LAG: "0+1000000x40", AGE: ONE, OFFSET: RISING}),
    "a silenced group falls behind": ([], {
        AGE: "0+30x40", OFFSET: RISING, 'esker_group_silenced group="g",topic="t"': ONE}),
    "a group stops while its coordinator moves": (["GroupStuck"], {
        WARNING("group_stuck"): "1+0x35 stale", WARNING("group_stuck") + MOVED: "_x36 1+0x9"}),
    "a group stops briefly": ([], {WARNING("group_stuck"): "_x35 1+0x9"}),
    "a group no longer reads a topic": ([], {
        AGE: "0+60x40", OFFSET: ONE, USED: "50+1x40", OVERTAKEN: RISING}),
    "a partition has no commit": ([], {AGE: "0+60x40"}),
    "retention comes near": (["GroupNearRetention"], {WARNING("group_near_retention"): ONE}),
    "retention overtakes a group": (["GroupOvertaken"], {WARNING("group_overtaken"): ONE}),
    "jobs are deleted": (["UnfinishedJobsDeleted"], {WARNING("queue_overtaken"): ONE}),
    "a job keeps failing": (["QueueJobFailing"], {WARNING("queue_job_failing"): ONE}),
    "jobs are given up": (["JobsGivenUp"], {WARNING("jobs_given_up"): ONE}),
    "jobs become dead letters": (["JobsDied"], {
        'esker_queue_dead_records_total group="g"': "0+0x30 50+0x9"}),
    "a queue with old dead jobs gets another coordinator": ([], {
        'esker_queue_dead_records_total group="g"': "50+0x30 stale",
        'esker_queue_dead_records_total group="g"' + MOVED: "_x31 50+0x9"}),
    "a silenced client is throttled": ([], {
        'esker_limit_refusals_total limit="key_quota"': RISING,
        'esker_clients_silenced reason="client_throttled"': ONE}),
    "an authority expires": (["CertificateExpires"], {
        "esker_tls_certificate_expiry_timestamp_seconds": "8640000+0x40",
        "esker_tls_authority_expiry_timestamp_seconds": "86400+0x40"}),
    "a node with a name is slow": (["NodeImpaired"], {
        'esker_cluster_node_fault node_id="2",reason="disk_slow"': ONE,
        'esker_cluster_node_info node_id="2",node_name="n3"': ONE}),
    "the disk fills": (["DiskFillsUp", "DiskNearlyFull"], {
        "esker_disk_free_bytes": "90-1x40", "esker_disk_size_bytes": "1000+0x40"}),
    "an application keeps aborting": (["AbortsUseMemory"], {
        f"esker_partition_aborted_memory_bytes {PARTITION}": "0+10x40",
        "esker_memory_budget_bytes": "1000+0x40"}),
    "compaction falls behind": (["CompactionFallsBehind"], {
        "esker_compaction_backlog_bytes": "1000+1000x40"}),
    "compaction keeps up": ([], {"esker_compaction_backlog_bytes": "0+1000x7 " * 6}),
    "flushes are slow": (["JournalSlow"], {f'{FLUSHES} le="1"': RISING,
                                           f'{FLUSHES} le="+Inf"': RISING}),
    "dead letters wait": (["DeadLettersBlocked"], {WARNING("dead_letters_blocked"): ONE}),
    "descriptors run out": (["DescriptorsShort"], {"process_open_fds": ONE,
                                                   "process_max_fds": ONE}),
}
CASES |= {alert: ([alert], {"esker_" + series: values}) for alert, series, values in [
    ("DamagedFiles", "storage_damaged_files", ONE),
    ("DiskDamagesFiles", "storage_repaired_files_total", RISING),
    ("RefusesProduces", "accepts_produces", ZERO),
    ("ClusterUnavailable", "cluster_health", "2+0x40"),
    ("ClusterDegraded", "cluster_health", ONE),
    ("SecuritySettingsDiffer", 'cluster_health_reason reason="security_differs"', ONE),
    ("NodeImpaired", 'cluster_node_fault reason="disk_slow"', ONE),
    ("Leaderless", "cluster_partitions_leaderless", ONE),
    ("UnderReplicated", "cluster_partitions_under_replicated", ONE),
    ("MirrorLags", "mirror_lag_seconds", "0+60x40"),
    ("MirrorFailed", "mirror_failed_partitions", ONE),
    ("MirrorSourceWritten", "mirror_diverged_partitions", ONE),
    ("UploadsStand", "tier_claimed", ZERO),
    ("Overloaded", 'requests_refused_total status="503"', RISING),
    ("TransactionHangs", "transaction_oldest_open_seconds", "0+60x40"),
    ("CertificateExpires", "tls_certificate_expiry_timestamp_seconds", "86400+0x40"),
]}
LIMITS = [row["name"] for row in
          tomllib.loads((ROOT / "definitions/limits.toml").read_text(encoding="utf-8"))["limit"]]
CASES["every limit refuses"] = (
    ["Limit" + name.title().replace("_", "") for name in LIMITS],
    {f'esker_limit_refusals_total limit="{name}"': RISING for name in LIMITS})


def selector(series):
    name, _, labels = series.partition(" ")
    target = "" if "job=" in labels else 'job="esker",instance="a",'
    return f"{name}{{{target}{labels}}}"


def check(folder, alerts, series):
    promtool = shutil.which("promtool") or installed("promtool", UNPACK) / "usr/bin/promtool"
    (folder / "case.json").write_text(json.dumps({"rule_files": [str(RULES)], "tests": [{
        "interval": "1m",
        "input_series": [{"series": selector(name), "values": values.strip()} for name, values
                         in ({"up": ONE, "esker_build_info": ONE} | series).items()],
        "promql_expr_test": [{
            "expr": 'count by (alertname) (ALERTS{alertstate="firing"})', "eval_time": "40m",
            "exp_samples": [{"labels": f'{{alertname="Esker{alert}"}}', "value": 1}
                            for alert in alerts]}]}]}))
    done = subprocess.run([promtool, "test", "rules", folder / "case.json"], capture_output=True,
                          text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("case", CASES)
def test_exactly_these_alerts_fire(tmp_path, case):
    check(tmp_path, *CASES[case])


@pytest.mark.parametrize("label", ["namespace", "cluster"])
@pytest.mark.parametrize("alert, trouble, staging", [
    ("Absent", {"up": GONE, "esker_build_info": GONE}, {}),
    ("GroupFallsBehind", {AGE: "0+30x40", OFFSET: RISING},
     {AGE: ZERO, OFFSET: RISING, 'esker_group_silenced group="g",topic="t"': ONE}),
    ("NodeImpaired", CASES["a node with a name is slow"][1],
     {'esker_cluster_node_info node_id="2",node_name="n3"': ONE}),
    ("LimitKeyQuota", {'esker_limit_refusals_total limit="key_quota"': RISING},
     {'esker_clients_silenced reason="client_throttled"': ONE})])
def test_a_cluster_with_the_same_job_silences_no_alert(tmp_path, label, alert, trouble, staging):
    def labelled(series, value):
        return {f'{name}{"," if " " in name else " "}{label}="{value}"': values
                for name, values in ({"up": ONE, "esker_build_info": ONE} | series).items()}

    check(tmp_path, [alert], {"up": "_", "esker_build_info": "_"} |
          labelled(trouble, "production") | labelled(staging, "staging"))


def test_every_alert_has_a_case():
    tested = {alert for alerts, _ in CASES.values() for alert in alerts}
    assert set(re.findall(r"alert: Esker(\w+)", RULES.read_text())) == tested


def scrape(client):
    """The broker's series if nothing happens for 40 minutes, in which unread records grow older."""
    samples = re.findall(r"^(\w+)(?:\{(.*)\})? (\S+)$",
                         client.get("/metrics?stuck_after_ms=1").body.decode(), re.MULTILINE)
    return {f"{name} {labels}":
            f"{value}+{60 * (name == 'esker_group_lag_seconds' and float(value) > 0)}x40"
            for name, labels, value in samples
            if name != "esker_disk_free_bytes"}  # The machine's disk may be nearly full.


def test_a_real_group_is_stuck_before_a_record_but_not_before_a_marker(broker, client, tmp_path):
    client.create_topic("t")
    Producer(broker.kafka()).run(True, "t", "read")
    client.post("/groups/g/commit", {"topic": "t", "partition": 0, "offset": 1})
    until(lambda: client.get("/groups/g").json["partitions"][0]["high_watermark"] == 2)
    check(tmp_path, [], scrape(client))
    client.produce("t", "unread")
    until(lambda: group_warnings(client))
    check(tmp_path, ["GroupStuck"], scrape(client))


def test_a_real_broker_is_quiet_until_jobs_without_a_worker_are_deleted(client, tmp_path):
    client.create_topic("jobs")
    take(client)
    client.produce("jobs", "finished")
    ack(client, take(client))
    assert client.post("/topics/jobs/trim", {"partition": 0, "offset": 1}).status == 200
    check(tmp_path, [], scrape(client))
    client.produce("jobs", "unfinished")
    assert client.post("/topics/jobs/trim", {"partition": 0, "offset": 2}).status == 200
    until(lambda: group_warnings(client))
    check(tmp_path, ["UnfinishedJobsDeleted"], scrape(client))
