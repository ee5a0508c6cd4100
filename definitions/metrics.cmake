# SPDX-License-Identifier: Apache-2.0
esk_generate(tools/generate_metrics.py definitions/metrics.toml
    "observe/metric_table.h;observe/metric_table.c;docs/reference/metrics.md")
esk_generate(tools/generate_monitoring.py definitions/metrics.toml
    "monitoring/grafana-dashboard.json;monitoring/prometheus-rules.yml"
    ${CMAKE_SOURCE_DIR}/definitions/limits.toml)
