# SPDX-License-Identifier: Apache-2.0
"""Gives a broker Kafka's settings, as variables."""
import subprocess

from harness.broker import TIMEOUT_S, esker_binary

PLAIN_MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule required"
AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"


def variables(**settings: object) -> dict[str, str]:
    """Turns num_partitions=3 into KAFKA_NUM_PARTITIONS, and undoes the harness's --bind-kafka."""
    return {"ESKER_KAFKA_ENV": "true", "ESKER_BIND_KAFKA": "",
            **{f"KAFKA_{name.upper()}": str(value) for name, value in settings.items()}}


def print_config(*options: str, **settings: object) -> subprocess.CompletedProcess[str]:
    return subprocess.run([esker_binary(), "--print-config", *options], env=variables(**settings),
                          capture_output=True, text=True, timeout=TIMEOUT_S, check=False)


def options_for(*options: str, **settings: object) -> list[str]:
    done = print_config(*options, **settings)
    assert done.returncode == 0, done.stderr
    return [line for line in done.stdout.splitlines() if line and not line.startswith("#")]
