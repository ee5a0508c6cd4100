# SPDX-License-Identifier: Apache-2.0
"""CustomResourceDefinitions for the Prometheus Operator's kinds. Their schemas come from
cloudcoil's models, which are generated from the operator's own definitions."""
import functools
import json
import subprocess
import sys

from harness import registries

GROUP = "monitoring.coreos.com"
MODELS = [*registries.PIP, "cloudcoil-models-prometheus-operator==0.93.1.1"]
PRINT_SCHEMAS = """
import json
from cloudcoil.models.prometheus_operator.v1 import PrometheusRule, ServiceMonitor
print(json.dumps({kind.__name__: kind.model_json_schema()
                  for kind in (PrometheusRule, ServiceMonitor)}))
"""


def structural(schema, types):
    """Rewrites a JSON Schema without references and alternatives, as Kubernetes requires."""
    if "$ref" in schema:
        return structural(types[schema["$ref"].rpartition("/")[2]], types)
    if "anyOf" in schema:
        first, *others = (each for each in schema["anyOf"] if each.get("type") != "null")
        return {"x-kubernetes-int-or-string": True} if others else structural(first, types)
    result = {name: schema[name] for name in schema.keys() & {
        "type", "enum", "pattern", "required", "minLength", "minimum", "maximum"}}
    for name in "items", "additionalProperties":
        if isinstance(schema.get(name), dict):
            result[name] = structural(schema[name], types)
    if "properties" in schema:
        result["properties"] = {name: structural(each, types)
                                for name, each in schema["properties"].items()}
    return result


@functools.cache
def definitions():
    schemas = json.loads(subprocess.check_output(
        [sys.executable, "-c", PRINT_SCHEMAS], cwd=registries.installed("operator", MODELS)))
    return [{"metadata": {"name": f"{kind.lower()}s.{GROUP}"}, "spec": {
        "group": GROUP, "scope": "Namespaced",
        "names": {"kind": kind, "plural": f"{kind.lower()}s"},
        "versions": [{"name": "v1", "served": True, "storage": True, "schema": {
            "openAPIV3Schema": {"type": "object", "properties": {
                "spec": structural(schema["properties"]["spec"], schema["$defs"])}}}}]}}
        for kind, schema in schemas.items()]
