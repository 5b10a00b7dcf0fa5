"""Starts what the compose files, the rendered chart and the units describe. No command or setting is repeated here."""

import base64
import json
import os
import re
import shlex
import subprocess
import tempfile
from graphlib import TopologicalSorter
from pathlib import Path
from typing import Any

import yaml

from .containers import DEPLOY, Container, Mount, folklore_image, tool_image
from .network import Network


def empty_volume(volumes: Path) -> Path:
    folder = Path(tempfile.mkdtemp(dir=volumes))
    folder.chmod(0o1777)
    return folder


def compose_up(
    network: Network, volumes: Path, file: str, behind_nat: str = "", **variables: str
) -> dict[str, Container]:
    """Start every service except Grafana."""
    command = ["docker-compose", "-f", str(DEPLOY / file), "config", "--format=json"]
    rendered = subprocess.check_output(command, env=os.environ | variables)
    services = json.loads(rendered.replace(b"$$", b"$"))["services"]
    services.pop("grafana", None)
    for name in services:
        network.add_host(name, behind_nat=name == behind_nat)
    containers: dict[str, Container] = {}
    dependencies = {name: service.get("depends_on", {}) for name, service in services.items()}
    for name in TopologicalSorter(dependencies).static_order():
        for other, wait in dependencies[name].items():
            if wait["condition"] == "service_started":
                continue
            assert wait["condition"] == "service_completed_successfully"
            assert containers[other].process.wait(timeout=60) == 0, containers[other].log.read_text()
        service = services[name]
        spec = folklore_image() if "build" in service else tool_image("prometheus", "/prometheus")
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


def start_unit(network: Network, host: str, etc: Path, files: list[str], instance: str = "") -> Container:
    """Start a systemd unit with its drop-ins. `etc` stands for /etc/folklore."""
    text = "".join((DEPLOY / file).read_text() for file in files).replace("%i", instance)
    settings = assignments(text)
    unit = dict(settings)
    spec = folklore_image()
    spec.command = shlex.split(unit["ExecStart"])
    spec.env = dict(value.split("=", 1) for name, value in settings if name == "Environment")
    spec.env.update(assignments((etc / Path(unit["EnvironmentFile"]).relative_to("/etc/folklore")).read_text()))
    state = Path(tempfile.mkdtemp(dir=etc.parent))
    os.chown(state, spec.user, spec.user)
    spec.mounts += [
        Mount(etc, "/etc/folklore"),
        Mount(state, f"/var/lib/{unit['StateDirectory']}", read_only=False),
        Mount(empty_volume(etc.parent), "/tmp", read_only=False),
    ]
    return Container(network, host, spec, unit["StateDirectory"])


def assignments(text: str) -> list[tuple[str, str]]:
    return re.findall(r"^(\w+)=(.*)", text, re.MULTILINE)


class Release:
    """A release of the chart in the namespace `default`. Each Secret and ConfigMap is a folder in `volumes`."""

    def __init__(self, network: Network, volumes: Path, name: str, *flags: str) -> None:
        self.network, self.volumes = network, volumes
        rendered = subprocess.check_output(["helm", "template", name, DEPLOY / "helm/folklore", *flags])
        self.objects = {(it["kind"], it["metadata"]["name"]): it for it in yaml.safe_load_all(rendered) if it}
        self.name = f"{name}-folklore"
        secret = self.objects["Secret", self.name]["data"]
        self.tokens = {key: base64.b64decode(value).decode() for key, value in secret.items()}
        self.store("Secret", self.name, self.tokens)
        self.store("ConfigMap", self.name, self.objects["ConfigMap", self.name]["data"])

    def store(self, kind: str, name: str, files: dict[str, str]) -> None:
        (self.volumes / kind / name).mkdir(parents=True)
        for file, text in files.items():
            (self.volumes / kind / name / file).write_text(text)

    def workload(self, suffix: str = "") -> Any:
        """The spec of the StatefulSet whose name has this suffix."""
        return self.objects["StatefulSet", self.name + suffix]["spec"]

    def services(self, suffix: str = "") -> list[str]:
        """The names of the Services that select a workload's pods."""
        labels = self.workload(suffix)["template"]["metadata"]["labels"]
        services = {name: it["spec"] for (kind, name), it in self.objects.items() if kind == "Service"}
        return [name for name, spec in services.items() if spec["selector"].items() <= labels.items()]

    def start_pod(self, ordinal: int, suffix: str = "") -> Container:
        workload = self.workload(suffix)
        pod = workload["template"]["spec"]
        (container,) = pod["containers"]
        name = f"{self.name}{suffix}-{ordinal}"
        host = f"{name}.{workload['serviceName']}.default.svc.cluster.local"
        fields = {"metadata.name": name, "status.podIP": self.network.add_host(host)}
        spec = folklore_image()

        def expand(text: str) -> str:
            return re.sub(r"\$\((\w+)\)", lambda match: spec.env[match[1]], text)

        for source in container.get("envFrom", []):
            spec.env |= self.objects["ConfigMap", source["configMapRef"]["name"]]["data"]
        for variable in container["env"]:
            value = variable["value"] if "value" in variable else fields[variable["valueFrom"]["fieldRef"]["fieldPath"]]
            spec.env[variable["name"]] = expand(value)
        spec.command = [expand(word) for word in container["command"] + container.get("args", [])]
        spec.user = pod["securityContext"]["runAsUser"]
        sources = {volume["name"]: self._source(volume) for volume in pod["volumes"]}
        (claim,) = workload["volumeClaimTemplates"]
        disk = sources[claim["metadata"]["name"]] = self.volumes / name
        disk.mkdir()
        os.chown(disk, 0, pod["securityContext"]["fsGroup"])
        disk.chmod(0o2775)
        for mount in container["volumeMounts"]:
            spec.mounts.append(Mount(sources[mount["name"]], mount["mountPath"], mount.get("readOnly", False)))
        return Container(self.network, host, spec)

    def probes(self, suffix: str = "") -> list[tuple[int, str, str]]:
        """The port, host and path of each probe."""
        (container,) = self.workload(suffix)["template"]["spec"]["containers"]
        ports = {port["name"]: port["containerPort"] for port in container["ports"]}
        probes = [value["httpGet"] for key, value in container.items() if key.endswith("Probe")]
        return [(ports[probe["port"]], probe["httpHeaders"][0]["value"], probe["path"]) for probe in probes]

    def _source(self, volume: dict[str, Any]) -> Path:
        if "secret" in volume:
            return Path(self.volumes, "Secret", volume["secret"]["secretName"])
        if "configMap" in volume:
            return Path(self.volumes, "ConfigMap", volume["configMap"]["name"])
        folder = empty_volume(self.volumes)
        for source in volume.get("projected", {}).get("sources", []):
            for item in source["secret"]["items"]:
                (folder / item["path"]).hardlink_to(self.volumes / "Secret" / source["secret"]["name"] / item["key"])
        return folder
