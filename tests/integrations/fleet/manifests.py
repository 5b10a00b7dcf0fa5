"""Starts what the compose file and the rendered chart describe. No command or setting is repeated here."""

import base64
import json
import os
import re
import subprocess
import tempfile
from graphlib import TopologicalSorter
from pathlib import Path
from typing import Any

import yaml

from .containers import DEPLOY, Container, Mount, folklore_image, prometheus_image
from .network import Network


def empty_volume(volumes: Path) -> Path:
    folder = Path(tempfile.mkdtemp(dir=volumes))
    folder.chmod(0o1777)
    return folder


def compose_up(network: Network, volumes: Path, behind_nat: str) -> dict[str, Container]:
    """Start every service except Grafana."""
    rendered = subprocess.check_output(["docker-compose", "-f", DEPLOY / "compose.yaml", "config", "--format=json"])
    services = json.loads(rendered.replace(b"$$", b"$"))["services"]
    del services["grafana"]
    for name in services:
        network.add_host(name, behind_nat=name == behind_nat)
    containers: dict[str, Container] = {}
    dependencies = {name: service.get("depends_on", {}) for name, service in services.items()}
    for name in TopologicalSorter(dependencies).static_order():
        for other, wait in dependencies[name].items():
            assert wait["condition"] == "service_completed_successfully"
            assert containers[other].process.wait(timeout=60) == 0, containers[other].log.read_text()
        service = services[name]
        spec = folklore_image() if "build" in service else prometheus_image()
        spec.command = service.get("command") or spec.command
        spec.user = int(service.get("user", spec.user))
        spec.env |= service.get("environment", {})
        spec.mounts += [Mount(empty_volume(volumes), path, read_only=False) for path in service.get("tmpfs", [])]
        for volume in service["volumes"]:
            source = volumes / volume["source"]
            if volume["type"] == "volume":
                source.mkdir(exist_ok=True)
            # A named volume takes its owner from the image.
            if volume["target"] == spec.volume:
                os.chown(source, spec.user, spec.user)
            spec.mounts.append(Mount(source, volume["target"], volume.get("read_only", False)))
        containers[name] = Container(network, name, spec)
    return containers


class Release:
    """A release of the chart in the namespace `default`. Each Secret and ConfigMap is a folder in `volumes`."""

    def __init__(self, network: Network, volumes: Path, name: str, *flags: str) -> None:
        self.network, self.volumes = network, volumes
        rendered = subprocess.check_output(["helm", "template", name, DEPLOY / "helm/folklore", *flags])
        objects = {item["kind"]: item for item in yaml.safe_load_all(rendered) if item}
        self.name: str = objects["StatefulSet"]["metadata"]["name"]
        self.spec = objects["StatefulSet"]["spec"]
        (self.container,) = self.spec["template"]["spec"]["containers"]
        self.tokens = {key: base64.b64decode(value).decode() for key, value in objects["Secret"]["data"].items()}
        for kind, files in (("Secret", self.tokens), ("ConfigMap", objects["ConfigMap"]["data"])):
            self.store(kind, objects[kind]["metadata"]["name"], files)

    def store(self, kind: str, name: str, files: dict[str, str]) -> None:
        (self.volumes / kind / name).mkdir(parents=True)
        for file, text in files.items():
            (self.volumes / kind / name / file).write_text(text)

    def start_pod(self, ordinal: int) -> Container:
        name, pod, spec = f"{self.name}-{ordinal}", self.spec["template"]["spec"], folklore_image()
        host = f"{name}.{self.spec['serviceName']}.default.svc.cluster.local"
        fields = {"metadata.name": name, "status.podIP": self.network.add_host(host)}
        for variable in self.container["env"]:
            value = variable.get("value") or fields[variable["valueFrom"]["fieldRef"]["fieldPath"]]
            spec.env[variable["name"]] = re.sub(r"\$\((\w+)\)", lambda match: spec.env[match[1]], value)
        spec.command, spec.user = self.container["command"], pod["securityContext"]["runAsUser"]
        sources = {volume["name"]: self._source(volume) for volume in pod["volumes"]}
        (claim,) = self.spec["volumeClaimTemplates"]
        disk = sources[claim["metadata"]["name"]] = self.volumes / name
        disk.mkdir()
        os.chown(disk, 0, pod["securityContext"]["fsGroup"])
        disk.chmod(0o2775)
        for mount in self.container["volumeMounts"]:
            spec.mounts.append(Mount(sources[mount["name"]], mount["mountPath"], mount.get("readOnly", False)))
        return Container(self.network, host, spec)

    def probes(self) -> list[tuple[int, str, str]]:
        """The port, host and path of each probe."""
        ports = {port["name"]: port["containerPort"] for port in self.container["ports"]}
        probes = [self.container[f"{kind}Probe"]["httpGet"] for kind in ("startup", "liveness", "readiness")]
        return [(ports[probe["port"]], probe["httpHeaders"][0]["value"], probe["path"]) for probe in probes]

    def _source(self, volume: dict[str, Any]) -> Path:
        if "emptyDir" in volume:
            return empty_volume(self.volumes)
        if "secret" in volume:
            return Path(self.volumes, "Secret", volume["secret"]["secretName"])
        return Path(self.volumes, "ConfigMap", volume["configMap"]["name"])
